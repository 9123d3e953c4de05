package org.raftbroker.engine.subscription;

import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.PriorityQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.Shards;
import org.raftbroker.time.Scheduler;

/**
 * Delivers messages with cursors. A subscription is a position in a subject, not a queue, so a slow
 * reader uses no more memory than a fast one. Subscriptions near the head share a cache of encoded
 * messages (the tail). Subscriptions further behind read the store, with the same code that resumes
 * from an ID.
 *
 * <p>Call {@link #start()} to send progress frames, and {@link #endAll} before {@link #close()}.
 */
public final class CursorDelivery implements Delivery, AutoCloseable {
  private static final Duration SOURCE_PERIOD = Duration.ofSeconds(1);

  private final Shards shards;
  private final TailMemory tails;
  private final SubscribedSubjects subjects;
  private final ReadThreads reads;
  private final Broadcasts broadcasts;
  private final DeliveryContext context;
  private final Duration progressInterval;

  // The error that terminates all subscriptions. Set once, before endAll ends the existing
  // subscriptions.
  private volatile @Nullable BrokerException ended;

  /**
   * Creates the instance without starting any threads. The clock decides which messages have
   * expired.
   */
  public CursorDelivery(
      Shards shards,
      Feeds feeds,
      DeliveryConfig config,
      InstantSource clock,
      Scheduler scheduler,
      DeliveryObserver observer) {
    this.shards = shards;
    this.tails = new TailMemory(config.tailBytes(), config.subjectTailBytes());
    this.subjects = new SubscribedSubjects(shards, tails, feeds);
    this.broadcasts = new Broadcasts(observer);
    this.reads = new ReadThreads(scheduler, config.readThreads());
    this.context = new DeliveryContext(reads, config.readBytes(), clock, observer);
    this.progressInterval = config.progressInterval();
  }

  /** Starts sending progress frames and checking each subject's message source. */
  public void start() {
    // Send progress frames after four fifths of the interval, so that the client receives a frame
    // in every interval despite network latency.
    Duration period = progressInterval.multipliedBy(4).dividedBy(5);
    reads.threads.repeat("subscription-progress", period, period, this::checkSubscriptions);
    reads.threads.repeat("subscription-sources", SOURCE_PERIOD, SOURCE_PERIOD, this::checkSources);
  }

  @Override
  public void close() {
    reads.close();
  }

  @Override
  public CompletableFuture<Subscription> subscribe(
      Subject subject, Start start, boolean progress, Outbound outbound) {
    // Join the subject first, so that its tail cache receives every message applied from now on.
    SubscribedSubject subscribed = subjects.join(subject);
    Subscription.For whom =
        progress ? Subscription.For.CLIENT_WITH_PROGRESS : Subscription.For.CLIENT;
    return subscribe(subscribed, start, whom, outbound);
  }

  @Override
  public CompletableFuture<Subscription> read(
      Subject subject, Start start, boolean skipsRemoved, Outbound outbound) {
    return subscribe(
        subjects.join(subject),
        start,
        skipsRemoved ? Subscription.For.SKIPPING_READER : Subscription.For.READER,
        outbound);
  }

  @Override
  public CompletableFuture<Subscription> follow(Subject subject, long fromId, Outbound outbound) {
    SubscribedSubject subscribed = subjects.join(subject);
    if (!subscribed.shard().status().servesLocally()) {
      subjects.leave(subscribed);
      return CompletableFuture.failedFuture(nothingToFollow(subscribed.shard()));
    }
    return subscribe(subscribed, new Start.FromId(fromId), Subscription.For.NODE, outbound);
  }

