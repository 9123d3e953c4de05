package org.raftbroker.engine.subscription;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.engine.subscription.ReceivingClient.awaitUntil;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.raftbroker.engine.TestShard;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Subject;
import org.raftbroker.time.SystemScheduler;

/**
 * One thread publishes, reserves IDs and lets the replica skip ahead. Meanwhile subscriptions
 * start, stall, read in bursts, are disconnected and resume. The tails are so small that
 * subscriptions often switch between tail and store. Each must receive every message exactly once
 * and in order.
 */
@Timeout(180)
@Tag("slow")
final class DeliveryUnderLoadTest {
  private static final List<Subject> SUBJECTS =
      List.of(new Subject("orders"), new Subject("invoices"), new Subject("stock"));
  private static final int ENTRIES = 1500;
  private static final int KIB = 1024;

  @TempDir private Path directory;

  static Stream<Long> seeds() {
    return Stream.concat(LongStream.rangeClosed(1, 5).boxed(), Stream.of(System.nanoTime()));
  }

  @ParameterizedTest(name = "seed {0}")
  @MethodSource("seeds")
  void everySubscriptionGetsEveryMessageOnceInOrder(long seed) {
    try {
      run(new Random(seed));
    } catch (AssertionError | RuntimeException e) {
      throw new AssertionError("with seed " + seed, e);
    }
  }

  private void run(Random random) {
    var config =
        new DeliveryConfig(
            (4L + random.nextInt(60)) * KIB,
            (2L + random.nextInt(30)) * KIB,
            (1 + random.nextInt(16)) * KIB,
            1 + random.nextInt(2),
            Duration.ofMillis(100));
    try (var replica = new TestShard(directory);
        var delivery =
            new CursorDelivery(
                TestShard.combine(List.of(replica)),
                TestShard.NO_FEEDS,
                config,
                InstantSource.system(),
                SystemScheduler.create("timer", 1),
                (count, bytes) -> {});
        var loop1 = new EventLoop();
        var loop2 = new EventLoop()) {
      replica.deliverTo(delivery);
      delivery.start();
      var publisher = new Publisher(replica, new Random(random.nextLong()));
      publisher.start();
      List<Reader> readers = new ArrayList<>();
      while (publisher.isAlive()) {
        if (readers.size() < 24 && random.nextInt(20) == 0) {
          EventLoop loop = random.nextBoolean() ? loop1 : loop2;
          Subject subject = SUBJECTS.get(random.nextInt(SUBJECTS.size()));
          readers.add(new Reader(delivery, loop, subject, publisher, random));
        } else if (!readers.isEmpty()) {
          readers.get(random.nextInt(readers.size())).act(random);
        }
      }
      publisher.check();
      readers.forEach(Reader::readAll);
      assertThat(readers).isNotEmpty().allSatisfy(Reader::check);
      awaitUntil(() -> delivery.batchesInMemory() == 0);
      readers.forEach(Reader::cut);
      assertThat(delivery.subscribedSubjects()).isZero();
      assertThat(delivery.tailBytes()).isZero();
    }
  }

  /** Submits entries sequentially, so that message IDs are predictable. */
  private static final class Publisher extends Thread {
    private final TestShard replica;
    private final Random random;
    private volatile boolean succeeded;
    // Written by this thread; other threads read them after it has ended.
    private final Map<Subject, List<Long>> idsBySubject = new HashMap<>();
    private final Map<Subject, Progress> progressBySubject = new HashMap<>();

    /** A subject's highest IDs so far. Thread-safe. */
    private static final class Progress {
      private final AtomicLong asked = new AtomicLong();
      private final AtomicLong acknowledged = new AtomicLong();
    }

    Publisher(TestShard replica, Random random) {
      this.replica = replica;
      this.random = random;
      for (Subject subject : SUBJECTS) {
        idsBySubject.put(subject, new ArrayList<>());
        progressBySubject.put(subject, new Progress());
      }
    }

    @Override
    public void run() {
      Queue<CompletableFuture<?>> inProgress = new ArrayDeque<>();
      for (int i = 0; i < ENTRIES; i++) {
        inProgress.add(next());
        if (inProgress.size() > 8) {
          inProgress.remove().join();
        }
      }
      inProgress.forEach(CompletableFuture::join);
      succeeded = true;
    }

