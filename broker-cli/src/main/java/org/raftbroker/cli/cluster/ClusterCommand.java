package org.raftbroker.cli.cluster;

import io.grpc.StatusRuntimeException;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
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
import org.raftbroker.cluster.health.ClusterHealth;
import org.raftbroker.cluster.health.ClusterView;
import org.raftbroker.cluster.health.ClusterView.MemberView;
import org.raftbroker.cluster.health.ShardReplicas;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.ChangeClusterRequest;
import org.raftbroker.proto.admin.ClusterDescription;
import org.raftbroker.proto.admin.ClusterMember;
import org.raftbroker.proto.admin.DescribeClusterRequest;
import org.raftbroker.proto.admin.MoveReplica;
import org.raftbroker.proto.admin.TransferLeadershipRequest;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParentCommand;

/**
 * Shows the whole cluster. Its subcommands move replicas and leaders, split shards, and finalize
 * upgrades.
 */
@Command(
    name = "cluster",
    description = {
      "Shows members, versions, shards, leaders, replica moves, replication lag,"
          + " archive lag, and problems.",
      "The commands below move replicas and leaders, split shards, and finalize an upgrade."
    })
public final class ClusterCommand implements Callable<Integer> {
  private static final String MEMBER = "The member ID, as shown by 'cluster'.";
  private static final String SHARD = "The shard number, as shown by 'cluster'.";

  private static final Duration FINALIZE_TIMEOUT = Duration.ofMinutes(1);
  private static final long FINALIZE_POLL_MILLIS = 250;

  @ParentCommand CommandContext parent;

  @Option(names = "--check", description = "Exit with 1 if there are problems.")
  boolean check;

  @Override
  public Integer call() throws InterruptedException {
    ClusterView view = ClusterSurvey.of(parent.servers());
    List<String> problems = ClusterHealth.problems(view);
    if (parent.json()) {
      parent.terminal.line(ClusterReport.json(view, problems));
    } else {
      ClusterReport.text(view, problems).forEach(parent.terminal::line);
    }
    return check && !problems.isEmpty() ? ExitCode.REJECTED : ExitCode.OK;
  }

  @Command(
      description = "Transfers a shard's leadership to another member and prints the new leader.")
  void transfer(
      @Parameters(paramLabel = "SHARD", description = SHARD) int shard,
      @Option(
              names = "--to",
              paramLabel = "ID",
              defaultValue = "",
              description = "The new leader. Default: any up-to-date replica.")
          String to)
      throws InterruptedException {
    Servers servers = parent.servers();
    String address = leader(ClusterSurvey.of(servers), shard).member().getGrpcAddress();
    try {
      String leader =
          AdminGrpc.newBlockingStub(servers.client().channel(address))
              .withDeadlineAfter(servers.timeout())
              .transferLeadership(
                  TransferLeadershipRequest.newBuilder().setShard(shard).setToMemberId(to).build())
              .getLeaderId();
      parent.print(leader, Json.object("shard", shard, "leader", leader));
    } catch (StatusRuntimeException e) {
      throw Failure.of(BrokerClientException.of(e, address));
    }
  }

  private static MemberView leader(ClusterView view, int shard) {
    Optional<ShardReplicas> replicas = view.shard(shard);
    if (replicas.isEmpty()) {
      List<Integer> known = view.shards().stream().map(ShardReplicas::number).toList();
      throw Failure.usage("shard " + shard + " does not exist; the shards are " + known);
    }
    return replicas
        .flatMap(ShardReplicas::leader)
        .flatMap(placed -> view.member(placed.memberId()))
        .orElseThrow(() ->
            new Failure(
                "UNAVAILABLE",
                "NO_QUORUM",
                "shard " + shard + " has no leader to transfer leadership from",
                ExitCode.UNAVAILABLE));
  }

