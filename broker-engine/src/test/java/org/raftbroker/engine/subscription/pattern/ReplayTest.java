package org.raftbroker.engine.subscription.pattern;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.engine.TestShard;
import org.raftbroker.engine.subscription.Outbound;
import org.raftbroker.engine.subscription.Start;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.SubjectPattern;

/** Replays a backlog by pattern. The test's thread acts as the event loop. */
final class ReplayTest {
  private static final int PAGES = 36;
  private static final List<String> SUBJECTS =
      IntStream.range(0, PAGES * JournalRead.MAX_RANGES).mapToObj(i -> "orders." + i).toList();

  private final BlockingQueue<Runnable> loop = new LinkedBlockingQueue<>();
  private final List<String> received = new ArrayList<>();
  private TestShard leader;
  private PatternReader reader;
  private final CompletableFuture<PatternSubscription> subscription = new CompletableFuture<>();
  private boolean isReady = true;

  @BeforeEach
  void publish(@TempDir Path directory) {
    leader = new TestShard(directory);
    reader = new PatternReader(leader.shards, leader.timer);
    for (int from = 0; from < SUBJECTS.size(); from += 1_200) {
      leader.publish(SUBJECTS.stream().skip(from).limit(1_200));
    }
  }

  @AfterEach
  void close() {
    var _ = subscription.thenAccept(PatternSubscription::cancel);
    reader.close();
    leader.close();
  }

  @Test
  void readsTheNextPageWhileItSendsAPage() throws InterruptedException {
    replay(() -> {
      if (received.size() == 1) {
        await().atMost(Duration.ofSeconds(10)).until(() -> !loop.isEmpty());
      }
    });

    assertThat(received).isEqualTo(SUBJECTS);
  }

  @Test
  void rarelyReadsAheadOfAClientThatAcceptsOnePageAtATime() throws InterruptedException {
    int reads = replay(() -> isReady = received.size() % JournalRead.MAX_RANGES != 0);

    assertThat(received).isEqualTo(SUBJECTS);
    assertThat(reads).isLessThan(PAGES * 5 / 4);
  }

  @Test
  void pageThatWasReadAheadDoesNotFollowAPartlySentPage() throws InterruptedException {
    subscribe(() -> isReady = received.size() != 10);
    while (isReady) {
      loop.take().run();
    }

    isReady = true; // before the next page arrives
    receiveAll();

    assertThat(received).isEqualTo(SUBJECTS);
  }

  private int replay(Runnable afterMessage) throws InterruptedException {
    subscribe(afterMessage);
    return receiveAll();
  }

  private void subscribe(Runnable afterMessage) throws InterruptedException {
    var patterns =
        new PatternDelivery(
            leader.shards, reader, new NoPeers(), leader, leader.timer, (messages, bytes) -> {});
    CompletableFuture<PatternSubscription> subscribed =
        patterns.subscribe(
            SubjectPattern.ALL, new Start.FromTime(0), false, new Client(afterMessage));
    loop.take().run();
    subscription.complete(subscribed.join());
    subscription.join().onReady();
  }

  /** Returns the number of finished reads. The client becomes ready whenever the loop is idle. */
  private int receiveAll() throws InterruptedException {
    int reads = 0;
    while (!received.contains(SUBJECTS.getLast())) {
      Runnable result = loop.poll(20, TimeUnit.MILLISECONDS);
      if (result == null) {
        isReady = true;
        subscription.join().onReady();
      } else {
        reads++;
        result.run();
      }
    }
    return reads;
  }

  private final class Client implements Outbound {
    private final Runnable afterMessage;

    Client(Runnable afterMessage) {
      this.afterMessage = afterMessage;
    }

    @Override
    public Executor executor() {
      return loop::add;
    }

    @Override
    public String client() {
      return "test";
    }

    @Override
    public boolean isReady() {
      return isReady;
    }

    @Override
    public boolean hasRoomFor(StoredMessage message) {
      return true;
    }

    @Override
    public void send(StoredMessage message) {
      received.add(message.subject().name());
      afterMessage.run();
    }

    @Override
    public boolean sendBroadcast(byte[] frame) {
      return true;
    }

    @Override
    public void sendProgress(long headId, boolean isCaughtUp) {}

    @Override
    public void sendNotice(byte[] frame) {}

    @Override
    public void flush() {}

    @Override
    public void complete() {}

    @Override
    public void end(BrokerException reason) {
      throw new AssertionError(reason);
    }
  }
}
