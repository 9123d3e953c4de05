package org.raftbroker.raft.ratis;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.RaftProtos.ServerRpcProto;
import org.apache.ratis.proto.RaftProtos.StartLeaderElectionRequestProto;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientAsynchronousProtocol;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.TransferLeadershipRequest;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.util.LifeCycle;
import org.apache.ratis.util.ProtoUtils;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.raft.control.RaftMember;

/**
 * A handle to a shard's Raft group in the local Ratis server. Issues requests to Ratis, and exposes
 * its view of the leader, voters and followers. Thread-safe.
 */
final class RaftGroupHandle implements RaftMember {
  /**
   * The leadership transfer timeout. If no other replica has taken over by then, the old leader
   * resumes.
   */
  private static final long TRANSFER_MILLIS = 1_000;

  /**
   * How long to wait for a new leader. Exceeds the duration of an election with the default
   * election timeout.
   */
  private static final long ELECTION_MILLIS = 5_000;

  /**
   * The time without a response after which a follower is considered unresponsive. Long enough to
   * tolerate a JVM pause.
   */
  private static final long CONTACT_TIMEOUT_MILLIS = 5_000;

  private static final long POLL_NANOS = 5_000_000;

  final int shard;
  final RaftGroupId id;
  private final RaftServer server;
  private final ClientId clientId = ClientId.randomId();
  private final AtomicLong nextCall = new AtomicLong();
  private volatile boolean started;

  RaftGroupHandle(String cluster, int shard, RaftServer server) {
    this.shard = shard;
    this.server = server;
    this.id = id(cluster, shard);
  }

  /** Returns a group's ID, which is the same on every node and never changes. */
  static RaftGroupId id(String cluster, int shard) {
    return RaftGroupId.valueOf(
        UUID.nameUUIDFromBytes(("raftbroker/" + cluster + "/" + shard).getBytes(UTF_8)));
  }

  /**
   * Starts the local member of the group. If no voters are given, it learns them from the leader.
   */
  void add(List<RaftPeer> voters) throws IOException {
    RaftClientReply reply =
        server
            .groupManagementAsync(
                GroupManagementRequest.newAdd(
                    clientId, server.getId(), nextCall(), RaftGroup.valueOf(id, voters), false))
            .join();
    if (!reply.isSuccess()) {
      throw new IOException("Ratis did not start the shard", reply.getException());
    }
    started = true;
  }

  @Override
  public void remove() {
    started = false;
    if (exists()) {
      server
          .groupManagementAsync(
              GroupManagementRequest.newRemove(
                  clientId, server.getId(), nextCall(), id, false, false))
          .join();
    }
  }

  /** Returns whether the Raft group has finished starting and accepts entries. */
  boolean isStarted() {
    return started;
  }

  @Override
  public boolean exists() {
    return division() != null;
  }

  @Override
  public boolean isClosed() {
    RaftServer.Division division = division();
    if (division == null) {
      return false;
    }
    LifeCycle.State state = division.getInfo().getLifeCycleState();
    return state.isClosingOrClosed() || state == LifeCycle.State.EXCEPTION;
  }

  /** Returns the Ratis division, or null if the group is not running on this node. */
  RaftServer.@Nullable Division running() {
    RaftServer.Division division = division();
    return division != null && division.getInfo().getLifeCycleState().isRunning() ? division : null;
  }

  /** Like {@link #running}, but includes a learner, which Ratis regards as starting. */
  RaftServer.@Nullable Division replicating() {
    RaftServer.Division division = division();
    return started && division != null && !isClosed() ? division : null;
  }

  private RaftServer.@Nullable Division division() {
    try {
      return server.getDivision(id);
    } catch (IOException e) {
      return null;
    }
  }

  /** Returns whether this node leads the group and accepts entries. */
  boolean leads() {
    RaftServer.Division division = running();
    return division != null && division.getInfo().isLeaderReady();
  }

  @Override
  public boolean isLeader() {
    RaftServer.Division division = running();
    return division != null && division.getInfo().isLeader();
  }

  @Override
  public @Nullable String leaderId() {
    RaftServer.Division division = running();
    RaftPeerId leader = division == null ? null : division.getInfo().getLeaderId();
    return leader == null ? null : leader.toString();
  }

  @Override
  public long committedIndex() {
    RaftServer.Division division = running();
    return division == null ? -1 : division.getRaftLog().getLastCommittedIndex();
  }

  @Override
  public List<String> voters() {
    RaftServer.Division division = division();
    return division == null
        ? List.of()
        : division.getRaftConf().getCurrentPeers().stream()
            .map(peer -> peer.getId().toString())
            .sorted()
            .toList();
  }

  /** Proposes an entry. The future completes when the local replica has applied the entry. */
  CompletableFuture<Message> propose(Message entry) {
    RaftClientRequest request =
        RaftClientRequest.newBuilder()
            .setClientId(clientId)
            .setServerId(server.getId())
            .setGroupId(id)
            .setCallId(nextCall())
            .setMessage(entry)
            .setType(RaftClientRequest.writeRequestType())
            .build();
    try {
      // Submit directly to the division, because the server would hand the entry to another thread
      // and wait for that thread.
      var division = (RaftClientAsynchronousProtocol) server.getDivision(id);
      return division.submitClientRequestAsync(request).thenApply(RaftGroupHandle::content);
    } catch (IOException | RuntimeException e) {
      return CompletableFuture.failedFuture(e);
    }
  }