  @Command(
      description = {
        "Moves all replicas off a member and waits for completion.",
        "The node remains a member and serves clients, but is assigned no replicas"
            + " until 'cluster activate'. Progress goes to standard error; Ctrl-C stops"
            + " waiting but does not cancel the operation."
      })
  void drain(
      @Parameters(paramLabel = "ID", description = MEMBER) String id, @Mixin WaitOptions wait)
      throws InterruptedException {
    ClusterDescription changed =
        change(ChangeClusterRequest.newBuilder().setDrain(id), RetryPolicy.ALWAYS);
    warnIfPaused(changed);
    boolean done = wait.until(new MoveGoal.Drained(id), changed, parent);
    parent.print(
        done ? id + " is drained: it has no replicas" : id + " is being drained",
        Json.object("member", id, "membership", "DRAINING", "done", done));
  }

  @Command(
      description = {
        "Allows a member that is drained or being removed to host replicas again.",
        "Does not wait for replica moves; 'cluster' shows their progress."
      })
  void activate(@Parameters(paramLabel = "ID", description = MEMBER) String id)
      throws InterruptedException {
    change(ChangeClusterRequest.newBuilder().setActivate(id), RetryPolicy.ALWAYS);
    parent.print(
        id + " is active: it can host replicas", Json.object("member", id, "membership", "ACTIVE"));
  }

  @Command(
      description = {
        "Drains a member, removes it from the cluster, and waits for completion.",
        "The member may be down. Until it is removed, 'cluster activate' cancels the"
            + " removal. Prompts for the member name to confirm. Progress goes to standard"
            + " error; Ctrl-C stops waiting but does not cancel the operation."
      })
  void remove(
      @Parameters(paramLabel = "ID", description = MEMBER) String id,
      @Mixin Confirmation confirmation,
      @Mixin WaitOptions wait)
      throws InterruptedException, IOException {
    boolean ask = confirmation.needed(parent.terminal);
    ClusterView before = ClusterSurvey.of(parent.servers());
    if (ask && before.map() != null) {
      confirmation.ask(parent.terminal, "member", id, removal(id, before, before.map()));
    }
    boolean done = remove(id, before, wait);
    parent.print(
        done
            ? id + " is no longer a member; its process can be stopped now"
            : id + " is being removed; keep its process running until the removal completes",
        Json.object("member", id, "membership", done ? null : "LEAVING", "done", done));
  }

  private boolean remove(String id, ClusterView before, WaitOptions wait)
      throws InterruptedException {
    ClusterDescription changed;
    try {
      changed = change(ChangeClusterRequest.newBuilder().setRemove(id), RetryPolicy.ALWAYS);
    } catch (Failure e) {
      // Treat this error as success: an earlier attempt removed the member, but its response was
      // lost.
      if (e.reason().equals("MEMBER_UNKNOWN") && before.membership(id).isPresent()) {
        return true;
      }
      throw e;
    }
    warnIfPaused(changed);
    return wait.until(new MoveGoal.Removed(id), changed, parent);
  }

  /** Returns a warning that describes the consequences of removing a member. */
  private static String removal(String id, ClusterView view, ClusterDescription map) {
    if (view.membership(id).isEmpty()) {
      List<String> known = map.getMembersList().stream().map(ClusterMember::getId).toList();
      throw new Failure(
          "NOT_FOUND",
          "MEMBER_UNKNOWN",
          "\"%s\" is not a member of this cluster; the members are %s"
              .formatted(id, String.join(", ", known)),
          ExitCode.NOT_FOUND);
    }
    List<String> others =
        map.getMembersList().stream()
            .filter(member -> member.getState() == ClusterMember.State.ACTIVE)
            .map(ClusterMember::getId)
            .filter(other -> !other.equals(id))
            .toList();
    return "this removes %s from the cluster and moves %s off it; replicas will be on %s"
        .formatted(
            id, Quantity.count(view.wantedAt(id).size(), "replica"), String.join(", ", others));
  }

