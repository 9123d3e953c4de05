package org.raftbroker.server;

import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.MetadataUtils;
import java.io.IOException;
import java.io.PrintStream;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.config.Address;
import org.raftbroker.group.Group;
import org.raftbroker.proto.cluster.ClusterGrpc;
import org.raftbroker.proto.cluster.ClusterGrpc.ClusterBlockingStub;
import org.raftbroker.proto.cluster.ClusterMember;
import org.raftbroker.proto.cluster.DiskReport;
import org.raftbroker.proto.cluster.InspectDiskRequest;
import org.raftbroker.proto.cluster.RecoveryPlan;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.ratis.RatisLogFormat;
import org.raftbroker.raft.staging.Survivor;
import org.raftbroker.server.config.NodeConfig;
import org.raftbroker.server.peer.PeerCredentials;
import org.raftbroker.server.restore.ClusterRecovery;
import org.raftbroker.server.restore.DatabaseTier;
import org.raftbroker.server.restore.RecoveryPlans;
import org.raftbroker.server.transport.PortTls;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.tls.NodeCredentials;

/**
 * Implements {@code --force-new-cluster}: collects the disk reports of the surviving nodes, and
 * gives each of them the same recovery plan, as CockroachDB's loss-of-quorum recovery does. Blocks.
 */
record ForceNewCluster(NodeConfig config) {
  private static final long CALL_TIMEOUT_SECONDS = 20;

  private static final String CONSEQUENCES =
      """
      - The survivors get a new cluster ID, and reject the disks of all other nodes. If those
        nodes still run, stop them first: they would continue as a second cluster.
      - A recovered shard has one copy until it is replicated again.
      - Messages whose settlements were lost are redelivered. If shard 0 is recovered,
        groups and retention are paused.
      - Create a backup afterwards. Unless restore.from is set, a restore of an older backup does
        not know of the IDs that this recovery skips, so restore.skipIds must then exceed them.
      """;

  private Survivor disk() {
    return new Survivor(
        config.node().dataDir(),
        config.cluster().name(),
        config.cluster().shards(),
        new RatisLogFormat());
  }

  /** Returns this node's {@code ClusterRecovery}. {@code tier} is null with embedded storage. */
  ClusterRecovery recovery(@Nullable DatabaseTier tier) {
    return new ClusterRecovery(
        config.restore(),
        ControlPlane.firstMap(config),
        config.node().id(),
        disk(),
        tier,
        InstantSource.system());
  }

  /** Returns the disk report of this running node. */
  DiskReport inspect(List<Member> members, ReplicatedShards shards) throws IOException {
    DiskReport.Builder report = inspect(members, shards.layout().count()).toBuilder();
    shards.all().stream()
        .filter(shard -> shard.status().servesLocally())
        .map(ReplicatedShard::reader)
        .max(Comparator.comparingLong(ShardReader::lastTimeMillis))
        .ifPresent(newest ->
            report
                .getGroupsBuilder()
                .setTimeMillis(newest.lastTimeMillis())
                .addAllGroups(
                    newest.groups("", Group.MAX_COUNT).stream()
                        .map(group -> group.toProto().toByteString())
                        .toList()));
    return report.build();
  }

  private DiskReport inspect(List<Member> members, int shards) throws IOException {
    Member self = config.self();
    DiskReport.Builder report = disk().inspect();
    report
        .getMemberBuilder()
        .setId(self.id())
        .setGrpcAddress(self.grpc().toString())
        .setRaftAddress(self.raft().toString())
        .setHttpAddress(self.http().toString());
    members.forEach(member -> report.putPeers(member.id(), member.grpc().toString()));
    RecoveryPlans.decode(disk().appliedPlan()).ifPresent(report::setApplied);
    return report.setShards(Math.max(shards, report.getShards())).build();
  }

  void schedule(RecoveryPlan plan) throws IOException {
    disk().request(RecoveryPlans.encode(plan));
  }

  /**
   * Prints the recovery plan. If {@code accepted} is true, also schedules the plan on all surviving
   * nodes.
   *
   * @throws IOException if no plan can be made; the message says what to do
   */
  void run(ClusterRecovery recovery, boolean accepted, PrintStream out) throws IOException {
    DiskReport own = inspect(config.cluster().members(), config.cluster().shards());
    if (own.getClusterId().isEmpty()) {
      throw new IOException(
          config.node().dataDir()
              + " contains no cluster data; run the command on a node whose disk is intact");
    }
    Set<String> lost = new TreeSet<>();
    List<DiskReport> reports = collect(own, lost);
    List<DiskReport> survivors =
        reports.stream()
            .filter(report -> report.getClusterId().equals(own.getClusterId()))
            .toList();
    Optional<RecoveryPlan> begun = unfinishedPlan(own, reports);
    RecoveryPlan plan =
        RecoveryPlans.withNewerGroups(
            begun.isPresent() ? begun.get() : recovery.planForSurvivors(survivors), reports);
    List<String> names = memberIds(plan);
    names.forEach(lost::remove);
    out.println("survivors: " + String.join(", ", names));
    out.println(
        "lost, empty or not responding: " + (lost.isEmpty() ? "none" : String.join(", ", lost)));
    out.println(RecoveryPlans.describe(plan));
    out.println(CONSEQUENCES);
    if (!accepted) {
      out.println("Nothing was changed. To accept this, add --yes.");
      return;
    }
    Set<String> waiting = new TreeSet<>();
    for (DiskReport report : reports) {
      if (awaits(plan, report)) {
        scheduleAt(report.getMember(), plan);
        waiting.add(report.getMember().getId());
      }
    }
    out.printf(
        "Start or restart %s within %s minutes. Then start the other nodes with empty"
            + " directories.%n",
        String.join(", ", waiting), Survivor.REQUEST_LIFE.toMinutes());
  }

