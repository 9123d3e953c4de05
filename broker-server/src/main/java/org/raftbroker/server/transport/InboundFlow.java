package org.raftbroker.server.transport;

import io.netty.buffer.ByteBuf;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.raftbroker.time.FairLimiter;

/**
 * Lets a client upload a large request only once the node has memory for it. A stream's HTTP/2
 * window is small, so waiting requests stay with their senders. The length prefix of a request
 * tells how much to reserve, and the window then opens by that amount.
 *
 * <p>Confined to the call's event loop.
 */
public final class InboundFlow implements ThrottleMemory {
  /** The initial window. Requests up to this size need neither a reservation nor a round trip. */
  static final int WINDOW_BYTES = 64 << 10;

  /** The window of connections and of trusted streams: a gigabit link with a 64 ms round trip. */
  static final int MAX_WINDOW_BYTES = 8 << 20;

  /** The size of gRPC's message prefix (compression flag and length). */
  static final int PREFIX_BYTES = 5;

  /**
   * An upload loses its reservation unless this fraction of it arrives every second, so that slow
   * senders cannot block others. It then continues at the expense of the {@link CallBudget}.
   */
  private static final int PROGRESS_FRACTION = 32;

  private final MeteredCall call;
  private final MeteredConnection connection;
  private final CallBudget budget;
  private final Queue<Upload> uploads = new ArrayDeque<>(0);

  private long receivedBytes;
  private long requestEnd;
  private int prefixBytes;
  private int length;
  private long announced;
  private long requested;
  private long demanded;
  private Runnable readNext = () -> {};
  private Runnable onOversized = () -> {};
  private int windowBytes = WINDOW_BYTES;
  private boolean isWaiting;
  private boolean isHalfClosed;
  private boolean isTrusted;
  private String publisher = "";

  // Volatile, because the health service closes calls from other threads.
  private volatile List<FairLimiter.Permit> permits = List.of();
  private volatile @Nullable Future<?> progressCheck;

  /** A large request: its index among the stream's requests, its size, and its end offset. */
  private record Upload(long index, long bytes, long end) {}

  InboundFlow(MeteredCall call, MeteredConnection connection, CallBudget budget) {
    this.call = call;
    this.connection = connection;
    this.budget = budget;
  }

  /** Exempts a peer's call, whose requests the peer has already admitted. */
  void trust() {
    isTrusted = true;
    connection.setWindow(call.stream(), MAX_WINDOW_BYTES);
  }

  /**
   * Connects the call's handler.
   *
   * @param readNext makes gRPC read one request
   * @param onOversized runs instead for a request above the size limit, for which gRPC would reset
   *     the stream without a reason
   */
  public void connect(Runnable readNext, Runnable onOversized) {
    this.readNext = readNext;
    this.onOversized = onOversized;
  }

  /** Reads this many more requests, as they are admitted. */
  public void request(int count) {
    demanded += count;
    if (isTrusted) {
      announced = demanded;
    }
    advance();
  }

  /** Sets the name under which the call counts in the {@link ThrottleBudget}. */
  public void setPublisher(String name) {
    publisher = name;
  }

  @Override
  public Runnable holdThrottled(long bytes) {
    return budget
        .throttled()
        .hold(publisher, bytes + (call.isStream() ? 0 : MeteredCall.CALL_BYTES));
  }

  @Override
  public boolean hasRoomToWait(long bytes) {
    return budget.throttled().allowsWait(publisher, bytes);
  }

  @Override
  public boolean hasRoomToReadAhead() {
    return budget.throttled().allowsReadAhead(publisher);
  }

  /** Returns whether the next request is waiting for memory. */
  public boolean isWaiting() {
    return isWaiting;
  }

  /** Releases the memory that was reserved for the latest request. Thread-safe. */
  public void releaseMemory() {
    List<FairLimiter.Permit> held = permits;
    Future<?> check = progressCheck;
    permits = List.of();
    held.forEach(FairLimiter.Permit::release);
    if (check != null) {
      check.cancel(false);
    }
  }

  /** Finds the length prefixes in a DATA frame, without consuming it. */
  void onData(ByteBuf data, boolean isLast) {
    long start = receivedBytes;
    receivedBytes += data.readableBytes();
    while (!isTrusted && requestEnd < receivedBytes) {
      // The compression flag is shifted out.
      length =
          (length << Byte.SIZE)
              | data.getUnsignedByte(data.readerIndex() + (int) (requestEnd++ - start));
      if (++prefixBytes == PREFIX_BYTES) {
        prefixBytes = 0;
        long bytes = Integer.toUnsignedLong(length);
        requestEnd += bytes;
        if (bytes > WINDOW_BYTES) {
          uploads.add(new Upload(announced, bytes, requestEnd));
        }
        announced++;
      }
    }
    isHalfClosed = isLast;
    advance();
  }

  private void advance() {
    while (!isWaiting && requested < demanded && (requested < announced || isHalfClosed)) {
      Upload next = uploads.peek();
      if (next != null && next.index == requested) {
        reserve(uploads.remove());
      } else {
        requested++;
        adaptWindow();
        readNext.run();
      }
    }
  }

  private void reserve(Upload upload) {
    releaseMemory();
    isWaiting = true;
    if (upload.bytes > budget.maxRequestBytes()) {
      onOversized.run();
      return;
    }
    FairLimiter.Permit own = budget.throttled().upload(publisher, upload.bytes);
    FairLimiter.Permit shared = budget.uploads().permit(call.client(), upload.bytes);
    permits = List.of(shared, own);
    acquire(own, () -> acquire(shared, () -> receive(upload)));
  }

  private void acquire(FairLimiter.Permit permit, Runnable next) {
    Runnable resume =
        () -> {
          if (permits.contains(permit)) { // otherwise, the call has ended
            next.run();
            advance();
          }
        };
    if (permit.acquire(() -> connection.loop().execute(resume))) {
      next.run();
    }
  }

  private void receive(Upload upload) {
    isWaiting = false;
    connection.openWindow(call.stream(), (int) upload.bytes);
    watchProgress(upload);
  }

  private void watchProgress(Upload upload) {
    long expected = receivedBytes + upload.bytes / PROGRESS_FRACTION;
    Runnable check =
        () -> {
          if (receivedBytes >= upload.end && (isHalfClosed || call.isStream())) {
            return; // the request is waiting for its handler
          }
          if (receivedBytes < expected || receivedBytes > upload.end) {
            releaseMemory();
          } else {
            watchProgress(upload);
          }
        };
    progressCheck = connection.loop().schedule(check, 1, TimeUnit.SECONDS);
  }

  /** Lets a stream send ahead of its handler. The window grows with use, up to a fair share. */
  private void adaptWindow() {
    if (call.isStream() && !isTrusted) {
      long share = Math.min(Math.min(receivedBytes, budget.readAheadBytes()), MAX_WINDOW_BYTES);
      int bytes = Math.max(WINDOW_BYTES, Integer.highestOneBit((int) share));
      if (bytes != windowBytes) {
        windowBytes = bytes;
        connection.setWindow(call.stream(), bytes);
      }
    }
  }
}
