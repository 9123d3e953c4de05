package org.raftbroker.cli.cluster;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.raftbroker.cli.framework.Json;
import org.raftbroker.cli.framework.Quantity;
import org.raftbroker.cli.framework.TextTable;
import org.raftbroker.cluster.health.ClusterHealth;
import org.raftbroker.cluster.health.ClusterView;
import org.raftbroker.cluster.health.ShardReplicas;
import org.raftbroker.cluster.health.ShardReplicas.Placed;
import org.raftbroker.proto.admin.CheckStorageResponse;
import org.raftbroker.proto.admin.MessageIdRange;
import org.raftbroker.proto.admin.Replica;
import org.raftbroker.proto.admin.ShardStorage;
import org.raftbroker.proto.admin.StorageCheck;

/** The output of {@code brokerctl storage check}: each member's view of the databases. */
record StorageReport(ClusterView view, Map<String, CheckStorageResponse> byMember) {
  private static final int MAX_SHOWN_RANGES = 20;

  boolean passed() {
    return byMember.values().stream()
            .flatMap(member -> member.getChecksList().stream())
            .allMatch(StorageCheck::getPassed)
        && lost().isEmpty()
        && problems().isEmpty();
  }

  List<MessageIdRange> lost() {
    return shards().flatMap(shard -> shard.getLostList().stream()).distinct().toList();
  }

  private Stream<ShardStorage> shards() {
    return byMember.values().stream().flatMap(member -> member.getShardsList().stream());
  }

  private List<String> problems() {
    return ClusterHealth.problems(view);
  }

  List<String> text() {
    // Group members by result, so that identical results are printed only once.
    Map<StorageCheck, List<String>> membersByResult = new LinkedHashMap<>();
    byMember.forEach((id, member) ->
        member
            .getChecksList()
            .forEach(
                check -> membersByResult.computeIfAbsent(check, c -> new ArrayList<>()).add(id)));
    TextTable checks = new TextTable("CHECK,RESULT,MEMBERS,DETAIL");
    membersByResult.forEach((check, ids) ->
        checks.row(
            check.getName(),
            check.getPassed() ? "ok" : "FAILED",
            String.join(",", ids),
            TextTable.cell(check.getDetail())));
    List<String> lines = new ArrayList<>(checks.take());
    lines.add("");
    lines.addAll(shardTable());
    if (!lost().isEmpty()) {
      lines.add("");
      lines.addAll(lostTable(lost()));
    }
    problems().forEach(problem -> lines.add("problem: " + problem));
    return lines;
  }

  private List<String> shardTable() {
    TextTable table = new TextTable("SHARD,BACKLOG,LOST,RESYNCHRONIZATION");
    for (ShardReplicas shard : view.shards()) {
      Replica leader = shard.leader().map(Placed::replica).orElse(Replica.getDefaultInstance());
      List<ShardStorage> reports =
          shards().filter(report -> report.getShard() == shard.number()).toList();
      table.row(
          shard.number(),
          Quantity.count(leader.getArchiveBacklogMessages(), "message")
              + ", "
              + Quantity.size(leader.getArchiveBacklogBytes()),
          reports.stream().mapToLong(ShardStorage::getLostMessages).max().orElse(0),
          reports.stream()
              .filter(ShardStorage::getResynchronizing)
              .findAny()
              .map(report -> progress(report, leader))
              .orElse("-"));
    }
    return table.take();
  }

  private static String progress(ShardStorage report, Replica leader) {
    return "%s compared, %s copied; the store has %s"
        .formatted(
            Quantity.size(report.getVerifiedBytes()),
            Quantity.size(report.getCopiedBytes()),
            Quantity.size(leader.getStoreBytes()));
  }

  static List<String> lostTable(List<MessageIdRange> lost) {
    TextTable table = new TextTable("LOST SUBJECT,FROM,TO");
    lost.stream()
        .limit(MAX_SHOWN_RANGES)
        .forEach(range -> table.row(range.getSubject(), range.getFromId(), range.getToId()));
    List<String> lines = new ArrayList<>(table.take());
    if (lost.size() > MAX_SHOWN_RANGES) {
      lines.add("and " + Quantity.count(lost.size() - MAX_SHOWN_RANGES, "more range"));
    }
    return lines;
  }

  Map<String, Object> json() {
    Map<String, Object> members = new LinkedHashMap<>();
    byMember.forEach((id, member) -> members.put(id, Json.fields(member)));
    return Json.object("passed", passed(), "members", members, "problems", problems());
  }
}
