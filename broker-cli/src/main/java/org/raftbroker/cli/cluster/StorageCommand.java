package org.raftbroker.cli.cluster;

import io.grpc.StatusRuntimeException;
import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.Confirmation;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.Json;
import org.raftbroker.cli.framework.Quantity;
import org.raftbroker.cli.framework.Servers;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.client.RetryPolicy;
import org.raftbroker.cluster.health.ClusterView;
import org.raftbroker.cluster.health.ClusterView.MemberView;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.CheckStorageRequest;
import org.raftbroker.proto.admin.CheckStorageResponse;
import org.raftbroker.proto.admin.DescribeSchemaRequest;
import org.raftbroker.proto.admin.DescribeSchemaResponse;
import org.raftbroker.proto.admin.MessageIdRange;
import org.raftbroker.proto.admin.SkipLostMessagesRequest;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParentCommand;

/** Administers the database tier. */
@Command(
    name = "storage",
    description = "Checks and prepares Cassandra and PostgreSQL.",
    synopsisSubcommandLabel = "COMMAND")
public final class StorageCommand {
  @ParentCommand CommandContext parent;

  enum Database {
    cassandra,
    postgres
  }

  @Command(
      description = {
        "Checks ownership, replication, privileges and lag on every member.",
        "Also shows the progress of a resynchronization, and lost messages. Exits with 1 if a check fails."
      })
  int check() throws InterruptedException {
    StorageReport report = survey();
    if (parent.json()) {
      parent.terminal.line(Json.line(report.json()));
    } else {
      report.text().forEach(parent.terminal::line);
    }
    return report.passed() ? ExitCode.OK : ExitCode.REJECTED;
  }

  @Command(
      description = {
        "Prints the statements and grants that prepare a database for a user without schema privileges.",
        "The node must have archive.enabled, but need not be ready."
      })
  void schema(
      @Parameters(paramLabel = "DATABASE", description = "One of: ${COMPLETION-CANDIDATES}.")
          Database database)
      throws InterruptedException {
    DescribeSchemaResponse schema =
        parent
            .servers()
            .ask(AdminGrpc.getDescribeSchemaMethod(), DescribeSchemaRequest.getDefaultInstance());
    String script = database == Database.cassandra ? schema.getCql() : schema.getSql();
    parent.print(script.stripTrailing(), Json.object("script", script));
  }

  @Command(
      name = "skip-lost",
      description = {
        "Skips the lost messages that 'storage check' lists, so that subscribers and"
            + " groups can continue.",
        "This cannot be undone. First try to repair or restore the keyspace."
      })
  void skipLost(
      @Parameters(
              paramLabel = "SUBJECT",
              arity = "0..1",
              description = "Only this subject. Default: all.")
          @Nullable String subject,
      @Mixin Confirmation confirmation)
      throws InterruptedException, IOException {
    List<MessageIdRange> lost =
        survey().lost().stream()
            .filter(range -> subject == null || subject.equals(range.getSubject()))
            .toList();
    if (!lost.isEmpty() && confirmation.needed(parent.terminal)) {
      StorageReport.lostTable(lost).forEach(parent.terminal::note);
      confirmation.ask(
          parent.terminal,
          "command",
          "skip-lost",
          "These messages will never be delivered, even if they are restored in Cassandra.");
    }
    long skipped = 0;
    for (MessageIdRange range : lost) {
      SkipLostMessagesRequest request =
          SkipLostMessagesRequest.newBuilder().setRange(range).build();
      skipped +=
          parent
              .servers()
              .change(AdminGrpc.getSkipLostMessagesMethod(), request, RetryPolicy.ALWAYS)
              .getSkipped();
    }
    parent.print(
        "skipped "
            + Quantity.count(skipped, "lost message")
            + "; 'storage check' shows within seconds whether more are lost",
        Json.object("skipped", skipped));
  }

  private StorageReport survey() throws InterruptedException {
    Servers servers = parent.servers();
    ClusterView view = ClusterSurvey.of(servers);
    Map<String, CheckStorageResponse> byMember = new LinkedHashMap<>();
    for (MemberView member : view.members()) {
      if (!member.left()) {
        byMember.put(member.member().getId(), check(servers, member.member().getGrpcAddress()));
      }
    }
    return new StorageReport(view, byMember);
  }

  private static CheckStorageResponse check(Servers servers, String address) {
    try {
      return AdminGrpc.newBlockingStub(servers.client().channel(address))
          .withDeadlineAfter(servers.timeout())
          .checkStorage(CheckStorageRequest.getDefaultInstance());
    } catch (StatusRuntimeException e) {
      CheckStorageResponse.Builder failed = CheckStorageResponse.newBuilder();
      failed
          .addChecksBuilder()
          .setName("node")
          .setDetail(Failure.of(BrokerClientException.of(e, address)).text());
      return failed.build();
    }
  }
}
