package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Predicate;
import org.apache.ratis.client.impl.ClientProtoUtils;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto.AppendResult;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotReplyProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RaftGroupIdProto;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteReplyProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteRequestProto;
import org.apache.ratis.proto.RaftProtos.SetConfigurationRequestProto;
import org.apache.ratis.proto.RaftProtos.StartLeaderElectionRequestProto;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupInfoReply;
import org.apache.ratis.protocol.GroupInfoRequest;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.exceptions.ServerNotReadyException;
import org.apache.ratis.rpc.CallId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.impl.ElectionTimer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.thirdparty.com.google.protobuf.CodedInputStream;
import org.apache.ratis.thirdparty.com.google.protobuf.MessageLite;
import org.apache.ratis.thirdparty.com.google.protobuf.UnsafeByteOperations;
import org.apache.ratis.util.ProtoUtils;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.cluster.HealthReport;
import org.raftbroker.proto.cluster.HealthRequest;
import org.raftbroker.proto.cluster.ListSnapshotRequest;
import org.raftbroker.proto.cluster.ReadSnapshotRequest;
import org.raftbroker.raft.rpc.RpcServer;

/**
 * Handles peer requests on the Raft port. Only the methods listed here are exposed, because Ratis
 * itself would let peers write to a log or remove it.
 */
final class RaftRequestHandler implements RpcServer.Responses {
  private static final byte[] DONE = {};
  private static final long CLOSED_CHECK_MILLIS = 1_000;

  /** How often a request that waits for memory counts as a heartbeat. */
  private static final long ROOM_CHECK_MILLIS = 100;

  /** How long a request waits for memory. Its thread must end even if the store hangs. */
  private static final long MAX_ROOM_WAIT_MILLIS = 5_000;

  private final RaftServer server;
  private final Replicas replicas;
  private final Predicate<String> hasDuplicate;
  private final ClientId clientId = ClientId.randomId();

  /**
   * One lock per running group, which serializes log writes and snapshot installations. A request
   * from an old leader must be written completely before a request from the new leader is checked.
   * Otherwise the old request could overwrite entries that the new leader believes to be stored
   * here. Snapshots need the lock because installing a snapshot makes the log lose track of its
   * pending writes.
   */
  private final Map<RaftServer.Division, Object> writes =
      Collections.synchronizedMap(new WeakHashMap<>());

  /** The node's replicas. */
  interface Replicas {
    /** Returns the receiver of a group, or null unless the group has started. */
    @Nullable Receiver receiver(RaftGroupId group);

    TermRecord term(RaftGroupId group);

    HealthReport health(String from, HealthRequest request) throws IOException;

    SnapshotSource snapshots(int shard);
  }

  /** Receives a leader's entries and snapshots for one replica. */
  interface Receiver {
    /** Blocks until the rate limit, if one applies, admits entries of this size. */
    void throttle(long bytes);

    /** Returns whether there is memory for another request with entries. */
    boolean hasRoom(RaftServer.Division division);

    /**
     * Prepares the log for entries, and returns how many of them to append before the next call; at
     * least one, unless there are none. Called under the group's write lock.
     */
    int prepare(RaftServer.Division division, List<LogEntryProto> entries) throws IOException;

    /** Records the result of a request. Called under the group's write lock. */
    void onAppended(AppendEntriesRequestProto request, AppendResult result) throws IOException;

    /** Passes a snapshot request to the server. Called under the group's write lock. */
    InstallSnapshotReplyProto install(RaftServer server, InstallSnapshotRequestProto request)
        throws IOException;
  }

  RaftRequestHandler(RaftServer server, Replicas replicas, Predicate<String> hasDuplicate) {
    this.server = server;
    this.replicas = replicas;
    this.hasDuplicate = hasDuplicate;
  }

