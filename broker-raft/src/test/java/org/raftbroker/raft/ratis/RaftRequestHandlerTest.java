package org.raftbroker.raft.ratis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto.AppendResult;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotReplyProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.ProtoUtils;
import org.awaitility.Awaitility;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.raftbroker.proto.cluster.HealthReport;
import org.raftbroker.proto.cluster.HealthRequest;

/**
 * Tests two leaders that send entries concurrently. The server only counts its in-flight requests.
 */
final class RaftRequestHandlerTest {
  private static final byte[] REQUEST = requestFor(RaftGroupId.randomId());

  private final AtomicInteger arrived = new AtomicInteger();
  private final CompletableFuture<AppendEntriesReplyProto> written = new CompletableFuture<>();
  private boolean alive = true;
  private boolean started = true;
  private final AtomicInteger roomChecks = new AtomicInteger();
  private final List<Integer> entryCounts = new CopyOnWriteArrayList<>();
  private final RaftRequestHandler responses =
      new RaftRequestHandler(server(), new OneReplica(), "n1"::equals);

  /** A replica that has no memory for entries until it has been asked {@code roomChecks} times. */
  private final class OneReplica
      implements RaftRequestHandler.Replicas, RaftRequestHandler.Receiver {
    @Override
    public RaftRequestHandler.@Nullable Receiver receiver(RaftGroupId group) {
      return started ? this : null;
    }

    @Override
    public TermRecord term(RaftGroupId group) {
      throw new AssertionError("nobody votes");
    }

    @Override
    public HealthReport health(String from, HealthRequest request) {
      return request.getLeader();
    }

    @Override
    public SnapshotSource snapshots(int shard) {
      throw new AssertionError("nobody downloads");
    }

    @Override
    public void throttle(long bytes) {}

    @Override
    public boolean hasRoom(RaftServer.Division division) {
      return roomChecks.decrementAndGet() < 0;
    }

    @Override
    public int prepare(RaftServer.Division division, List<LogEntryProto> entries) {
      return Math.min(2, entries.size());
    }

    @Override
    public void onAppended(AppendEntriesRequestProto request, AppendResult result) {
      entryCounts.add(request.getEntriesCount());
    }

    @Override
    public InstallSnapshotReplyProto install(
        RaftServer server, InstallSnapshotRequestProto request) {
      throw new AssertionError("nobody installs");
    }
  }

  /**
   * Regression test: a follower accepted entries faster than it applied them, until it ran out of
   * memory.
   */
  @Test
  void entriesWaitForMemoryAndCountAsHeartbeatsMeanwhile() throws Exception {
    roomChecks.set(1);
    written.complete(AppendEntriesReplyProto.getDefaultInstance());

    responses.answer("n1", RaftMethod.APPEND.number, requestWithEntries(1));

    assertThat(entryCounts).containsExactly(0, 1);
  }

  @Test
  void deposedLeaderDoesNotWaitForMemory() throws Exception {
    roomChecks.set(Integer.MAX_VALUE);
    written.complete(
        AppendEntriesReplyProto.newBuilder().setResult(AppendResult.NOT_LEADER).build());

    byte[] reply = responses.answer("n1", RaftMethod.APPEND.number, requestWithEntries(1));

    assertThat(AppendEntriesReplyProto.parseFrom(reply).getResult())
        .isEqualTo(AppendResult.NOT_LEADER);
    assertThat(entryCounts).containsExactly(0);
  }

  @Test
  void appendsARequestInTheReceiversParts() throws Exception {
    written.complete(AppendEntriesReplyProto.getDefaultInstance());

    responses.answer("n1", RaftMethod.APPEND.number, requestWithEntries(5));

    assertThat(entryCounts).containsExactly(2, 2, 1);
  }

  @Test
  void appendsNoFurtherPartAfterAMismatch() throws Exception {
    written.complete(
        AppendEntriesReplyProto.newBuilder().setResult(AppendResult.INCONSISTENCY).build());

    responses.answer("n1", RaftMethod.APPEND.number, requestWithEntries(5));

    assertThat(entryCounts).containsExactly(2);
  }

