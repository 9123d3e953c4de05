package org.raftbroker.cli.cluster;

import com.google.common.util.concurrent.ListenableFuture;
import io.grpc.StatusRuntimeException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.Servers;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.cluster.health.ClusterView;
import org.raftbroker.cluster.health.ClusterView.MemberView;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.AdminGrpc.AdminFutureStub;
import org.raftbroker.proto.admin.ClusterDescription;
import org.raftbroker.proto.admin.DescribeClusterRequest;
import org.raftbroker.proto.admin.DescribeNodeRequest;
import org.raftbroker.proto.admin.Member;
import org.raftbroker.proto.admin.NodeDescription;

/**
 * Reads the state of a cluster once. It learns the members and the cluster map from the first
 * server that responds, then queries all members in parallel. Not thread-safe.
 */
public final class ClusterSurvey {
  /**
   * The timeout for querying one member. It is short so that an unreachable member does not delay
   * the report.
   */
  private static final Duration MEMBER_TIMEOUT = Duration.ofSeconds(3);

  private static final DescribeNodeRequest ASK_NODE = DescribeNodeRequest.getDefaultInstance();
  private static final DescribeClusterRequest ASK_MAP = DescribeClusterRequest.getDefaultInstance();

  private final Servers servers;
  private final Map<String, MemberView> viewById = new LinkedHashMap<>();

  /**
   * The newest cluster map reported by any member. Disconnected or removed members report stale
   * maps.
   */
  private @Nullable ClusterDescription map;

  private record Asked(
      Member member,
      ListenableFuture<NodeDescription> node,
      ListenableFuture<ClusterDescription> map) {}

  private ClusterSurvey(Servers servers) {
    this.servers = servers;
  }

  /** Reads the state of the cluster. Fails if no server responds. */
  public static ClusterView of(Servers servers) throws InterruptedException {
    return new ClusterSurvey(servers).collect();
  }

  private ClusterView collect() throws InterruptedException {
    NodeDescription first = servers.ask(AdminGrpc.getDescribeNodeMethod(), ASK_NODE);
    map = firstMap();
    // Repeat until all members have been queried, because a newer cluster map may list members that
    // the first server did not report.
    for (List<Member> untried = untried(first); !untried.isEmpty(); untried = untried(first)) {
      List<Asked> asked = untried.stream().map(this::ask).toList();
      for (Asked one : asked) {
        viewById.put(one.member.getId(), view(one));
        takeIfNewer(map(one));
      }
    }
    return new ClusterView(first.getCluster(), List.copyOf(viewById.values()), map);
  }

  private @Nullable ClusterDescription firstMap() throws InterruptedException {
    try {
      return servers.ask(AdminGrpc.getDescribeClusterMethod(), ASK_MAP);
    } catch (Failure e) {
      if (e.code().equals("UNIMPLEMENTED")) {
        return null; // the server is too old to support cluster maps
      }
      throw e;
    }
  }

  private List<Member> untried(NodeDescription first) {
    Map<String, Member> memberById = new LinkedHashMap<>();
    first.getMembersList().forEach(member -> memberById.put(member.getId(), member));
    if (map != null) {
      map.getMembersList()
          .forEach(member ->
              memberById.putIfAbsent(
                  member.getId(),
                  Member.newBuilder()
                      .setId(member.getId())
                      .setGrpcAddress(member.getGrpcAddress())
                      .build()));
    }
    List<Member> untried = new ArrayList<>(memberById.values());
    untried.removeIf(member -> viewById.containsKey(member.getId()));
    return untried;
  }

  private Asked ask(Member member) {
    AdminFutureStub admin = adminOf(member, servers);
    return new Asked(member, admin.describeNode(ASK_NODE), admin.describeCluster(ASK_MAP));
  }

  /** Returns a stub for one round of queries to a member. */
  static AdminFutureStub adminOf(Member member, Servers servers) {
    long timeout = Math.min(MEMBER_TIMEOUT.toNanos(), servers.timeout().toNanos());
    return AdminGrpc.newFutureStub(servers.client().channel(member.getGrpcAddress()))
        .withDeadlineAfter(timeout, TimeUnit.NANOSECONDS);
  }

  private static MemberView view(Asked asked) throws InterruptedException {
    Member member = asked.member;
    try {
      ClusterDescription own = map(asked);
      return new MemberView(member, asked.node.get(), "", own == null ? "" : own.getClusterId());
    } catch (ExecutionException e) {
      return new MemberView(member, null, Failure.of(requireRejection(member, e)).text(), "");
    }
  }

  private static @Nullable ClusterDescription map(Asked asked) throws InterruptedException {
    try {
      return asked.map.get();
    } catch (ExecutionException e) {
      requireRejection(asked.member, e);
      return null; // the error is reported in the member's status
    }
  }

  static BrokerClientException requireRejection(Member member, ExecutionException e) {
    if (e.getCause() instanceof StatusRuntimeException rejected) {
      return BrokerClientException.of(rejected, member.getGrpcAddress());
    }
    throw new IllegalStateException("the query to member " + member.getId() + " failed", e);
  }

  private void takeIfNewer(@Nullable ClusterDescription other) {
    // Keep the newest cluster map. Map versions are comparable only within the same cluster.
    if (other != null
        && (map == null
            || (other.getVersion() > map.getVersion()
                && (map.getClusterId().isEmpty()
                    || map.getClusterId().equals(other.getClusterId()))))) {
      map = other;
    }
  }
}