  private CompletableFuture<Subscription> subscribe(
      SubscribedSubject subscribed, Start start, Subscription.For whom, Outbound outbound) {
    var inPlace = new CompletableFuture<Subscription>();
    Consumer<BrokerException> reject =
        rejection -> {
          subjects.leave(subscribed);
          inPlace.completeExceptionally(rejection);
        };
    var _ =
        subscribed
            .resolve(start, whom.isReader())
            .whenComplete((resolved, failure) -> {
              try {
                outbound
                    .executor()
                    .execute(
                        failure != null
                            ? () -> reject.accept(subscribed.rejection(failure))
                            : () -> begin(subscribed, start, resolved, whom, outbound, inPlace));
              } catch (RejectedExecutionException e) {
                reject.accept(
                    new BrokerException(
                        Reason.SHUTTING_DOWN, "the connection's event loop has shut down"));
              }
            });
    return inPlace;
  }

  /** Creates and starts the subscription. Runs on the outbound stream's executor. */
  private void begin(
      SubscribedSubject subscribed,
      Start start,
      SubscribedSubject.ResolvedStart resolved,
      Subscription.For whom,
      Outbound outbound,
      CompletableFuture<Subscription> inPlace) {
    // Now that the subject's head is known, follow the remote replica. This must happen before the
    // subscription starts, or messages after the head could be missed.
    subscribed.followRemoteReplica();

    var subscription = new Subscription(subscribed, start, resolved, whom, outbound, context);
    subscribed.add(subscription, outbound.executor());
    // Check for the terminal error after adding the subscription, so that either endAll sees the
    // subscription or this code sees the error.
    BrokerException rejection = ended;
    if (rejection != null) {
      subscription.cancel();
      inPlace.completeExceptionally(rejection);
    } else if (inPlace.complete(subscription)) {
      // Drain in a separate task, so that the future's callbacks run before any message is sent.
      outbound.executor().execute(subscription::start);
    } else {
      subscription.cancel(); // the caller has cancelled the future
    }
  }

  @Override
  public void onApplied(int shard, List<StoredMessage> messages) {
    if (subjects.all().isEmpty()) {
      return;
    }
    List<SubscribedSubject> touched = new ArrayList<>();
    int end;
    for (int from = 0; from < messages.size(); from = end) {
      Subject subject = messages.get(from).subject();
      end = from + 1;
      while (end < messages.size() && messages.get(end).subject().equals(subject)) {
        end++;
      }
      SubscribedSubject subscribed = subjects.get(subject);
      if (subscribed != null && subscribed.append(messages.subList(from, end))) {
        touched.add(subscribed);
      }
    }
    for (SubscribedSubject subscribed : touched) {
      subscribed.wake();
    }
  }

  @Override
  public void onSkippedAhead(int shard) {
    ofShard(shard).forEach(subscribed -> subscribed.tail.reset());
    // Read the subject heads from the store, because they have advanced without new messages.
    reads.threads.execute(() ->
        ofShard(shard).forEach(subscribed -> readHeadThen(subscribed, LoopSubscriptions::wake)));
  }

  @Override
  public void onReplicaChanged(int shard) {
    reads.threads.execute(() -> ofShard(shard).forEach(CursorDelivery::feed));
  }

  /**
   * Records that this node has learned of a split, after which subjects may need a different
   * message source.
   */
  public void onSplit() {
    reads.threads.execute(() -> subjects.all().forEach(CursorDelivery::feedAfterSplit));
  }

  private static void feedAfterSplit(SubscribedSubject subscribed) {
    feed(subscribed);
    // Reread the head, because the new replica may have started before the subject was mapped to
    // the new shard.
    readHeadThen(subscribed, LoopSubscriptions::wake);
  }

  private Stream<SubscribedSubject> ofShard(int shard) {
    return subjects.all().stream().filter(subscribed -> subscribed.shard().number() == shard);
  }

  @Override
  public CompletableFuture<Integer> broadcast(Subject subject, byte[] frame) {
    return broadcasts.send(
        frame,
        Stream.ofNullable(subjects.get(subject))
            .flatMap(SubscribedSubject::subscriptions)
            .filter(Subscription::receivesBroadcasts)
            .map(Subscription::outbound)
            .toList());
  }

  /** Returns the client subscriptions, excluding peer subscriptions. */
  private Stream<Subscription> ofClients() {
    return subjects.all().stream()
        .flatMap(SubscribedSubject::subscriptions)
        .filter(subscription -> !subscription.isPeerSubscription());
  }

