package org.apache.ratis.server.impl;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcReplyProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteReplyProto;
import org.apache.ratis.proto.RaftProtos.StartLeaderElectionRequestProto;
import org.apache.ratis.proto.RaftProtos.StateMachineLogEntryProto;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.rpc.RpcFactory;
import org.apache.ratis.rpc.RpcType;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.RaftServerRpc;
import org.apache.ratis.server.ServerFactory;
import org.apache.ratis.server.leader.FollowerInfo;
import org.apache.ratis.server.leader.LeaderState;
import org.apache.ratis.server.leader.LogAppender;
import org.apache.ratis.server.leader.LogAppenderBase;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.raftlog.RaftLogIOException;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.statemachine.impl.FileListSnapshotInfo;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.util.ProtoUtils;
import org.apache.ratis.util.SizeInBytes;
import org.apache.ratis.util.TimeDuration;
import org.jspecify.annotations.Nullable;

/**
 * A Ratis server without any of the broker's workarounds, in a group of two. The test plays the
 * other member. There is no network, and no Raft timeout expires during a test.
 */
final class StockRatis implements AutoCloseable {
  static final RaftPeer SELF = peer("self");
  static final RaftPeer OTHER = peer("other");
  static final long TERM = 5;

  /** Bounds waits for events that are certain to occur while a defect exists. */
  static final Duration TIMEOUT = Duration.ofMinutes(1);

  private static final TimeDuration NEVER = TimeDuration.valueOf(1, TimeUnit.HOURS);

  final RaftGroupId groupId = RaftGroupId.randomId();
  private final Path root;
  private final RaftServer server;
  private volatile @Nullable SnapshotInfo snapshot;

  // Keeps a leaked storage lock reachable, so that garbage collection cannot release it.
  private volatile @Nullable RaftStorage storage;

  StockRatis(Path root) throws IOException {
    this.root = root;
    RaftProperties properties = new RaftProperties();
    RaftConfigKeys.Rpc.setType(properties, new Transport());
    RaftServerConfigKeys.setStorageDir(properties, List.of(root.toFile()));
    RaftServerConfigKeys.Rpc.setTimeoutMin(properties, NEVER);
    RaftServerConfigKeys.Rpc.setTimeoutMax(properties, NEVER.multiply(2));
    RaftServerConfigKeys.LeaderElection.setLeaderStepDownWaitTime(properties, NEVER);
    RaftServerConfigKeys.setCloseThreshold(properties, NEVER);
    RaftServerConfigKeys.Read.setOption(properties, RaftServerConfigKeys.Read.Option.LINEARIZABLE);
    RaftServerConfigKeys.Read.setLeaderLeaseEnabled(properties, false);
    RaftServerConfigKeys.Log.setLogMetadataEnabled(properties, false);
    RaftServerConfigKeys.Log.setPreallocatedSize(properties, SizeInBytes.valueOf("64KB"));
    this.server =
        RaftServer.newBuilder()
            .setServerId(SELF.getId())
            .setProperties(properties)
            .setStateMachineRegistry(group -> new EmptyStateMachine())
            .build();
  }

  static RaftPeer peer(String id) {
    return RaftPeer.newBuilder().setId(id).build();
  }

  /** Starts the group as a follower, from its existing files if there are any. */
  void start() throws IOException {
    server.groupManagement(
        GroupManagementRequest.newAdd(
            ClientId.randomId(), SELF.getId(), 0, RaftGroup.valueOf(groupId, SELF, OTHER), false));
  }

  /** Stops the group and keeps its files. */
  void stop() throws IOException {
    server.groupManagement(
        GroupManagementRequest.newRemove(
            ClientId.randomId(), SELF.getId(), 0, groupId, false, false));
  }

  RaftServerImpl division() throws IOException {
    return (RaftServerImpl) server.getDivision(groupId);
  }

  /** Resolves a path in the group's storage directory. */
  Path file(String path) {
    return root.resolve(groupId.getUuid().toString()).resolve(path);
  }

  /** Makes the state machine report a snapshot at the given index. */
  void setSnapshotIndex(long index) {
    snapshot = new FileListSnapshotInfo(List.of(), TERM, index);
  }

  /** Returns the header of a request from the other member. */
  RaftRpcRequestProto.Builder header() {
    return RaftRpcRequestProto.newBuilder()
        .setRequestorId(OTHER.getId().toByteString())
        .setReplyId(SELF.getId().toByteString())
        .setRaftGroupId(ProtoUtils.toRaftGroupIdProtoBuilder(groupId));
  }

  /** Replicates uncommitted entries to this server, and waits until they are written. */
  void append(long firstIndex, int count) throws IOException {
    var request =
        AppendEntriesRequestProto.newBuilder()
            .setServerRequest(header())
            .setLeaderTerm(TERM)
            .setLeaderCommit(-1);
    if (firstIndex > 0) {
      request.setPreviousLog(TermIndex.valueOf(TERM, firstIndex - 1).toProto());
    }
    var content =
        StateMachineLogEntryProto.newBuilder()
            .setClientId(ClientId.randomId().toByteString())
            .setLogData(ByteString.copyFrom(new byte[1_024]));
    for (int i = 0; i < count; i++) {
      request.addEntries(
          LogEntryProto.newBuilder()
              .setTerm(TERM)
              .setIndex(firstIndex + i)
              .setStateMachineLogEntry(content.setCallId(i)));
    }
    assertThat(server.appendEntries(request.build()).getResult())
        .isEqualTo(AppendEntriesReplyProto.AppendResult.SUCCESS);
  }