  @Override
  public byte[] answer(String from, int method, byte[] request) throws IOException {
    return switch (RaftMethod.of(method)) {
      case APPEND -> append(from, request).toByteArray();
      case INSTALL -> install(from, InstallSnapshotRequestProto.parseFrom(request)).toByteArray();
      case VOTE -> vote(from, RequestVoteRequestProto.parseFrom(request)).toByteArray();
      case TIMEOUT_NOW ->
          timeoutNow(from, StartLeaderElectionRequestProto.parseFrom(request)).toByteArray();
      case DESCRIBE -> describe(RaftGroupIdProto.parseFrom(request)).toByteArray();
      case CONFIGURE ->
          done(
              server.setConfiguration(
                  ClientProtoUtils.toSetConfigurationRequest(
                      SetConfigurationRequestProto.parseFrom(request))));
      case PING -> DONE;
      case HEALTH -> replicas.health(from, HealthRequest.parseFrom(request)).toByteArray();
      case LIST_SNAPSHOT -> {
        var list = ListSnapshotRequest.parseFrom(request);
        yield replicas.snapshots(list.getShard()).list(list).toByteArray();
      }
      case READ_SNAPSHOT -> {
        var read = ReadSnapshotRequest.parseFrom(request);
        yield replicas.snapshots(read.getShard()).read(read).toByteArray();
      }
    };
  }

  /**
   * Treats the progress of a large request from the leader as a heartbeat, because the leader
   * cannot send real heartbeats until the request is complete.
   */
  @Override
  public void onProgress(String from, int method, byte[] request) throws IOException {
    if (method != RaftMethod.APPEND.number && method != RaftMethod.INSTALL.number) {
      return;
    }
    // The header is the first field of both request types.
    CodedInputStream in = CodedInputStream.newInstance(request);
    in.readTag();
    RaftGroupId group = group(RaftRpcRequestProto.parseFrom(in.readBytes()));
    requireStarted(group);
    RaftServer.Division division = server.getDivision(group);
    if (RaftPeerId.valueOf(from).equals(division.getInfo().getLeaderId())) {
      ElectionTimer.reset(division);
    }
  }

  /** Rejects a request that impersonates another node. */
  private static void requireSender(String from, RaftRpcRequestProto header) throws IOException {
    String claimed = header.getRequestorId().toStringUtf8();
    if (!claimed.equals(from)) {
      throw new IOException(from + " sent a request claiming to be " + claimed);
    }
  }

  private MessageLite timeoutNow(String from, StartLeaderElectionRequestProto request)
      throws IOException {
    requireSender(from, request.getServerRequest());
    return server.startLeaderElection(request);
  }

  private MessageLite append(String from, byte[] bytes) throws IOException {
    // Parse without copying, so that the entries are slices of the request buffer.
    CodedInputStream in = UnsafeByteOperations.unsafeWrap(bytes).newCodedInput();
    in.enableAliasing(true);
    AppendEntriesRequestProto request = AppendEntriesRequestProto.parseFrom(in);
    requireSender(from, request.getServerRequest());
    RaftGroupId group = group(request.getServerRequest());
    Receiver receiver = requireStarted(group);
    RaftServer.Division division = server.getDivision(group);
    if (request.getEntriesCount() > 0) {
      receiver.throttle(bytes.length);
      for (long waited = 0; !receiver.hasRoom(division); waited += ROOM_CHECK_MILLIS) {
        // The leader sends no heartbeats while it waits for this response.
        AppendEntriesReplyProto reply =
            append(division, receiver, request.toBuilder().clearEntries().build());
        if (reply.getResult() == AppendResult.NOT_LEADER) {
          return reply;
        }
        if (waited >= MAX_ROOM_WAIT_MILLIS) {
          throw new IOException(server.getId() + " has yet to apply the previous entries");
        }
        var _ = RaftGroupHandle.await(() -> receiver.hasRoom(division), ROOM_CHECK_MILLIS);
      }
    }
    return append(division, receiver, request);
  }

  private AppendEntriesReplyProto append(
      RaftServer.Division division, Receiver receiver, AppendEntriesRequestProto request)
      throws IOException {
    synchronized (lock(division)) {
      List<LogEntryProto> entries = request.getEntriesList();
      int count = receiver.prepare(division, entries);
      AppendEntriesRequestProto first =
          count == entries.size()
              ? request
              : request.toBuilder().clearEntries().addAllEntries(entries.subList(0, count)).build();
      AppendEntriesReplyProto reply = written(division, server.appendEntriesAsync(first));
      receiver.onAppended(first, reply.getResult());
      if (count == entries.size() || reply.getResult() != AppendResult.SUCCESS) {
        return reply;
      }
      var rest =
          request.toBuilder()
              .setPreviousLog(TermIndex.valueOf(entries.get(count - 1)).toProto())
              .clearEntries()
              .addAllEntries(entries.subList(count, entries.size()));
      return append(division, receiver, rest.build());
    }
  }

