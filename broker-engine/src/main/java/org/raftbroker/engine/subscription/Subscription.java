package org.raftbroker.engine.subscription;

import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.subscription.SubscribedSubject.RollbackNotice;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.Reason;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.raft.read.SubjectBounds;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.storage.StoreException;
import org.raftbroker.time.FairLimiter;

/**
 * One client's subscription, implemented as a cursor (a subject and the next ID) without a queue.
 * While the transport is ready, the subscription sends the next message, from the subject's tail
 * or, if the cursor is further behind, from the store. While the transport is not ready, the
 * subscription holds no messages.
 *
 * <p>After a store read, the subscription sends as many messages as the transport accepts, drops
 * the rest and reads them again when the transport is ready. The next read is limited to the
 * accepted size. The read size grows again while the transport keeps up.
 *
 * <p>A subscription has caught up when it passes its target: a head that was read after a read
 * barrier. Only a reader waits for that barrier, so that other subscriptions work without a quorum.
 * The other progress frames follow calls of {@link #progress}, once all messages up to the head
 * have been sent. A lagging subscription sends none, because its messages show that it is alive.
 *
 * <p>All methods run on the transport's executor, unless stated otherwise.
 */
public final class Subscription {
  /** After this many messages, the subscription yields to other event loop tasks. */
  private static final int RUN_MESSAGES = 256;

  private static final long RUN_BYTES = 256 * 1024;

  /**
   * The initial store read size: half of what gRPC's transport buffers before it applies
   * backpressure.
   */
  private static final int FIRST_READ_BYTES = 16 * 1024;

  private static final int MIN_READ_BYTES = 4 * 1024;

  enum For {
    CLIENT,
    CLIENT_WITH_PROGRESS,
    /** A client whose stream ends once it has caught up, or fails at a gap. */
    READER,
    /** A reader that skips expired and removed messages. */
    SKIPPING_READER,
    /**
     * A peer node. It receives progress frames; broadcasts reach it independently of subscriptions.
     */
    NODE;

    boolean isReader() {
      return this == READER || this == SKIPPING_READER;
    }
  }

  private enum CatchUp {
    NEEDS_TARGET,
    AWAITS_TARGET,
    /** Sends nothing until it has a new target, because the previous one is too early. */
    PAUSED,
    HAS_TARGET,
    /** Has reported that it caught up, or never will. */
    DONE
  }

  private final SubscribedSubject subject;
  private final Outbound outbound;
  private final DeliveryContext context;
  private final For whom;
  private final long startedAtMillis;
  private final AtomicBoolean closed = new AtomicBoolean();

  // Written only on the executor; read by any thread.
  private volatile long nextId;
  private volatile boolean stalled;
  private volatile long behindSinceMillis;

  // Messages published before this log time are skipped. Reset to 0 once a message passes this
  // filter. Confined to the executor.
  private long fromMillis;
  private long lastSeenId;
  private CatchUp catchUp;
  private long targetId;
  private long targetMessageId;
  // A reader must deliver every message from this ID on. No ID is required before the first
  // message, unless the reader starts at an ID.
  private long requiredId;
  // The last target whose message was replaced before it was sent; 0 if none.
  private long replacedId;
  private int readBytes;
  private boolean reading;
  private boolean drainScheduled;
  private boolean progressDue;
  private @Nullable RollbackNotice pendingRollback;