    private CompletableFuture<?> next() {
      if (random.nextInt(10) == 0) {
        Subject subject = anySubject();
        int count = 1 + random.nextInt(5);
        progress(subject).asked.addAndGet(count);
        return replica.shard.reserve(subject, count);
      }
      List<NewMessage> messages = new ArrayList<>();
      int count = 1 + random.nextInt(60);
      for (int i = 0; i < count; i++) {
        messages.add(message(anySubject()));
      }
      Map<Subject, Long> asked = new HashMap<>();
      SUBJECTS.forEach(subject -> asked.put(subject, progress(subject).asked.get()));
      CompletableFuture<?> done =
          random.nextInt(30) == 0 ? replica.skipAhead(messages) : replica.shard.publish(messages);
      return done.thenRun(() -> asked.forEach((s, id) -> progress(s).acknowledged.set(id)));
    }

    private NewMessage message(Subject subject) {
      ids(subject).add(progress(subject).asked.incrementAndGet());
      int bytes = random.nextInt(100) == 0 ? 20 * KIB : random.nextInt(400);
      return NewMessages.of(subject, ByteString.copyFrom(new byte[bytes]), 0, Map.of(), null);
    }

    private Subject anySubject() {
      return SUBJECTS.get(random.nextInt(SUBJECTS.size()));
    }

    Progress progress(Subject subject) {
      return requireNonNull(progressBySubject.get(subject));
    }

    List<Long> ids(Subject subject) {
      return requireNonNull(idsBySubject.get(subject));
    }

    void check() {
      assertThat(succeeded).as("publishing succeeded").isTrue();
    }
  }

  /** Reads one subject through successive subscriptions, each resuming from the last ID. */
  private static final class Reader {
    private final Delivery delivery;
    private final EventLoop loop;
    private final Subject subject;
    private final Publisher publisher;
    private final List<ReceivingClient> clients = new ArrayList<>();
    private final Start start;
    private final long acknowledgedBefore;
    private final long submittedAtSubscribe;

    Reader(Delivery delivery, EventLoop loop, Subject subject, Publisher publisher, Random random) {
      this.delivery = delivery;
      this.loop = loop;
      this.subject = subject;
      this.publisher = publisher;
      long head = publisher.progress(subject).acknowledged.get();
      this.start =
          switch (random.nextInt(4)) {
            case 0 -> new Start.New();
            case 1 -> new Start.Earliest();
            case 2 -> new Start.FromTime(0);
            default -> new Start.FromId(1 + random.nextLong(head + 100));
          };
      this.acknowledgedBefore = publisher.progress(subject).acknowledged.get();
      clients.add(
          new ReceivingClient(loop, random.nextInt(50))
              .subscribe(delivery, subject, start, random.nextBoolean()));
      this.submittedAtSubscribe = publisher.progress(subject).asked.get();
    }

    private ReceivingClient client() {
      return clients.getLast();
    }

    void act(Random random) {
      long last = client().lastId();
      if (last != 0 && random.nextInt(100) == 0) {
        cut();
        // More messages may have arrived before the disconnect.
        Start next = new Start.FromId(client().lastId() + 1);
        clients.add(
            new ReceivingClient(loop, random.nextInt(50))
                .subscribe(delivery, subject, next, random.nextBoolean()));
      } else {
        client().allow(1 + random.nextInt(random.nextInt(10) == 0 ? 2000 : 20));
      }
    }

    void cut() {
      client().cancel();
    }

    void readAll() {
      client().allow(ReceivingClient.ALL);
    }

    void check() {
      List<Long> all = publisher.ids(subject);
      long last = all.getLast();
      if (!(start instanceof Start.FromId from && from.id() > last)) {
        awaitUntil(() -> client().lastId() >= last);
      }
      long[] received =
          clients.stream().flatMapToLong(client -> Arrays.stream(client.ids())).toArray();
      long first = firstId(received);
      assertThat(received)
          .as("%s from %s on", subject, start)
          .isEqualTo(all.stream().mapToLong(Long::longValue).filter(id -> id >= first).toArray());
      clients.forEach(client -> assertThat(client.progress()).allSatisfy(this::checkProgress));
    }

    private void checkProgress(ReceivingClient.Progressed progress) {
      assertThat(progress.headId()).isLessThanOrEqualTo(publisher.progress(subject).asked.get());
      assertThat(progress.lastId()).isLessThanOrEqualTo(progress.headId());
    }

    private long firstId(long[] received) {
      if (start instanceof Start.FromId from) {
        return from.id();
      }
      if (start instanceof Start.New) {
        assertThat(received[0]).isGreaterThan(acknowledgedBefore);
        return publisher.ids(subject).stream()
            .filter(id -> id > submittedAtSubscribe || id == received[0])
            .findFirst()
            .orElseThrow();
      }
      return 1;
    }
  }
}