  /**
   * Finds a recovery plan that only some surviving nodes have applied. That plan must be reused,
   * because a second plan would split the cluster.
   */
  private static Optional<RecoveryPlan> unfinishedPlan(DiskReport own, List<DiskReport> reports)
      throws IOException {
    for (DiskReport report : reports) {
      RecoveryPlan plan = report.getApplied();
      if (awaits(plan, own)
          || (plan.getClusterId().equals(own.getClusterId())
              && reports.stream().anyMatch(other -> awaits(plan, other)))) {
        return Optional.of(plan);
      }
      if (plan.getPreviousClusterId().equals(own.getClusterId())) {
        throw new IOException(
            report.getMember().getId()
                + " has recovered the cluster without this node; start this node with an empty"
                + " directory");
      }
    }
    return Optional.empty();
  }

  private static boolean awaits(RecoveryPlan plan, DiskReport report) {
    return plan.getPreviousClusterId().equals(report.getClusterId())
        && memberIds(plan).contains(report.getMember().getId());
  }

  private static List<String> memberIds(RecoveryPlan plan) {
    return plan.getMembersList().stream().map(ClusterMember::getId).sorted().toList();
  }

  /**
   * Collects disk reports from all known nodes, and recursively from the nodes that they know. This
   * node's report comes first; this node need not be running.
   *
   * @param known receives the IDs of all members that were found
   */
  private List<DiskReport> collect(DiskReport own, Set<String> known) throws IOException {
    List<DiskReport> reports = new ArrayList<>();
    known.add(config.node().id());
    reports.add(
        call(
                config.node().id(),
                config.listen().grpc().fromThisMachine(),
                ForceNewCluster::inspectDisk)
            .orElse(own));
    for (int i = 0; i < reports.size(); i++) {
      for (Map.Entry<String, String> peer : reports.get(i).getPeersMap().entrySet()) {
        if (known.add(peer.getKey())) {
          call(peer.getKey(), Address.parse(peer.getValue()), ForceNewCluster::inspectDisk)
              .ifPresent(reports::add);
        }
      }
    }
    reports.stream()
        .flatMap(report -> report.getReplicasList().stream())
        .forEach(replica -> known.addAll(replica.getVotersList()));
    return reports;
  }

  private static DiskReport inspectDisk(ClusterBlockingStub node) {
    return node.inspectDisk(InspectDiskRequest.getDefaultInstance());
  }

  private void scheduleAt(ClusterMember member, RecoveryPlan plan) throws IOException {
    if (member.getId().equals(config.node().id())) {
      schedule(plan);
    } else if (call(
            member.getId(),
            Address.parse(member.getGrpcAddress()),
            node -> node.scheduleRecovery(plan))
        .isEmpty()) {
      throw new IOException(
          member.getId()
              + " has stopped responding; run the command again before you restart a node");
    }
  }

  /** Calls a node; returns empty if it does not respond. */
  private <T> Optional<T> call(String id, Address address, Function<ClusterBlockingStub, T> call)
      throws IOException {
    NodeCredentials own =
        config.security().credentials(config.cluster().name(), config.node().id());
    Metadata headers = new Metadata();
    new PeerCredentials(own, config.cluster().shards(), config.archive().enabled()).addTo(headers);
    ManagedChannel channel =
        PortTls.toPeer(own, id, address)
            .intercept(MetadataUtils.newAttachHeadersInterceptor(headers))
            .build();
    try {
      return Optional.of(
          call.apply(
              ClusterGrpc.newBlockingStub(channel)
                  .withDeadlineAfter(CALL_TIMEOUT_SECONDS, TimeUnit.SECONDS)));
    } catch (StatusRuntimeException e) {
      Status.Code code = e.getStatus().getCode();
      if (code == Status.Code.UNAVAILABLE || code == Status.Code.DEADLINE_EXCEEDED) {
        return Optional.empty();
      }
      throw new IOException(
          ("%s returned the error \"%s\"; run the same version on that node and try again, or stop"
                  + " that node to recover without its data")
              .formatted(id, e.getMessage()),
          e);
    } finally {
      channel.shutdownNow();
    }
  }
}