  Subscription(
      SubscribedSubject subject,
      Start from,
      SubscribedSubject.ResolvedStart start,
      For whom,
      Outbound outbound,
      DeliveryContext context) {
    boolean reportsProgress = whom == For.CLIENT_WITH_PROGRESS || whom.isReader();
    this.subject = subject;
    this.nextId = start.firstId();
    this.pendingRollback = reportsProgress ? start.rollback() : null;
    SubjectBounds bounds = start.currentBounds();
    this.catchUp =
        !reportsProgress
            ? CatchUp.DONE
            : bounds == null ? CatchUp.NEEDS_TARGET : CatchUp.HAS_TARGET;
    this.targetId = bounds == null ? 0 : bounds.head();
    this.targetMessageId = bounds == null ? 0 : bounds.lastMessageId();
    this.requiredId = from instanceof Start.FromId first ? first.id() : Long.MAX_VALUE;
    // Also filter by publish time, because a start ID cannot express a start time in the future.
    this.fromMillis = from instanceof Start.FromTime time ? time.millis() : 0;
    this.whom = whom;
    this.progressDue = whom == For.NODE;
    this.outbound = outbound;
    this.context = context;
    this.startedAtMillis = context.clock().millis();
    this.readBytes = Math.min(FIRST_READ_BYTES, context.maxReadBytes());
  }

  /** Starts sending. Also repeats a failed search for the target. */
  void start() {
    if (catchUp == CatchUp.NEEDS_TARGET) {
      findTarget(CatchUp.AWAITS_TARGET);
    }
    drain();
  }

  private void findTarget(CatchUp meanwhile) {
    catchUp = meanwhile;
    var _ =
        subject
            .currentBounds()
            .whenComplete((bounds, failure) -> onExecutor(() -> onTarget(bounds, failure)));
  }

  private void onTarget(@Nullable SubjectBounds bounds, Throwable failure) {
    if (bounds == null && whom.isReader()) {
      end(subject.rejection(failure));
    } else if (bounds == null) {
      catchUp = CatchUp.NEEDS_TARGET;
      progressDue = true;
    } else if (bounds.head() < lastSeenId && catchUp != CatchUp.PAUSED) {
      findTarget(CatchUp.PAUSED); // the last message sent may be inside an append
    } else {
      catchUp = CatchUp.HAS_TARGET;
      targetMessageId = Math.max(targetMessageId, bounds.lastMessageId());
      targetId = Math.max(bounds.head(), lastSeenId); // retention may have forgotten the subject
    }
    drain();
  }

  private boolean isAfterTarget(long id) {
    return catchUp == CatchUp.HAS_TARGET && id > targetId;
  }

  /** One replacement is enough, because a slow client might never reach the latest one. */
  private boolean isReplacementSeen() {
    return replacedId > 0 && lastSeenId > replacedId;
  }

  /** Ends a read that lacks a message up to the given one, and returns whether it did so. */
  private boolean failIfMissing(long messageId) {
    if (whom != For.READER || messageId < requiredId) {
      return false;
    }
    String missing =
        messageId == requiredId
            ? "message " + messageId
            : "messages %s to %s".formatted(requiredId, messageId);
    end(
        new BrokerException(
            Reason.MESSAGE_REMOVED,
            "the read of \"%s\" is incomplete, because %s expired or %s removed; start after ID %s, or read with the option to skip removed messages"
                .formatted(
                    subject.subject, missing, messageId == requiredId ? "was" : "were", messageId),
            Map.of("fromId", Long.toString(requiredId), "toId", Long.toString(messageId))));
    return true;
  }

  private void reportCaughtUp() {
    if (failIfMissing(targetMessageId)) {
      return;
    }
    catchUp = CatchUp.DONE;
    progressDue = false;
    outbound.sendProgress(targetId, true);
    outbound.flush();
    if (!whom.isReader()) {
      drainLater();
    } else if (cancel()) {
      outbound.complete();
    }
  }

  /** Resumes sending once the transport is ready again. */
  public void onReady() {
    stalled = false;
    drain();
  }

