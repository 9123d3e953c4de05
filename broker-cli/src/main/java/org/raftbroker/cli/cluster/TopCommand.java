package org.raftbroker.cli.cluster;

import com.google.common.util.concurrent.ListenableFuture;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.Quantity;
import org.raftbroker.cli.framework.Servers;
import org.raftbroker.cli.framework.TextTable;
import org.raftbroker.cluster.traffic.Traffic;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.DescribeNodeRequest;
import org.raftbroker.proto.admin.DescribeTrafficRequest;
import org.raftbroker.proto.admin.Member;
import org.raftbroker.proto.admin.TrafficDescription;
import org.raftbroker.proto.admin.TrafficRate;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParentCommand;

/** Adds up the recent publishes of all members. */
@Command(
    name = "top",
    description = {
      "Shows the busiest subjects and clients, and the throttled clients.",
      "The rates are estimates for the publishes of the last minute, on all nodes. Connect directly to a node, not through a proxy."
    })
public final class TopCommand implements Callable<Integer> {
  @ParentCommand CommandContext parent;

  @Option(
      names = "--limit",
      paramLabel = "N",
      defaultValue = "10",
      description = "The length of each list, 1 to 100. Default: 10.")
  int limit;

  @Override
  public Integer call() throws InterruptedException {
    if (limit < 1 || limit > Traffic.MAX_NAMES) {
      throw Failure.usage("--limit is %s; it must be 1 to %s".formatted(limit, Traffic.MAX_NAMES));
    }
    TrafficDescription traffic = Traffic.sum(askMembers(parent.servers()), limit);
    TrafficRate total = traffic.getTotal();
    List<String> lines = new ArrayList<>();
    lines.add(
        "published over the last minute: %s messages/s, %s/s"
            .formatted(messages(total), bytes(total)));
    addTable(lines, "SUBJECT,MESSAGES/S,BYTES/S", traffic.getSubjectsList());
    addTable(lines, "CLIENT,MESSAGES/S,BYTES/S", traffic.getClientsList());
    addTable(lines, "THROTTLED CLIENT,MESSAGES/S", traffic.getThrottledClientsList());
    parent.print(String.join("\n", lines), traffic);
    return ExitCode.OK;
  }

  /** Returns the responses, and names the members that are missing from them. Fails if all are. */
  private List<TrafficDescription> askMembers(Servers servers) throws InterruptedException {
    Map<Member, ListenableFuture<TrafficDescription>> calls = new LinkedHashMap<>();
    for (Member member :
        servers
            .ask(AdminGrpc.getDescribeNodeMethod(), DescribeNodeRequest.getDefaultInstance())
            .getMembersList()) {
      if (member.getState() != Member.State.LEFT) {
        calls.put(
            member,
            ClusterSurvey.adminOf(member, servers)
                .describeTraffic(DescribeTrafficRequest.getDefaultInstance()));
      }
    }
    List<TrafficDescription> responses = new ArrayList<>();
    Failure last = null;
    for (var call : calls.entrySet()) {
      try {
        TrafficDescription response = call.getValue().get();
        if (response.getNodeId().equals(call.getKey().getId())) {
          responses.add(response);
        } else {
          exclude(call.getKey(), "its address belongs to node " + response.getNodeId());
        }
      } catch (ExecutionException e) {
        last = Failure.of(ClusterSurvey.requireRejection(call.getKey(), e));
        exclude(
            call.getKey(),
            last.code().equals("UNIMPLEMENTED") ? "it runs a version before 1.5" : last.text());
      }
    }
    if (last != null && responses.isEmpty()) {
      throw last;
    }
    return responses;
  }

  private void exclude(Member member, String why) {
    parent.terminal.note("member %s is not included: %s".formatted(member.getId(), why));
  }

  private static void addTable(List<String> lines, String titles, List<TrafficRate> rates) {
    TextTable table = new TextTable(titles);
    rates.forEach(rate -> table.row(TextTable.cell(rate.getName()), messages(rate), bytes(rate)));
    if (rates.isEmpty()) {
      table.row("none");
    }
    lines.add("");
    lines.addAll(table.take());
  }

  private static String messages(TrafficRate rate) {
    double perSecond = rate.getMessagesPerSecond();
    return String.format(Locale.ROOT, perSecond < 10 ? "%.2f" : "%.0f", perSecond);
  }

  private static String bytes(TrafficRate rate) {
    return Quantity.size(Math.round(rate.getBytesPerSecond()));
  }
}
