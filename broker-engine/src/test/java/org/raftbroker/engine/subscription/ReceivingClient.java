package org.raftbroker.engine.subscription;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;

/** A client whose transport is ready for as many messages as the test has allowed. */
public final class ReceivingClient implements Outbound {
  static final Duration TIMEOUT = Duration.ofSeconds(60);
  private static final Duration POLL = Duration.ofMillis(1);
  static final long ALL = Long.MAX_VALUE / 2;

  private final EventLoop loop;
  private @Nullable Subscription subscription;

  // Confined to the loop.
  private long allowed;
  private long idWithoutRoom;
  private long[] ids = new long[64];
  private int received;
  private int unflushed;
  private boolean over;
  private @Nullable StoredMessage hasRoom;
  private @Nullable BrokerException ended;
  private @Nullable Runnable atFirstFlush;
  private final List<byte[]> broadcasts = new ArrayList<>();
  private final List<Progressed> progress = new ArrayList<>();
  private final List<Progressed> caughtUp = new ArrayList<>();

  // Used only to wait for progress.
  private volatile int receivedSoFar;
  private volatile long lastId;
  private volatile boolean isComplete;

  /**
   * A progress frame.
   *
   * @param afterMessages number of messages received before it
   * @param lastId ID of the last message before it; 0 if there was none
   */
  public record Progressed(long headId, int afterMessages, long lastId) {}

  ReceivingClient(EventLoop loop, long allowed) {
    this.loop = loop;
    this.allowed = allowed;
  }

  public static void awaitUntil(Callable<Boolean> condition) {
    await().atMost(TIMEOUT).pollDelay(Duration.ZERO).pollInterval(POLL).until(condition);
  }

  /** Returns a client that accepts all messages immediately. */
  public static ReceivingClient fast(EventLoop loop) {
    return new ReceivingClient(loop, ALL);
  }

  /** Makes the node run out of memory at a message, until {@link #allow}. */
  ReceivingClient withoutRoomFor(long id) {
    idWithoutRoom = id;
    return this;
  }

  /** Runs an action on the loop, in the middle of the first batch of messages. */
  ReceivingClient atFirstFlush(Runnable action) {
    atFirstFlush = action;
    return this;
  }

  public ReceivingClient subscribe(Delivery delivery, Subject subject, Start start) {
    return subscribe(delivery, subject, start, false);
  }

  public ReceivingClient subscribe(
      Delivery delivery, Subject subject, Start start, boolean progress) {
    subscription = delivery.subscribe(subject, start, progress, this).join();
    return this;
  }

  ReceivingClient read(Delivery delivery, Subject subject, Start start) {
    return read(delivery, subject, start, true);
  }

  ReceivingClient read(Delivery delivery, Subject subject, Start start, boolean skipsRemoved) {
    subscription = delivery.read(subject, start, skipsRemoved, this).join();
    return this;
  }

  void awaitComplete() {
    awaitUntil(() -> isComplete);
  }

  /** Returns the progress frames which say that the stream has caught up. */
  List<Progressed> caughtUp() {
    return loop.call(() -> List.copyOf(caughtUp));
  }

  /** Allows {@code count} more messages, and reports that the transport is ready, like gRPC. */
  void allow(long count) {
    loop.call(() -> {
      allowOnLoop(count);
      return null;
    });
  }

  void allowOnLoop(long count) {
    boolean wasReady = isReady();
    allowed += count;
    if (!wasReady && isReady()) {
      requireNonNull(subscription).onReady();
    }
  }

  public void cancel() {
    loop.call(() -> {
      requireNonNull(subscription).cancel();
      over = true;
      return null;
    });
  }

  public void awaitReceived(int count) {
    awaitUntil(() -> receivedSoFar >= count);
  }

  int receivedSoFar() {
    return receivedSoFar;
  }

  /** Returns the last received ID; 0 if there is none. */
  long lastId() {
    return lastId;
  }

  /** Returns the IDs in the order of their arrival. Everything sent must have been flushed. */
  public long[] ids() {
    return loop.call(() -> {
      assertThat(unflushed).as("sent and not flushed").isZero();
      return Arrays.copyOf(ids, received);
    });
  }

  /** Returns the number of sent frames of any kind. Call it on the loop. */
  int framesOnLoop() {
    loop.checkThread();
    return received + progress.size() + broadcasts.size();
  }

  public List<Progressed> progress() {
    return loop.call(() -> List.copyOf(progress));
  }

  List<byte[]> broadcasts() {
    return loop.call(() -> List.copyOf(broadcasts));
  }

  BrokerException awaitEnd() {
    awaitUntil(() -> loop.call(() -> ended) != null);
    return requireNonNull(loop.call(() -> ended));
  }

  @Override
  public Executor executor() {
    return loop;
  }

  @Override
  public String client() {
    return "a test";
  }

  @Override
  public boolean isReady() {
    loop.checkThread();
    return allowed > 0;
  }

  @Override
  public boolean hasRoomFor(StoredMessage message) {
    assertThat(hasRoom).as("message that has room and was not sent").isNull();
    if (message.id() == idWithoutRoom) {
      idWithoutRoom = 0;
      allowed = 0;
      return false;
    }
    hasRoom = message;
    return true;
  }

  @Override
  public void send(StoredMessage message) {
    checkOpen();
    assertThat(message).isSameAs(hasRoom);
    hasRoom = null;
    if (received == ids.length) {
      ids = Arrays.copyOf(ids, 2 * received);
    }
    ids[received++] = message.id();
    unflushed++;
    allowed--;
  }

  @Override
  public boolean sendBroadcast(byte[] frame) {
    checkOpen();
    broadcasts.add(frame);
    unflushed++;
    allowed--;
    return true;
  }

  @Override
  public void sendProgress(long headId, boolean isCaughtUp) {
    checkOpen();
    progress.add(new Progressed(headId, received, received == 0 ? 0 : ids[received - 1]));
    if (isCaughtUp) {
      caughtUp.add(progress.getLast());
    }
    unflushed++;
  }

  @Override
  public void complete() {
    checkOpen();
    over = true;
    isComplete = true;
  }

  @Override
  public void flush() {
    loop.checkThread();
    unflushed = 0;
    receivedSoFar = received;
    lastId = received == 0 ? 0 : ids[received - 1];
    Runnable action = atFirstFlush;
    if (action != null) {
      atFirstFlush = null;
      action.run();
    }
  }

  @Override
  public void end(BrokerException reason) {
    checkOpen();
    ended = reason;
    over = true;
  }

  private void checkOpen() {
    loop.checkThread();
    if (over) {
      throw new IllegalStateException("sent after the end");
    }
  }
}