  @Override
  public int subscriptions() {
    return (int) ofClients().count();
  }

  @Override
  public Lag lag() {
    LongSummaryStatistics lags = ofClients().mapToLong(Subscription::lag).summaryStatistics();
    return new Lag(Math.max(0, lags.getMax()), lags.getSum());
  }

  @Override
  public List<SubscriptionStatus> furthestBehind(int limit) {
    // Ordered by ascending lag, so that the subscription with the smallest lag is removed first.
    var furthest = new PriorityQueue<>(Comparator.comparingLong(SubscriptionStatus::lag));
    ofClients()
        .forEach(subscription -> {
          furthest.add(subscription.status());
          if (furthest.size() > limit) {
            furthest.remove();
          }
        });
    return furthest.stream()
        .sorted(Comparator.comparingLong(SubscriptionStatus::lag).reversed())
        .toList();
  }

  @Override
  public void endAll(BrokerException reason) {
    ended = reason;
    subjects.all().forEach(subscribed -> subscribed.endAll(reason));
  }

  /** Returns the number of subjects that have subscriptions on this node. */
  public int subscribedSubjects() {
    return subjects.all().size();
  }

  /** Returns how many bytes of messages the tails of all subjects hold. */
  long tailBytes() {
    return tails.bytes();
  }

  /** Returns the number of message batches that have been read from the store but not yet sent. */
  int batchesInMemory() {
    return reads.batchesInMemory();
  }

  private void checkSubscriptions() {
    for (Shard shard : shards.all()) {
      if (!shard.status().servesRemotely()) {
        String problem = shard.status().replica().problem();
        if (problem != null) {
          endAllOf(shard, problem);
        }
      }
    }
    for (SubscribedSubject subscribed : subjects.all()) {
      if (subscribed.wantsProgress()) {
        readHeadThen(subscribed, LoopSubscriptions::progress);
      }
    }
  }

  /**
   * Ends the subscriptions of a shard that has no serving replica, because waiting would not help.
   */
  private void endAllOf(Shard shard, String problem) {
    var reason =
        new BrokerException(
            Reason.REPLICA_UNAVAILABLE,
            String.format(
                "shard %s is out of service on this node (%s); resume on another node"
                    + " after the last ID received",
                shard.number(), problem));
    ofShard(shard.number()).forEach(subscribed -> subscribed.endAll(reason));
  }

  /**
   * Verifies that each subject receives its messages from the right replica, and that peers
   * following the subject through this node have its current head. This is a fallback for {@link
   * #onReplicaChanged}, which can race with a starting subscription.
   */
  private void checkSources() {
    for (SubscribedSubject subscribed : subjects.all()) {
      feed(subscribed);
      if (subscribed.isFollowed()) {
        long before = subscribed.head();
        readHeadThen(
            subscribed,
            loop -> {
              if (subscribed.head() > before) {
                loop.notifyNodes();
              }
            });
      }
    }
  }

  private static void feed(SubscribedSubject subscribed) {
    try {
      if (!subscribed.shard().status().servesLocally()) {
        subscribed.endFollowed(nothingToFollow(subscribed.shard()));
      }
      subscribed.feed();
    } catch (RuntimeException e) {
      subscribed.endAll(subscribed.rejection(e));
    }
  }

  private static BrokerException nothingToFollow(Shard shard) {
    return new BrokerException(
        Reason.REPLICA_UNAVAILABLE,
        "this node has no serving replica of shard "
            + shard.number()
            + "; resume on another node after the last ID received");
  }

  private static void readHeadThen(
      SubscribedSubject subscribed, Consumer<LoopSubscriptions> action) {
    try {
      subscribed.readHead();
    } catch (RuntimeException e) {
      if (!subscribed.shard().status().servesRemotely()) {
        subscribed.endAll(subscribed.rejection(e));
      }
      return; // the subject will be followed on another node
    }
    subscribed.loops().forEach(action);
  }
}