  /** Makes a server with an empty log the leader, with entries 0 and 1 committed. */
  void becomeLeader() throws IOException {
    append(0, 1);
    var _ =
        server.startLeaderElection(
            StartLeaderElectionRequestProto.newBuilder()
                .setServerRequest(header())
                .setLeaderLastEntry(TermIndex.valueOf(TERM, 0).toProto())
                .build());
    eventually(
        "the leader appends its first entry", () -> division().getRaftLog().getFlushIndex() == 1);
    appender(OTHER).acknowledge();
    eventually("the leader is ready", () -> division().getInfo().isLeaderReady());
  }

  ManualAppender appender(RaftPeer peer) throws IOException {
    return (ManualAppender)
        division().getRole().getLeaderStateNonNull().getLogAppender(peer.getId()).orElseThrow();
  }

  /** Starts a linearizable read. */
  CompletableFuture<RaftClientReply> read() throws IOException {
    return division()
        .submitClientRequestAsync(
            RaftClientRequest.newBuilder()
                .setClientId(ClientId.randomId())
                .setServerId(SELF.getId())
                .setGroupId(groupId)
                .setMessage(Message.EMPTY)
                .setType(RaftClientRequest.readRequestType())
                .build());
  }

  static void eventually(String description, Callable<Boolean> condition) {
    await(description)
        .dontCatchUncaughtExceptions()
        .pollInterval(Duration.ofMillis(5))
        .atMost(TIMEOUT)
        .until(condition);
  }

  @Override
  public void close() throws IOException {
    if (server.getGroupIds().iterator().hasNext()) {
      stop();
    } else if (storage != null) {
      storage.close();
    }
    server.close();
  }

  private final class EmptyStateMachine extends BaseStateMachine {
    @Override
    public void initialize(RaftServer server, RaftGroupId group, RaftStorage opened)
        throws IOException {
      super.initialize(server, group, opened);
      storage = opened;
    }

    @Override
    public @Nullable SnapshotInfo getLatestSnapshot() {
      return snapshot;
    }

    @Override
    public CompletableFuture<Message> query(Message request) {
      return CompletableFuture.completedFuture(Message.EMPTY);
    }
  }

  /** An appender that sends nothing; the test supplies the follower's responses. */
  static final class ManualAppender extends LogAppenderBase {
    private long unreadableIndex = -1;

    ManualAppender(RaftServer.Division server, LeaderState leader, FollowerInfo follower) {
      super(server, leader, follower);
    }

    /** Delivers a response from a follower that has the whole log. */
    void acknowledge() {
      long last = getRaftLog().getNextIndex() - 1;
      getFollower().updateLastRpcSendTime(false);
      getFollower().updateLastRpcResponseTime();
      getFollower().updateMatchIndex(last);
      getLeaderState().onFollowerSuccessAppendEntries(getFollower());
      getLeaderState()
          .onAppendEntriesReply(
              this,
              AppendEntriesReplyProto.newBuilder()
                  .setServerReply(RaftRpcReplyProto.newBuilder().setSuccess(true))
                  .setFollowerCommit(last)
                  .build());
    }

    void failNextReadOf(long index) {
      unreadableIndex = index;
    }

    @Override
    public RaftLog getRaftLog() {
      return proxy(
          RaftLog.class,
          (self, method, arguments) -> {
            if (method.getName().equals("getEntryWithData")
                && arguments[0].equals(unreadableIndex)) {
              unreadableIndex = -1;
              throw new RaftLogIOException("injected read failure");
            }
            return method.invoke(getServer().getRaftLog(), arguments);
          });
    }

    @Override
    public void run() throws InterruptedException {
      new CountDownLatch(1).await(); // Ratis interrupts the thread to stop it
    }

    @Override
    public long getCallId() {
      return 0;
    }

    @Override
    public Comparator<Long> getCallIdComparator() {
      return Comparator.naturalOrder();
    }
  }

  /** A transport whose peers grant every vote. Ratis instantiates it by class name. */
  static final class Transport implements RpcType, ServerFactory {
    @Override
    public String name() {
      return getClass().getName();
    }

    @Override
    public RpcFactory newFactory(Parameters parameters) {
      return this;
    }

    @Override
    public RpcType getRpcType() {
      return this;
    }

    @Override
    public LogAppender newLogAppender(
        RaftServer.Division server, LeaderState leader, FollowerInfo follower) {
      return new ManualAppender(server, leader, follower);
    }

    @Override
    public RaftServerRpc newRaftServerRpc(RaftServer server) {
      return proxy(
          RaftServerRpc.class,
          (self, method, arguments) ->
              method.getName().equals("requestVote") ? grantedVote() : null);
    }

    private static RequestVoteReplyProto grantedVote() {
      return RequestVoteReplyProto.newBuilder()
          .setServerReply(
              RaftRpcReplyProto.newBuilder()
                  .setRequestorId(SELF.getId().toByteString())
                  .setReplyId(OTHER.getId().toByteString())
                  .setSuccess(true))
          .setTerm(TERM)
          .build();
    }
  }

  private static <T> T proxy(Class<T> type, InvocationHandler handler) {
    return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
  }
}