  /** Sends messages while the transport accepts them. */
  void drain() {
    if (closed.get() || reading || catchUp == CatchUp.PAUSED) {
      return;
    }
    if (pendingRollback != null) {
      if (!isReady()) {
        return;
      }
      outbound.sendNotice(
          MessageFrame.rollback(pendingRollback.headId(), pendingRollback.pointMillis()));
      outbound.flush();
      pendingRollback = null;
    }
    // Read the head before the tail cache. Any message up to this head that is not cached is then
    // guaranteed to be in the store.
    long head = subject.head();
    Run run = new Run();
    boolean tailEnded = false;
    while (!isAfterTarget(run.next) && isReady()) {
      if (run.isLong()) {
        drainLater();
        break;
      }
      StoredMessage message = subject.tail.firstAtOrAfter(run.next);
      if (message == null) {
        tailEnded = true;
        break;
      }
      if (!run.take(message)) {
        break;
      }
    }
    boolean isAtHead = tailEnded && run.next > head;
    if (isAtHead && progressDue) {
      progressDue = false;
      // Also consider the last seen ID, because a message enters the tail cache slightly before the
      // head is raised.
      outbound.sendProgress(Math.min(run.next - 1, Math.max(lastSeenId, subject.head())), false);
      run.flushes = true;
    }
    run.end();
    updateLagState(run);
    if (isAfterTarget(nextId)) {
      reportCaughtUp();
    } else if (tailEnded && !isAtHead) {
      readStore();
    }
  }

  private void updateLagState(Run run) {
    boolean behind = run.next <= subject.head();
    if (behind != (behindSinceMillis > 0)) {
      behindSinceMillis = behind ? run.nowMillis : 0;
    }
  }

  /**
   * Sends a progress frame once all messages up to the head have been sent, if the receiver
   * requested progress frames.
   */
  void progress() {
    if (whom == For.CLIENT_WITH_PROGRESS || whom == For.NODE) {
      progressDue = true;
      start();
    }
  }

  Outbound outbound() {
    return outbound;
  }

  void end(BrokerException reason) {
    if (cancel()) {
      outbound.end(reason);
    }
  }

  /**
   * Cancels the subscription without notifying the client; returns false if it had already ended.
   * Thread-safe.
   */
  public boolean cancel() {
    if (!closed.compareAndSet(false, true)) {
      return false;
    }
    subject.remove(this, outbound.executor());
    return true;
  }

  boolean receivesBroadcasts() {
    return whom == For.CLIENT || whom == For.CLIENT_WITH_PROGRESS;
  }

  boolean wantsProgress() {
    return whom == For.CLIENT_WITH_PROGRESS;
  }

  /**
   * Returns whether the receiver is a peer node that forwards the messages to its own subscribers.
   */
  boolean isPeerSubscription() {
    return whom == For.NODE;
  }

  /** Returns how many IDs the subscription is behind the head. Thread-safe. */
  long lag() {
    return Math.max(0, subject.head() - (nextId - 1));
  }

  /** Returns the subscription's current state. Thread-safe. */
  SubscriptionStatus status() {
    long head = subject.head();
    long next = nextId;
    // behindSinceMillis may be out of date, because only drain updates it.
    long behindSince = next > head ? 0 : behindSinceMillis;
    return new SubscriptionStatus(
        subject.subject, outbound.client(), next, head, startedAtMillis, behindSince, stalled);
  }

  private boolean isReady() {
    if (closed.get()) {
      return false;
    }
    if (outbound.isReady()) {
      return true;
    }
    stalled = true;
    return false;
  }

  private void drainLater() {
    if (!drainScheduled) {
      drainScheduled = true;
      onExecutor(() -> {
        drainScheduled = false;
        drain();
      });
    }
  }

  private String tenant() {
    return subject.shard().tenants().nameOf(subject.subject);
  }

  private void readStore() {
    long fromId = nextId;
    int maxBytes = readBytes;
    reading = true;
    context.reads().here.execute(tenant(), permit -> readFromSource(permit, fromId, maxBytes));
  }

  /** Runs on a read thread. Reads the local store, or waits for the archive or another node. */
  private void readFromSource(FairLimiter.Permit here, long fromId, int maxBytes) {
    try {
      if (subject.shard().reads().isStoredLocally(subject.subject, fromId)) {
        readRun(here, fromId, maxBytes);
        return;
      }
    } catch (StoreException e) {
      BrokerException rejection = subject.rejection(e);
      handOver(here, () -> end(rejection));
      return;
    }
    here.release();
    context.reads().elsewhere.execute(tenant(), permit -> readRun(permit, fromId, maxBytes));
  }

