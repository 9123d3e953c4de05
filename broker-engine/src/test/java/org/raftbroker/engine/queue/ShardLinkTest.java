package org.raftbroker.engine.queue;

import static java.time.Duration.ofMillis;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.proto.Settlement.Action.ACK;
import static org.raftbroker.proto.Settlement.Action.EXTEND;
import static org.raftbroker.proto.Settlement.Action.RELEASE;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.engine.TestShard;
import org.raftbroker.engine.queue.dispatch.Dispatchers;
import org.raftbroker.engine.queue.dispatch.Link;
import org.raftbroker.engine.queue.dispatch.RemoteDispatchers;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.ConsumeResponse;
import org.raftbroker.proto.GroupStatus;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.Worker;
import org.raftbroker.proto.peer.Attach;
import org.raftbroker.proto.peer.DispatchRequest;
import org.raftbroker.proto.peer.DispatchResponse;
import org.raftbroker.proto.peer.DispatchedBatch;
import org.raftbroker.proto.peer.DispatchedMessage;
import org.raftbroker.proto.peer.GroupRequest;
import org.raftbroker.proto.peer.GroupResponse;
import org.raftbroker.proto.peer.SettleStatus;
import org.raftbroker.time.ManualScheduler;

/** Tests a relay's links in simulated time. The test sends the frames of the shard leaders. */
final class ShardLinkTest implements RemoteDispatchers, Relay.Client {
  private static final Duration TICK = ofMillis(250);
  private static final Lease A = lease("a", 1);
  private static final Lease B = lease("b", 2);

  private final ManualScheduler loop = new ManualScheduler();
  private final TestShard shard;
  private final Dispatchers unused;
  private final List<Leader> connections = new ArrayList<>();
  private final List<ConsumeResponse> responses = new ArrayList<>();
  private final List<Relay.Result> results = new ArrayList<>();
  private @Nullable Reason endReason;

  ShardLinkTest(@TempDir Path directory) {
    shard = new TestShard(directory);
    unused = new Dispatchers(shard.shards, shard, shard.timer, 1 << 20, 1 << 20);
    loop.advance(ofSeconds(100)); // a monotonic clock has an arbitrary origin
  }

  @AfterEach
  void close() {
    unused.close();
    shard.close();
  }

  @Test
  void nextConnectionClaimsOnlyTheBatchesThatAreStillHeld() {
    start(1, A);
    Lease ended = lease("c", 3);
    leader().send(batches(B, ended));
    leader().send(frame().addLost(A.getToken()).addEnded(ended.getToken()));
    Leader first = leader();

    reconnect();

    assertThat(first.isClosed).isTrue();
    assertThat(leader().attach.getWorker().getHeldList()).containsExactly(B);
    assertThat(leader().attach.getAttempt()).isGreaterThan(first.attach.getAttempt());
  }

  @Test
  void lostBatchKeepsItsSlotUntilTheNextConnection() {
    Relay relay = start(1, A, B);
    leader().send(frame().setStatus(GroupStatus.getDefaultInstance()).addLost(A.getToken()));
    assertThat(relay.status().getIdleBecause()).isEqualTo(GroupStatus.Idle.WORKER_BUSY);

    reconnect();

    assertThat(relay.status().getIdleBecause()).isEqualTo(GroupStatus.Idle.NOTHING_NEW);
  }

  @Test
  void nextConnectionRepeatsSettlementsWithoutAResultAndClaimsFinishedLeases() {
    Lease released = lease("c", 3);
    Relay relay = start(1, A, B, released);
    relay.settle(List.of(settlement(A, ACK), settlement(B, ACK), settlement(released, RELEASE)));
    leader().send(settled().addAllEnded(List.of(1L, 2L, 3L)));

    reconnect();

    assertThat(results).containsExactly(new Relay.Result(A, SettleStatus.SETTLED));
    assertThat(leader().attach.getWorker().getHeldList()).containsExactly(B);
    assertThat(leader().settlements()).map(Settlement::getLease).containsExactly(B, released);
  }