  @Command(
      description = {
        "Moves a shard replica from one member to another and waits for completion.",
        "The move is rejected if rebalancing would undo it, unless rebalancing is"
            + " paused. Progress goes to standard error; Ctrl-C stops waiting but does not"
            + " cancel the operation."
      })
  void move(
      @Parameters(paramLabel = "SHARD", description = SHARD) int shard,
      @Option(
              names = "--from",
              paramLabel = "ID",
              required = true,
              description = "The source member.")
          String from,
      @Option(
              names = "--to",
              paramLabel = "ID",
              required = true,
              description = "The destination member.")
          String to,
      @Mixin WaitOptions wait)
      throws InterruptedException {
    MoveReplica move =
        MoveReplica.newBuilder().setShard(shard).setFromMemberId(from).setToMemberId(to).build();
    // Retry only if the move was not applied, because repeating a successful move is an error.
    ClusterDescription changed =
        change(ChangeClusterRequest.newBuilder().setMove(move), RetryPolicy.IF_NOT_APPLIED);
    boolean done = wait.until(new MoveGoal.Moved(shard, from, to), changed, parent);
    parent.print(
        "shard " + shard + (done ? " has moved " : " moves ") + from + " -> " + to,
        Json.object("shard", shard, "from", from, "to", to, "done", done));
  }

  @Command(
      description = {
        "Doubles the shard count so that more nodes can share the load, and waits"
            + " until the replicas are rebalanced.",
        "A split affects clients like a leader election, and cannot be undone."
            + " Resumes a split that is already in progress. Progress goes to standard"
            + " error; Ctrl-C stops waiting but does not cancel the operation."
      })
  void split(
      @Option(
              names = "--to",
              paramLabel = "N",
              description = "The target shard count. Required after the first split.")
          @Nullable Integer to,
      @Mixin WaitOptions wait)
      throws InterruptedException {
    SplitPlan plan = SplitPlan.of(ClusterSurvey.of(parent.servers()), to);
    ClusterDescription changed =
        change(ChangeClusterRequest.newBuilder().setSplit(plan.shards()), RetryPolicy.ALWAYS);
    warnIfPaused(changed);
    boolean done = wait.until(plan, changed, parent);
    parent.print(
        "the cluster %s %s"
            .formatted(
                done ? "has" : "is being split into", Quantity.count(plan.shards(), "shard")),
        Json.object("shards", plan.shards(), "done", done));
  }

  @Command(
      description = {
        "Changes the replication factor, and waits until replicas are added or removed.",
        "Lowering it prompts for the cluster name to confirm. Progress goes to standard"
            + " error; Ctrl-C stops waiting but does not cancel the operation."
      })
  void replicas(
      @Parameters(paramLabel = "N", description = "Replicas per shard, from 1 to 7.") int count,
      @Mixin Confirmation confirmation,
      @Mixin WaitOptions wait)
      throws InterruptedException, IOException {
    ClusterView before = ClusterSurvey.of(parent.servers());
    ClusterDescription map = before.map();
    boolean lowers = count > 0 && (map == null || count < map.getReplicas());
    if (lowers && confirmation.needed(parent.terminal)) {
      confirmation.ask(
          parent.terminal,
          "cluster",
          before.cluster(),
          "this deletes replicas; each shard will then tolerate "
              + Quantity.count((count - 1) / 2, "node failure"));
    }
    ClusterDescription changed =
        change(ChangeClusterRequest.newBuilder().setReplicas(count), RetryPolicy.ALWAYS);
    warnIfPaused(changed);
    boolean done = wait.until(new MoveGoal.Replicated(count), changed, parent);
    parent.print(
        "the replication factor is " + (done ? "" : "being changed to ") + count,
        Json.object("replicas", count, "done", done));
  }

  @Command(
      description = {
        "Stops scheduling new replica moves until 'cluster resume'.",
        "Moves in progress run to completion, and 'cluster move' still works. Members"
            + " that are being drained or removed keep any replicas whose moves are not yet"
            + " scheduled."
      })
  void pause() throws InterruptedException {
    pause(true, "rebalancing is paused");
  }