  /** Reads one batch of messages. Runs on a read thread. */
  private void readRun(FairLimiter.Permit permit, long fromId, int maxBytes) {
    CompletableFuture<MessageRange> read;
    try {
      read =
          closed.get()
              ? CompletableFuture.completedFuture(MessageRange.EMPTY)
              : subject.read(fromId, maxBytes);
    } catch (RuntimeException e) {
      read = CompletableFuture.failedFuture(e);
    }
    var _ =
        read.whenComplete((run, failure) -> {
          BrokerException rejection = failure == null ? null : subject.rejection(failure);
          handOver(permit, rejection == null ? () -> send(run) : () -> end(rejection));
        });
  }

  /**
   * Passes a read result to the transport's executor. Runs on the thread that performed the read.
   */
  private void handOver(FairLimiter.Permit permit, Runnable result) {
    boolean accepted =
        onExecutor(() -> {
          try {
            result.run();
          } finally {
            permit.release();
          }
        });
    if (!accepted) {
      permit.release();
    }
  }

  private void send(MessageRange read) {
    reading = false;
    Run run = new Run();
    boolean cut = false;
    for (StoredMessage message : read.messages()) {
      if (!isReady() || !run.take(message)) {
        cut = true;
        break;
      }
    }
    if (cut) {
      readBytes = (int) Math.min(context.maxReadBytes(), Math.max(MIN_READ_BYTES, run.bytes));
    } else {
      run.next = Math.max(run.next, read.completeTo() + 1);
    }
    run.end();
    if (!cut && isReady()) {
      readBytes = Math.min(context.maxReadBytes(), 2 * readBytes);
    }
    drain();
  }

  private boolean onExecutor(Runnable task) {
    Executor executor = outbound.executor();
    try {
      executor.execute(task);
      return true;
    } catch (RejectedExecutionException e) {
      cancel(); // the event loop has shut down, closing the client's connection
      return false;
    }
  }

  /** Messages that are sent together. */
  private final class Run {
    private final long nowMillis = context.clock().millis();
    private long next = nextId;
    private int seen;
    private int sent;
    private long bytes;
    private boolean flushes;

    boolean isLong() {
      return seen >= RUN_MESSAGES || bytes >= RUN_BYTES;
    }

    /**
     * Sends a message, or skips it if it precedes the start time or has expired; returns false if
     * the read has failed, if there is not enough memory to send the message, or if the
     * subscription must first report that it has caught up.
     */
    boolean take(StoredMessage message) {
      if (isAfterTarget(message.id())
          && !isReplacementSeen()
          && MessageFrame.previousId(message.frame()) >= next) {
        // A limit has removed the last message before the target, so include its replacement.
        replacedId = targetId;
        findTarget(CatchUp.PAUSED);
      }
      if (catchUp == CatchUp.PAUSED || isAfterTarget(message.id())) {
        next = message.id();
        return false;
      }
      if (fromMillis != 0 && MessageFrame.publishedAtMillis(message.frame()) >= fromMillis) {
        fromMillis = 0; // log time never decreases
      }
      if (fromMillis == 0 && !message.isExpiredAt(nowMillis)) {
        if (whom == For.READER && failIfMissing(MessageFrame.previousId(message.frame()))) {
          return false;
        }
        if (!outbound.hasRoomFor(message)) {
          stalled = true;
          return false;
        }
        outbound.send(message);
        requiredId = message.id() + 1;
        sent++;
        bytes += message.frame().length;
      }
      next = message.id() + 1;
      lastSeenId = message.id();
      seen++;
      return true;
    }

    void end() {
      nextId = next;
      if (sent > 0) {
        context.observer().onDelivered(sent, bytes);
      }
      if (sent > 0 || flushes) {
        outbound.flush();
      }
    }
  }
}