  @Test
  void nextConnectionRepeatsAnExtensionWithItsRemainingTime() {
    Relay relay = start(1, A, B);
    relay.settle(List.of(extension(A, 60_000), extension(B, 100)));
    leader().send(settled().addSettleStatuses(SettleStatus.SETTLED));

    reconnect();

    assertThat(results).isEmpty();
    assertThat(leader().settlements()).containsExactly(extension(A, 59_750));
    reconnect();
    assertThat(leader().settlements()).hasSize(1);
    leader().send(settled());
    assertThat(relay.inFlightBytes()).isZero();
  }

  @Test
  void extensionEndsWithItsLease() {
    Lease rejected = lease("c", 3);
    Relay relay = start(1, A, B, rejected);
    relay.settle(List.of(extension(A, 60_000), extension(B, 60_000), settlement(A, ACK)));
    relay.settle(List.of(extension(rejected, 60_000)));
    leader()
        .send(
            frame()
                .addAllSettleStatuses(Collections.nCopies(3, SettleStatus.SETTLED))
                .addSettleStatuses(SettleStatus.LEASE_LOST)
                .addEnded(B.getToken()));

    reconnect();

    assertThat(leader().settlements()).isEmpty();
  }

  @Test
  void settlementsAreSentInBoundedFramesAndCountedUntilTheirResults() {
    Relay relay = start(1);

    relay.settle(
        Collections.nCopies(2_001, settlement(A, ACK).toBuilder().setReason("xy").build()));

    assertThat(leader().requests)
        .map(DispatchRequest::getSettlementsCount)
        .filteredOn(count -> count > 0)
        .containsExactly(2_000, 1);
    assertThat(relay.inFlightBytes()).isEqualTo(2_001 * 206);
    leader().send(settled());
    assertThat(relay.inFlightBytes()).isEqualTo(2_000 * 206);
  }

  @Test
  void ignoresFramesOfAnEarlierConnection() {
    start(1);
    Leader first = leader();
    first.send(rejection(Reason.NO_QUORUM));
    first.send(batches(A));
    loop.advance(TICK);
    first.send(batches(B));

    reconnect();

    assertThat(leader().attach.getWorker().getHeldList()).isEmpty();
  }

  @Test
  void replacesALeaderThatIsSilentForThreeSeconds() {
    Relay relay = start(1);
    loop.advance(ofSeconds(1));
    leader().send(renewal());

    loop.advance(ofSeconds(3));
    assertThat(connections).hasSize(1);
    assertThat(relay.status().getIdleBecause()).isEqualTo(GroupStatus.Idle.NO_QUORUM);

    loop.advance(ofSeconds(1));
    assertThat(connections).hasSize(2);
  }

  @Test
  void movesToANewLeaderOnTheNextTickButStaysDuringAnElection() {
    start(1);
    shard.knowsLeader = false;
    loop.advance(TICK);
    assertThat(leader().isClosed).isFalse();

    shard.leader = "n3";
    shard.knowsLeader = true;
    loop.advance(TICK);

    assertThat(connections).map(one -> one.isClosed).containsExactly(true, false);
  }

  @Test
  void reportsANewLeaderWhileDisconnected() {
    Relay relay = start(1);
    leader().send(frame().setStatus(GroupStatus.newBuilder().setBacklog(7)));

    leader().send(rejection(Reason.NO_QUORUM));

    assertThat(relay.status().getIdleBecause()).isEqualTo(GroupStatus.Idle.NEW_LEADER);
    assertThat(relay.status().getBacklog()).isEqualTo(7);
  }

  @Test
  void pingsOnEveryTickUntilItsLeasesAreConfirmed() {
    start(1);
    loop.advance(ofSeconds(1));
    assertThat(leader().pings()).isEqualTo(5);

    leader().send(renewal());
    loop.advance(ofSeconds(2));
    assertThat(leader().pings()).isEqualTo(7);
  }

  @Test
  void forwardsARenewalOnlyIfTheWorkerIsWaitingForIt() {
    start(1, A);
    leader().send(frame());
    leader().send(renewal());
    assertThat(responses).map(ConsumeResponse::getHeldMillis).containsExactly(0L, 8_000L);

    loop.advance(ofSeconds(2));
    responses.clear();
    leader().send(renewal().setHeldUntilNanos(loop.nanoTime() + ofMillis(6_001).toNanos()));
    assertThat(responses).isEmpty();

    loop.advance(ofSeconds(2));
    responses.clear();
    leader().send(renewal());
    assertThat(responses).map(ConsumeResponse::getHeldMillis).containsExactly(8_000L);
  }

