package org.raftbroker.cli.backup;

import io.grpc.CallOptions;
import io.grpc.MethodDescriptor;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ClientCalls;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.raftbroker.cli.cluster.ClusterSurvey;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.Servers;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.cluster.health.ClusterView;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.DescribeNodeRequest;
import org.raftbroker.proto.admin.NodeDescription;
import org.raftbroker.proto.admin.Replica;

/**
 * A snapshot of the nodes that a backup can read from. Thread-safe; calls block, and throw a {@link
 * Failure}.
 */
record BackupNodes(Servers servers, String cluster, int shards, List<Node> nodes) {
  /** The minimum call timeout. It allows for the memtable flush that precedes a checkpoint. */
  private static final Duration MIN_TIMEOUT = Duration.ofSeconds(30);

  private static final int NEW_SHARD_POLLS = 20;
  private static final long POLL_MILLIS = 250;

  record Node(String address, NodeDescription description) {
    String id() {
      return description.getNodeId();
    }

    boolean works(int shard) {
      return has(shard, Replica.Role.FOLLOWER) || has(shard, Replica.Role.LEADER);
    }

    boolean has(int shard, Replica.Role role) {
      return description.getReplicasList().stream()
          .anyMatch(replica -> replica.getShard() == shard && replica.getRole() == role);
    }
  }

  static BackupNodes find(Servers servers) throws InterruptedException {
    ClusterView view = ClusterSurvey.of(servers);
    if (!view.isPlaced()) {
      throw unavailable("no reachable node knows the cluster map yet");
    }
    List<Node> nodes = new ArrayList<>();
    for (ClusterView.MemberView member : view.members()) {
      if (member.description() != null) {
        nodes.add(new Node(member.member().getGrpcAddress(), member.description()));
      }
    }
    BackupNodes found = new BackupNodes(servers, view.cluster(), view.shards().size(), nodes);
    // If no member is reachable at its advertised address, for example behind a proxy or tunnel,
    // fall back to the addresses that the user specified.
    for (String address : nodes.isEmpty() ? servers.addresses() : List.<String>of()) {
      try {
        var request = DescribeNodeRequest.getDefaultInstance();
        nodes.add(
            new Node(address, found.call(address, AdminGrpc.getDescribeNodeMethod(), request)));
      } catch (Failure down) {
        // Ignore unreachable addresses. A shard without a reachable replica causes an error when it
        // is read.
      }
    }
    return found;
  }

  /**
   * Waits a few seconds for a shard created by a split to become available, and then discovers the
   * nodes.
   */
  static BackupNodes awaitShard(Servers servers, int shard) throws InterruptedException {
    BackupNodes found = find(servers);
    for (int left = NEW_SHARD_POLLS;
        left > 0 && found.nodes.stream().noneMatch(node -> node.works(shard));
        left--) {
      Thread.sleep(POLL_MILLIS); // poll interval
      found = find(servers);
    }
    return found;
  }

  /**
   * Returns the nodes that host the shard: the preferred node first, then the followers, then the
   * leader.
   */
  List<Node> of(int shard, String preferredId) {
    List<Node> with =
        nodes.stream()
            .filter(node -> node.works(shard))
            .sorted(
                Comparator.comparing((Node node) -> !node.id().equals(preferredId))
                    .thenComparing(node -> node.has(shard, Replica.Role.LEADER)))
            .toList();
    if (with.isEmpty()) {
      throw unavailable("no reachable node has a working replica of shard " + shard);
    }
    return with;
  }

  private static Failure unavailable(String why) {
    return new Failure("UNAVAILABLE", "REPLICA_UNAVAILABLE", why, ExitCode.UNAVAILABLE);
  }

  /** A response, and the node that sent it. */
  record Response<A>(Node node, A value) {}

  /**
   * Sends a request to each replica of a shard in turn, until the request succeeds or fails with an
   * error that other replicas would also return.
   */
  <Q, A> Response<A> ask(int shard, String preferredId, MethodDescriptor<Q, A> method, Q request)
      throws InterruptedException {
    List<Failure> failures = new ArrayList<>();
    for (Node node : of(shard, preferredId)) {
      try {
        return new Response<>(node, call(node.address, method, request));
      } catch (Failure e) {
        if (e.exitCode() != ExitCode.UNAVAILABLE && e.exitCode() != ExitCode.NOT_FOUND) {
          throw e;
        }
        failures.add(e);
      }
    }
    // Prefer an error from a replica that responded, which is more informative than a connection
    // failure.
    throw failures.stream()
        .filter(failure -> failure.exitCode() == ExitCode.NOT_FOUND)
        .findFirst()
        .orElse(failures.get(0));
  }

  <Q, A> A call(String address, MethodDescriptor<Q, A> method, Q request)
      throws InterruptedException {
    // Fail over quickly on log reads, because the other replicas keep compacting their logs while
    // the backup waits for an unresponsive node.
    boolean isUrgent = method.equals(AdminGrpc.getReadLogMethod());
    long millis = Math.max(isUrgent ? 0 : MIN_TIMEOUT.toMillis(), servers.timeout().toMillis());
    try {
      return ClientCalls.blockingUnaryCall(
          servers.client().channel(address),
          method,
          CallOptions.DEFAULT.withDeadlineAfter(millis, TimeUnit.MILLISECONDS),
          request);
    } catch (StatusRuntimeException e) {
      if (Thread.interrupted()) {
        throw new InterruptedException();
      }
      throw Failure.of(BrokerClientException.of(e, address));
    }
  }
}