  @Command(
      description = {
        "Resumes rebalancing replicas and draining members.",
        "Does not wait for replica moves; 'cluster' shows their progress."
      })
  void resume() throws InterruptedException {
    pause(false, "rebalancing is resumed");
  }

  private void pause(boolean paused, String result) throws InterruptedException {
    change(ChangeClusterRequest.newBuilder().setPause(paused), RetryPolicy.ALWAYS);
    parent.print(result, Json.object("paused", paused));
  }

  @Command(
      name = "finalize",
      description = {
        "Finalizes an upgrade by raising the feature level to the highest level that"
            + " all members support.",
        "This enables new features and prevents rollback to older versions. Prompts"
            + " for the cluster name to confirm."
      })
  void finalizeUpgrade(@Mixin Confirmation confirmation) throws InterruptedException, IOException {
    if (confirmation.needed(parent.terminal)) {
      confirmation.ask(
          parent.terminal,
          "cluster",
          ClusterSurvey.of(parent.servers()).cluster(),
          "after this, rolling back to an older version requires a restore from a backup");
    }
    int level =
        change(ChangeClusterRequest.newBuilder().setFinalize(true), RetryPolicy.ALWAYS)
            .getTargetLevel();
    awaitLevel(level);
    parent.print("the cluster has feature level " + level, Json.object("level", level));
  }

  @Command(
      name = "accept-clock",
      description = {
        "Confirms that the nodes' clocks are right after a jump, so that the cluster time follows them now.",
        "A forward step expires messages. Prompts for the cluster name to confirm."
      })
  void acceptClock(@Mixin Confirmation confirmation) throws InterruptedException, IOException {
    if (confirmation.needed(parent.terminal)) {
      confirmation.ask(
          parent.terminal,
          "cluster",
          ClusterSurvey.of(parent.servers()).cluster(),
          "if the clocks are ahead, messages expire early and cannot be recovered");
    }
    change(ChangeClusterRequest.newBuilder().setAcceptClock(true), RetryPolicy.ALWAYS);
    parent.print(
        "the cluster time will follow the nodes' clocks within a few seconds",
        Json.object("accepted", true));
  }

  private void awaitLevel(int level) throws InterruptedException {
    long deadline = System.nanoTime() + FINALIZE_TIMEOUT.toNanos();
    DescribeClusterRequest request = DescribeClusterRequest.getDefaultInstance();
    while (parent
            .servers()
            .change(AdminGrpc.getDescribeClusterMethod(), request, RetryPolicy.ALWAYS)
            .getLevel()
        < level) {
      if (System.nanoTime() - deadline > 0) {
        throw new Failure(
            "DEADLINE_EXCEEDED",
            "STILL_FINALIZING",
            "the feature level has not been raised yet; the cluster keeps retrying, and"
                + " 'brokerctl cluster' shows the reason",
            ExitCode.UNAVAILABLE);
      }
      Thread.sleep(FINALIZE_POLL_MILLIS); // poll interval
    }
  }

  /** Changes the cluster map and returns the updated map. */
  private ClusterDescription change(ChangeClusterRequest.Builder change, RetryPolicy retryPolicy)
      throws InterruptedException {
    Servers servers = parent.servers();
    try {
      return servers.change(AdminGrpc.getChangeClusterMethod(), change.build(), retryPolicy);
    } catch (Failure e) {
      throw e.code().equals("UNIMPLEMENTED")
          ? new Failure(e.code(), "SERVER_TOO_OLD", e.text(), e.exitCode())
          : e;
    }
  }

  /**
   * Prints a warning if rebalancing is paused, because replicas are not moved off a member until
   * rebalancing resumes.
   */
  private void warnIfPaused(ClusterDescription map) {
    if (map.getPaused()) {
      parent.terminal.note(
          "rebalancing is paused: no replicas are moved until 'brokerctl cluster resume'");
    }
  }
}