  @Test
  void ignoresAFirstRenewalThatLeavesNoTimeForAFailover() {
    start(1, A);

    leader().send(frame().setHeldUntilNanos(loop.nanoTime() + ofSeconds(3).toNanos()));
    loop.advance(ofSeconds(1));

    assertThat(endReason).isNull();
    assertThat(responses).allMatch(response -> response.getHeldMillis() == 0);
  }

  @Test
  void endsTheCallThreeSecondsBeforeTheLeasesRunOut() {
    start(1, A);
    leader().send(renewal());
    leader().send(frame().setHeldUntilNanos(loop.nanoTime())); // an older renewal
    assertThat(responses).hasSize(1);

    loop.advance(ofSeconds(5));
    assertThat(endReason).isNull();

    loop.advance(TICK);
    assertThat(endReason).isEqualTo(Reason.NO_QUORUM);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void endsTheCallForOneUnreachableShardOnlyIfTheWorkerHoldsItsLeases(boolean holdsLease) {
    start(2);
    connections
        .get(1)
        .send(renewal().mergeFrom(holdsLease ? batches(leaseIn(1, 3)).build() : frame().build()));
    loop.advance(ofSeconds(1));
    connections.get(0).send(renewal());

    loop.advance(ofMillis(4_500));

    assertThat(endReason).isEqualTo(holdsLease ? Reason.NO_QUORUM : null);
  }

  @Test
  void givesUpLeasesThatNoLeaderConfirmsWhileAnotherShardWorks() {
    Lease other = leaseIn(1, 3);
    start(2, other);
    loop.advance(ofSeconds(1));
    connections.get(0).send(renewal());

    loop.advance(ofMillis(4_500));

    assertThat(endReason).isNull();
    assertThat(responses).flatMap(ConsumeResponse::getLostList).containsExactly(other.getToken());
  }

  @ParameterizedTest
  @EnumSource(names = {"WORKER_REPLACED", "GROUP_NOT_FOUND"})
  void endsTheCallAfterAFatalRejection(Reason reason) {
    start(1);

    leader().send(rejection(reason));

    assertThat(endReason).isEqualTo(reason);
  }

  @Test
  void retriesAShardThatHasNoCopyOfTheGroupYet() {
    start(2);

    connections.get(1).send(rejection(Reason.GROUP_NOT_FOUND));
    loop.advance(TICK);

    assertThat(endReason).isNull();
    assertThat(connections).map(one -> one.attach.getShard()).containsExactly(0, 1, 1);
  }

  @Test
  void acknowledgesBatchesOnceTheyAreWorthAFrame() {
    start(1);
    DispatchResponse.Builder large = batches(A);
    large
        .getBatchesBuilder(0)
        .getMessagesBuilder(0)
        .setMessage(ByteString.copyFrom(new byte[100_000]));

    leader().send(large);
    leader().send(large);
    leader().send(large);

    assertThat(leader().requests)
        .map(DispatchRequest::getReadBytes)
        .filteredOn(bytes -> bytes > 0)
        .containsExactly(2L * large.getBatches(0).getSerializedSize());
  }

  @Test
  void slotsThatOneShardReturnsGoToAnother() {
    start(2);
    Leader first = connections.get(0);
    Leader second = connections.get(1);
    first.send(frame().setHasWork(true));
    second.send(frame().setHasWork(true));
    assertThat(first.lent()).containsExactly(2);
    assertThat(second.lent()).containsExactly(0);

    second.send(frame());
    first.send(batches(A).setReturned(1));
    assertThat(second.lent()).containsExactly(0, 1);

    first.send(frame().addEnded(A.getToken()));
    assertThat(first.lent()).containsExactly(2);
    assertThat(second.lent()).containsExactly(0, 1, 1);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void shortCallLendsToALaterShardOnlyAfterTheFirstHasReported(boolean hasWork) {
    Worker worker = Worker.newBuilder().setConcurrency(2).build();
    new Relay(router(2), loop, worker, 7, true, this).start();
    Leader first = connections.get(0);
    Leader second = connections.get(1);
    first.send(frame());
    second.send(frame().setHasWork(true));
    assertThat(second.lent()).containsExactly(0);

    first.send(hasWork ? frame().setHasWork(true) : frame().setExhausted(true));

    assertThat((hasWork ? first : second).lent()).endsWith(2);
  }

  @Test
  void slotsOfAFailedLeaderGoToAnother() {
    start(2);
    connections.get(0).send(frame().setHasWork(true));
    connections.get(1).send(frame().setHasWork(true));

    connections.get(0).send(rejection(Reason.NO_QUORUM));

    assertThat(connections.get(1).lent()).containsExactly(0, 2);
  }

  @Test
  void confirmsAnIsolationOnceTheOtherShardsAreUnusedAndLendsNothingUntilItEnds() {
    Lease other = leaseIn(1, 3);
    start(2, other);
    Leader asking = connections.get(0);
    asking.send(frame().setIsolation(5));
    assertThat(asking.requests).noneMatch(request -> request.getIsolated() != 0);

    connections.get(1).send(frame().addEnded(other.getToken()));
    connections.get(1).send(frame().setHasWork(true));
    asking.send(frame());
    assertThat(asking.requests).filteredOn(request -> request.getIsolated() == 5).hasSize(1);
    assertThat(connections.get(1).lent()).containsExactly(0);

    asking.send(frame().setIsolation(0));
    assertThat(connections.get(1).lent()).containsExactly(0, 2);
  }

  @Test
  void nextLeaderMustReportAgainThatItIsExhaustedAndDrained() {
    Relay relay = start(1, A);
    leader().send(frame().setExhausted(true).setDrained(true));
    leader().send(frame());
    assertThat(List.of(relay.isExhausted(), relay.isDrained())).containsOnly(true);
    relay.settle(List.of(settlement(A, RELEASE)));
    assertThat(relay.isDrained()).isFalse();
    leader().send(settled());

    reconnect();

    assertThat(List.of(relay.isExhausted(), relay.isDrained())).containsOnly(false);
  }

  @Test
  void leavingWorkerDoesNotReconnectToAShardThatItHasLeft() {
    start(2).leave();
    connections.get(0).send(frame().setLeft(true));

    loop.advance(ofSeconds(4));

    assertThat(connections).map(one -> one.attach.getShard()).containsExactly(0, 1, 1);
    assertThat(leader().requests).anyMatch(DispatchRequest::getLeave);
  }

  @Test
  void endsTheCallOnceTheWorkerHasLeftAllShards() {
    Relay relay = start(2);

    relay.leave();
    assertThat(connections)
        .allMatch(one -> one.requests.stream().anyMatch(DispatchRequest::getLeave));
    connections.get(0).send(frame().setLeft(true));
    assertThat(relay.isClosed()).isFalse();
    connections.get(1).send(frame().setLeft(true));

    assertThat(relay.isClosed()).isTrue();
    assertThat(endReason).isNull();
  }

  @Test
  void splitMovesLeasesSettlementsAndExtensionsWithTheirSubjects() {
    Lease kept = leaseIn(0, 1);
    Lease moved = leaseIn(1, 2);
    ShardLink parent = new ShardLink(relay(2), HashRange.ALL);
    Stream.of(kept, moved).forEach(parent::hold);
    parent.connect();
    parent.settle(List.of(extension(kept, 9_000), extension(moved, 9_000)));
    leader().send(settled().addSettleStatuses(SettleStatus.SETTLED));
    parent.settle(List.of(settlement(moved, ACK), settlement(kept, ACK)));

    ShardLink child = parent.split();

    parent.connect();
    assertThat(leader().attach.getWorker().getHeldList()).containsExactly(kept);
    assertThat(leader().settlements())
        .containsExactly(extension(kept, 9_000), settlement(kept, ACK));
    child.connect();
    assertThat(leader().attach.getShard()).isEqualTo(1);
    assertThat(leader().attach.getWorker().getHeldList()).containsExactly(moved);
    assertThat(leader().settlements())
        .containsExactly(extension(moved, 9_000), settlement(moved, ACK));
  }

  /** Starts the relay of a worker with two slots. */
  private Relay start(int shards, Lease... held) {
    Relay relay = relay(shards, held);
    relay.start();
    return relay;
  }

  private Relay relay(int shards, Lease... held) {
    Worker worker = Worker.newBuilder().setConcurrency(2).addAllHeld(List.of(held)).build();
    return new Relay(router(shards), loop, worker, 7, false, this);
  }

  private LeaderRouter router(int shards) {
    var all = TestShard.combine(Collections.nCopies(shards, shard));
    return new LeaderRouter("n2", all, unused, this, loop);
  }

  private void reconnect() {
    leader().send(rejection(Reason.NO_QUORUM));
    loop.advance(TICK);
  }

  private Leader leader() {
    return connections.getLast();
  }

  private static DispatchResponse.Builder frame() {
    return DispatchResponse.newBuilder();
  }

  private static DispatchResponse.Builder settled() {
    return frame().addSettleStatuses(SettleStatus.SETTLED);
  }

  private DispatchResponse.Builder renewal() {
    return frame().setHeldUntilNanos(loop.nanoTime() + Link.HELD_NANOS);
  }

  private static DispatchResponse.Builder rejection(Reason reason) {
    return frame().setRefusal(new BrokerException(reason, "rejected").toProto());
  }

  private static DispatchResponse.Builder batches(Lease... leases) {
    DispatchResponse.Builder frame = frame();
    for (Lease lease : leases) {
      frame.addBatchesBuilder().addMessages(DispatchedMessage.newBuilder().setLease(lease));
    }
    return frame;
  }

  private static Lease lease(String subject, long token) {
    return Lease.newBuilder().setSubject(subject).setId(1).setAttempt(1).setToken(token).build();
  }

  /** Returns a lease of a subject in one of two shards. */
  private static Lease leaseIn(int shard, long token) {
    return Stream.iterate(0, i -> i + 1)
        .map(i -> lease("s" + i, token))
        .filter(lease -> new HashRange(shard, 2).contains(new Subject(lease.getSubject())))
        .findFirst()
        .orElseThrow();
  }

  private static Settlement settlement(Lease lease, Settlement.Action action) {
    return Settlement.newBuilder().setLease(lease).setAction(action).build();
  }

  private static Settlement extension(Lease lease, long millis) {
    return settlement(lease, EXTEND).toBuilder().setLeaseMillis(millis).build();
  }

  @Override
  public Link attach(String memberId, Attach attach, Consumer<DispatchResponse> frames) {
    connections.add(new Leader(attach, frames));
    return leader();
  }

  @Override
  public CompletableFuture<GroupResponse> askLeader(String memberId, GroupRequest request) {
    throw new AssertionError("a relay sends no group requests");
  }

  @Override
  public boolean isReady() {
    return true;
  }

  @Override
  public void send(List<DispatchedBatch> batches, List<Relay.Result> added, ConsumeResponse rest) {
    results.addAll(added);
    responses.add(rest);
  }

  @Override
  public void end(@Nullable BrokerException reason) {
    endReason = reason == null ? null : reason.reason();
  }

  /** The leader's end of one connection. */
  private final class Leader implements Link {
    final Attach attach;
    final List<DispatchRequest> requests = new ArrayList<>();
    boolean isClosed;

    private final Consumer<DispatchResponse> frames;

    Leader(Attach attach, Consumer<DispatchResponse> frames) {
      this.attach = attach;
      this.frames = frames;
    }

    void send(DispatchResponse.Builder frame) {
      frames.accept(frame.build());
      loop.advance(Duration.ZERO);
    }

    List<Settlement> settlements() {
      return requests.stream().flatMap(request -> request.getSettlementsList().stream()).toList();
    }

    List<Integer> lent() {
      return requests.stream()
          .filter(DispatchRequest::hasLent)
          .map(DispatchRequest::getLent)
          .toList();
    }

    long pings() {
      return requests.stream().filter(DispatchRequest::hasPingNanos).count();
    }

    @Override
    public void send(DispatchRequest request) {
      requests.add(request);
    }

    @Override
    public void close() {
      isClosed = true;
    }
  }
}