  private static Message content(RaftClientReply reply) {
    if (reply.getException() != null) {
      throw new CompletionException(reply.getException());
    }
    return reply.getMessage();
  }

  @Override
  public CompletableFuture<String> transferLeadership(@Nullable String toMemberId) {
    if (!leads()) {
      String leader = leaderId();
      return rejected(
          String.format(
              "this node is not the leader of shard %s; send the request to %s",
              shard, leader == null ? "the leader once it is elected" : leader));
    }
    String target = toMemberId != null ? toMemberId : mostResponsiveFollower();
    if (target == null) {
      return rejected("shard " + shard + " has no other reachable replica");
    }
    if (target.equals(server.getId().toString())) {
      return CompletableFuture.completedFuture(target);
    }
    if (!voters().contains(target)) {
      return rejected(
          "\""
              + target
              + "\" has no replica of shard "
              + shard
              + "; its replicas are on: "
              + voters());
    }
    try {
      return server
          .transferLeadershipAsync(transfer(target))
          .thenApply(reply -> {
            if (reply.isSuccess()) {
              return target;
            }
            throw new CompletionException(rejection(String.valueOf(reply.getException())));
          });
    } catch (IOException e) {
      return rejected(String.valueOf(e.getMessage()));
    }
  }

  /**
   * Starts an election immediately, unless the log or the term has advanced past the given entry.
   */
  void campaign(TermIndex lastEntry) throws IOException {
    var _ =
        server.startLeaderElection(
            StartLeaderElectionRequestProto.newBuilder()
                .setServerRequest(
                    RaftRpcRequestProto.newBuilder()
                        .setRequestorId(server.getId().toByteString())
                        .setReplyId(server.getId().toByteString())
                        .setRaftGroupId(ProtoUtils.toRaftGroupIdProtoBuilder(id)))
                .setLeaderLastEntry(lastEntry.toProto())
                .build());
  }

  private static CompletableFuture<String> rejected(String why) {
    return CompletableFuture.failedFuture(rejection(why));
  }

  private static BrokerException rejection(String why) {
    return new BrokerException(Reason.TRANSFER_FAILED, why);
  }

  @Override
  public void stepDown() throws IOException {
    if (handOver(mostResponsiveFollower())) {
      return;
    }
    // During a membership change, Ratis rejects transfers to a specific successor. A request
    // without a successor also cancels the change, but then this node usually wins the next
    // election itself, because the other replicas take longer to detect that there is no leader.
    if (handOver(null) && await(this::knowsLeader, ELECTION_MILLIS) && leads()) {
      handOver(mostResponsiveFollower());
    }
  }

  private boolean handOver(@Nullable String successor) throws IOException {
    return server.transferLeadershipAsync(transfer(successor)).join().isSuccess();
  }

  private boolean knowsLeader() {
    String leader = leaderId();
    return leader != null && (leads() || !leader.equals(server.getId().toString()));
  }

  private TransferLeadershipRequest transfer(@Nullable String target) {
    return new TransferLeadershipRequest(
        clientId,
        server.getId(),
        id,
        nextCall(),
        target == null ? null : RaftPeerId.valueOf(target),
        TRANSFER_MILLIS);
  }

  private long nextCall() {
    return nextCall.incrementAndGet();
  }

  private @Nullable String mostResponsiveFollower() {
    List<String> voters = voters();
    return followers().stream()
        .filter(follower -> voters.contains(id(follower)))
        .min(Comparator.comparingLong(ServerRpcProto::getLastRpcElapsedTimeMs))
        .map(RaftGroupHandle::id)
        .orElse(null);
  }

  private static boolean hasLeaderContact(ServerRpcProto follower) {
    return follower.getLastRpcElapsedTimeMs() < CONTACT_TIMEOUT_MILLIS;
  }

  @Override
  public Map<String, Long> lagByFollower() {
    return followers().stream()
        .filter(RaftGroupHandle::hasLeaderContact)
        .map(RaftGroupHandle::id)
        .distinct()
        .collect(Collectors.toMap(id -> id, this::lag));
  }

  @Override
  public boolean isRunning() {
    return running() != null;
  }

  private long lag(String memberId) {
    RaftServer.Division division = running();
    return division == null
        ? Long.MAX_VALUE
        : division.getCommitInfos().stream()
            .filter(info -> info.getServer().getId().toStringUtf8().equals(memberId))
            .mapToLong(info -> committedIndex() - info.getCommitIndex())
            .findFirst()
            .orElse(Long.MAX_VALUE);
  }

  private List<ServerRpcProto> followers() {
    RaftServer.Division division = division();
    if (division == null) {
      return List.of();
    }
    DivisionInfo info = division.getInfo();
    return info.getRoleInfoProto().getLeaderInfo().getFollowerInfoList();
  }

  private static String id(ServerRpcProto follower) {
    return follower.getId().getId().toStringUtf8();
  }

  /** Polls a condition; returns false if it does not hold within {@code millis}. */
  static boolean await(BooleanSupplier condition, long millis) {
    long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(millis);
    while (!condition.getAsBoolean()) {
      if (System.nanoTime() - deadline > 0 || Thread.currentThread().isInterrupted()) {
        return false;
      }
      LockSupport.parkNanos(POLL_NANOS);
    }
    return true;
  }
}