  private static byte[] requestWithEntries(int count) throws IOException {
    return AppendEntriesRequestProto.parseFrom(REQUEST).toBuilder()
        .addAllEntries(Collections.nCopies(count, LogEntryProto.getDefaultInstance()))
        .build()
        .toByteArray();
  }

  @Test
  void newLeaderRequestWaitsForOldLeaderWrite() throws Exception {
    FutureTask<byte[]> old = new FutureTask<>(this::append);
    new Thread(old, "old leader").start();
    Awaitility.await().until(() -> arrived.get() == 1);
    FutureTask<byte[]> next = new FutureTask<>(this::append);
    Thread sender = new Thread(next, "new leader");
    sender.start();

    Awaitility.await().until(() -> sender.getState() == Thread.State.BLOCKED || arrived.get() == 2);
    assertThat(arrived).hasValue(1);

    written.complete(AppendEntriesReplyProto.getDefaultInstance());
    old.get();
    next.get();
    assertThat(arrived).hasValue(2);
  }

  /** Regression test: the leader waited for the response forever. */
  @Test
  void failsPendingWriteWhenLogCloses() {
    alive = false;

    assertThatThrownBy(this::append)
        .isInstanceOf(IOException.class)
        .hasMessageContaining("closed before the entries were written");
  }

  /**
   * Regression test: a snapshot that arrived while a replica was starting made the startup fail.
   */
  @Test
  void rejectsEntriesAndSnapshotsWhileGroupIsStarting() {
    started = false;

    for (RaftMethod method : List.of(RaftMethod.APPEND, RaftMethod.INSTALL)) {
      assertThatThrownBy(() -> responses.answer("n1", method.number, REQUEST))
          .hasMessage("n2 does not host this shard");
    }
  }

  @Test
  void rejectsRequestImpersonatingAnotherNode() {
    for (RaftMethod method :
        List.of(RaftMethod.APPEND, RaftMethod.INSTALL, RaftMethod.VOTE, RaftMethod.TIMEOUT_NOW)) {
      assertThatThrownBy(() -> responses.answer("n2", method.number, REQUEST))
          .hasMessage("n2 sent a request claiming to be n1");
    }
    assertThat(arrived).hasValue(0);
  }

  /** Regression test: a node with a copy of a member's disk became a second leader. */
  @Test
  void doesNotVoteForAnIdThatTwoNodesUse() {
    assertThatThrownBy(() -> responses.answer("n1", RaftMethod.VOTE.number, REQUEST))
        .hasMessageContaining("two nodes have the ID n1");
  }

  private byte[] append() throws Exception {
    return responses.answer("n1", RaftMethod.APPEND.number, REQUEST);
  }

  @SuppressWarnings("ReferenceEquality") // implements equals
  private RaftServer server() {
    RaftServer.Division division =
        proxy(
            RaftServer.Division.class,
            (self, method, arguments) ->
                switch (method.getName()) {
                  case "hashCode" -> 1;
                  case "equals" -> self == arguments[0];
                  case "getInfo" -> info();
                  default -> throw new AssertionError(method);
                });
    return proxy(
        RaftServer.class,
        (self, method, arguments) ->
            switch (method.getName()) {
              case "getDivision" -> division;
              case "getId" -> RaftPeerId.valueOf("n2");
              case "appendEntriesAsync" -> {
                arrived.incrementAndGet();
                yield written;
              }
              default -> throw new AssertionError(method);
            });
  }

  private DivisionInfo info() {
    return proxy(
        DivisionInfo.class,
        (self, method, arguments) ->
            switch (method.getName()) {
              case "isAlive" -> alive;
              default -> throw new AssertionError(method);
            });
  }

  private static <T> T proxy(Class<T> type, InvocationHandler handler) {
    return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
  }

  private static byte[] requestFor(RaftGroupId group) {
    return AppendEntriesRequestProto.newBuilder()
        .setServerRequest(
            RaftRpcRequestProto.newBuilder()
                .setRequestorId(RaftPeerId.valueOf("n1").toByteString())
                .setRaftGroupId(ProtoUtils.toRaftGroupIdProtoBuilder(group)))
        .build()
        .toByteArray();
  }
}