  /**
   * Rejects a request for a group that has not started. Otherwise, an append would make Ratis log a
   * stack trace, and a snapshot would make the group's startup fail.
   */
  private Receiver requireStarted(RaftGroupId group) throws IOException {
    Receiver receiver = replicas.receiver(group);
    if (receiver == null) {
      throw new ServerNotReadyException(server.getId() + " does not host this shard");
    }
    return receiver;
  }

  private static RaftGroupId group(RaftRpcRequestProto header) {
    return ProtoUtils.toRaftGroupId(header.getRaftGroupId());
  }

  private Object lock(RaftServer.Division division) {
    return writes.computeIfAbsent(division, key -> new Object());
  }

  /**
   * Waits until the entries are written, and fails if the log closes first. A failed or closed log
   * leaves some writes pending, so the leader would otherwise wait forever and send nothing to the
   * restarted replica.
   */
  private static AppendEntriesReplyProto written(
      RaftServer.Division division, CompletableFuture<AppendEntriesReplyProto> reply)
      throws IOException {
    while (true) {
      try {
        return reply.get(CLOSED_CHECK_MILLIS, TimeUnit.MILLISECONDS);
      } catch (TimeoutException e) {
        if (!division.getInfo().isAlive()) {
          throw new IOException("the log was closed before the entries were written", e);
        }
      } catch (ExecutionException e) {
        throw new IOException(String.valueOf(e.getCause()), e);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new InterruptedIOException("interrupted while writing entries");
      }
    }
  }

  private MessageLite install(String from, InstallSnapshotRequestProto request) throws IOException {
    requireSender(from, request.getServerRequest());
    RaftGroupId group = group(request.getServerRequest());
    Receiver receiver = requireStarted(group);
    synchronized (lock(server.getDivision(group))) {
      return receiver.install(server, request);
    }
  }

  /** Handles a vote request. The vote is recorded before the candidate learns of it. */
  private MessageLite vote(String from, RequestVoteRequestProto request) throws IOException {
    requireSender(from, request.getServerRequest());
    // The handshake cannot tell a member from a copy of it, and each could win a different
    // majority.
    if (hasDuplicate.test(from)) {
      throw new IOException("two nodes have the ID " + from + ", so neither gets a vote");
    }
    RequestVoteReplyProto vote = server.requestVote(request);
    if (vote.getServerReply().getSuccess()) {
      replicas.term(group(request.getServerRequest())).atLeast(vote.getTerm());
    }
    return vote;
  }

  private MessageLite describe(RaftGroupIdProto id) throws IOException {
    RaftGroupId group = ProtoUtils.toRaftGroupId(id);
    GroupInfoReply info =
        server.getGroupInfo(
            new GroupInfoRequest(clientId, server.getId(), group, CallId.getAndIncrement()));
    if (info.getRoleInfoProto().getRole() != RaftPeerRole.LEADER || info.getConf().isEmpty()) {
      throw new IOException(server.getId() + " is not the leader");
    }
    // Confirm leadership with an empty read, which succeeds only if a majority still follows this
    // leader.
    done(
        server.submitClientRequest(
            RaftClientRequest.newBuilder()
                .setClientId(clientId)
                .setServerId(server.getId())
                .setGroupId(group)
                .setCallId(CallId.getAndIncrement())
                .setMessage(Message.EMPTY)
                .setType(RaftClientRequest.readRequestType())
                .build()));
    return ClientProtoUtils.toGroupInfoReplyProto(info);
  }

  private static byte[] done(RaftClientReply reply) throws IOException {
    if (!reply.isSuccess()) {
      throw new IOException(String.valueOf(reply.getException()), reply.getException());
    }
    return DONE;
  }
}
