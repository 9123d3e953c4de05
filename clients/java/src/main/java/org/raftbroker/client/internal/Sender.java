package org.raftbroker.client.internal;

import io.grpc.Status.Code;
import java.util.ArrayDeque;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Queue;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishResult;
import org.raftbroker.proto.PublishStreamRequest;
import org.raftbroker.proto.PublishStreamResponse;

/**
 * The publisher's state machine, which {@code docs/design/publisher.md} specifies. It has no I/O
 * and no clock: the caller reports an event, calls {@link #advance}, and sends the result of {@link
 * #nextFrame} while the stream is writable. Times are in milliseconds on a monotonic clock. Not
 * thread-safe.
 */
public final class Sender {
  /** How often {@link #advance} must be called while messages are unfinished. */
  public static final long TICK = 25;

  private static final int FRAME_BYTES = 512 << 10;
  private static final int FRAME_MESSAGES = 256;
  private static final long SLOW_START_BYTES = 16 << 10;
  private static final long UNLIMITED_BYTES = 1L << 40;
  private static final long WIDEN_INTERVAL = 250;
  private static final int SUSPECT_BYTES = 64 << 10;
  private static final int MAX_BROKEN_STREAMS = 4;
  private static final long MIN_RETRY_DELAY = 100;
  private static final long MAX_BACKOFF = 1_000;
  private static final long MOVE_INTERVAL = 1_000;
  private static final long DRAIN_TIMEOUT = 500;
  private static final long MIN_SILENCE = 1_500;
  private static final long SLOW_BYTES_PER_SECOND = 256 << 10;
  private static final long NEVER = Long.MAX_VALUE;

  /** The nodes and the current stream. No method may call the sender. */
  public interface Link {
    /** Opens a stream to the preferred node, and ignores the events of earlier streams. */
    void open();

    void close();

    /** Reports a failure. After an outage or a rejected credential, the next node is preferred. */
    void report(Failure failure);

    /** Prefers the leader and returns true if that is another node that is connected. */
    boolean follow(String leader);

    /** Prefers another node that is connected, or else the current stream's node. */
    void failOver();

    Failure decode(com.google.rpc.Status rejection);

    int nodeCount();

    /** Returns whether any node has ever responded, which shows that the addresses are right. */
    boolean hasResponded();

    long attemptTimeout();

    /** Returns a random number other than 0. */
    long newPublisherId();
  }

  private enum State {
    CLOSED,
    CONNECTING,
    OPEN,
    DRAINING
  }

  private enum PauseState {
    WAITING,
    DUE,
    PROBING
  }

  private static final class Stream {
    final Map<Long, Message> inFlight = new LinkedHashMap<>();
    State state = State.CLOSED;
    boolean isAccepted;
    boolean hasResponse;
    boolean hasOutage;
    long openedAt;
    long heardAt;
    long widenedAt;
    long drainUntil;
    long sequence;
    long sentBytes;
    long inFlightBytes;
    long largestFrameBytes;
  }

  private static final class Pause {
    final Failure failure;
    PauseState state = PauseState.WAITING;

    Pause(Failure failure) {
      this.failure = failure;
    }
  }

  private final Link link;
  private final long timeout;

  // The unfinished messages, and those to consider for the next frame, both in call order.
  private final Set<Message> pending = new LinkedHashSet<>();
  private final Queue<Message> unsent = new ArrayDeque<>();
  private boolean mustRequeue;
  private final Map<String, Pause> pauses = new HashMap<>();

  private Stream stream = new Stream();
  private long publisherId;
  private int epoch;
  private long limitBytes = UNLIMITED_BYTES;
  private int frameMessages = FRAME_MESSAGES;
  private long expireAt = NEVER;
  private long retryAt = NEVER;
  private long openAt = Long.MIN_VALUE;
  private long moveAt = Long.MIN_VALUE;

  // The streams that have failed in a row.
  private @Nullable Failure lastFailure;
  private int outages;
  private int silences;
  private int denials;

  public Sender(Link link, long timeout) {
    this.link = link;
    this.timeout = timeout;
  }

  public boolean isIdle() {
    return pending.isEmpty();
  }

  public void add(Message message) {
    pending.add(message);
    unsent.add(message);
    expireAt = Math.min(expireAt, message.deadline());
  }

  /** Gives up on a message, unless it is finished. It is not sent afterwards. */
  public void fail(Message message, Failure failure) {
    if (finish(message)) {
      message.onFailed(failure, message.isInDoubt || message.isInFlight);
    }
  }

  private boolean finish(Message message) {
    message.isFinished = true;
    message.request = PublishRequest.getDefaultInstance(); // a queue may still refer to it

    return pending.remove(message);
  }

  /** Fails the messages that are not in flight. */
  public void failUnsent(Failure failure) {
    pending.stream()
        .filter(message -> !message.isInFlight)
        .toList()
        .forEach(message -> fail(message, failure));
  }

  /** Closes the stream and fails all messages. */
  public void failAll(Failure failure) {
    close();
    failUnsent(failure);
    outages = 0;
    denials = 0;
    openAt = Long.MIN_VALUE;
  }

  /** Does what is due. */
  public void advance(long now) {
    if (now >= expireAt) {
      expire(now);
    }
    boolean isOwed = stream.state == State.CONNECTING || !stream.inFlight.isEmpty();
    if (isOwed && now >= stream.heardAt + allowedSilence()) {
      onBroken(now, Failure.local(Code.DEADLINE_EXCEEDED, "request timed out"));
    }
    if (!stream.inFlight.isEmpty() && now >= stream.widenedAt + WIDEN_INTERVAL) {
      widen(now, limitBytes);
    }
    if (stream.hasOutage && now >= retryAt && mayMove(now)) {
      link.failOver();
      drain(now);
    }
    if (stream.state == State.DRAINING && (stream.inFlight.isEmpty() || now >= stream.drainUntil)) {
      close();
    }
    if (!stream.hasOutage && now >= retryAt) {
      resume(now);
    }
    if (stream.state == State.CLOSED && now >= openAt && peek() != null) {
      publisherId = publisherId == 0 ? link.newPublisherId() : publisherId;
      stream.state = State.CONNECTING;
      stream.openedAt = now;
      stream.heardAt = now;
      link.open();
    }
  }

  private void expire(long now) {
    expireAt = NEVER;
    for (Message message : List.copyOf(pending)) {
      if (now >= message.deadline()) {
        fail(message, timeoutOf(message));
      } else {
        expireAt = Math.min(expireAt, message.deadline());
      }
    }
    mustRequeue = true;
  }

  /** Prefers a node's explanation to a missing response. */
  private Failure timeoutOf(Message message) {
    Pause pause = pauses.get(message.subject);
    Failure known = pause == null ? lastFailure : pause.failure;
    return known != null && known.isTemporary()
        ? known
        : Failure.local(Code.DEADLINE_EXCEEDED, "publish to " + message.subject + " timed out");
  }

  /** A slow link looks like a silent node, so the limit doubles each time that it expires. */
  private long allowedSilence() {
    long base =
        Math.min(link.attemptTimeout(), Math.max(MIN_SILENCE, timeout / link.nodeCount()))
            + transferTime();
    return Math.min(base << Math.min(silences, 10), Math.max(base, timeout));
  }

  private long transferTime() {
    return stream.largestFrameBytes * 1_000 / SLOW_BYTES_PER_SECOND;
  }

  private void widen(long now, long bytes) {
    limitBytes = Math.min(limitBytes + bytes, UNLIMITED_BYTES);
    stream.widenedAt = now;
  }

  private boolean mayMove(long now) {
    return stream.state == State.OPEN && now >= moveAt;
  }

  private void drain(long now) {
    stream.state = State.DRAINING;
    stream.drainUntil = now + DRAIN_TIMEOUT + transferTime();
    moveAt = now + MOVE_INTERVAL;
  }

  /** Lets each paused subject retry one message, once its earlier messages have results. */
  private void resume(long now) {
    Set<String> busy = subjectsOf(stream.inFlight.values());
    retryAt = NEVER;
    pauses.forEach((subject, pause) -> {
      if (pause.state == PauseState.WAITING && busy.contains(subject)) {
        retryAt = now + MIN_RETRY_DELAY;
      } else if (pause.state == PauseState.WAITING) {
        pause.state = PauseState.DUE;
      }
    });
    mustRequeue = true;
  }

  private static Set<String> subjectsOf(Collection<Message> messages) {
    return messages.stream().map(message -> message.subject).collect(Collectors.toSet());
  }

  /** Returns the next message that may be sent. Skipped messages return when they are requeued. */
  private @Nullable Message peek() {
    if (mustRequeue) {
      mustRequeue = false;
      unsent.clear();
      pending.stream().filter(message -> !message.isInFlight).forEach(unsent::add);
    }
    for (Message next = unsent.peek(); next != null; next = unsent.peek()) {
      Pause pause = pauses.get(next.subject);
      if (!next.isFinished && (pause == null || pause.state == PauseState.DUE)) {
        return next;
      }
      unsent.remove();
    }
    return null;
  }

  /** Reports that the stream can be written. */
  public void onConnected() {
    stream.state = stream.state == State.CONNECTING ? State.OPEN : stream.state;
  }

  /** Reports the response headers with which a node accepts the stream. */
  public void onAccepted() {
    stream.isAccepted = true;
  }

  /** Returns the next frame, whose messages are then in flight, or null if nothing can be sent. */
  public @Nullable PublishStreamRequest nextFrame(long now) {
    if (stream.state != State.OPEN || !fits(peek(), 0, 0)) {
      return null;
    }
    if (stream.inFlight.isEmpty()) {
      stream.heardAt = now;
      stream.widenedAt = now;
      stream.largestFrameBytes = 0;
    }
    PublishStreamRequest.Builder frame = PublishStreamRequest.newBuilder();
    if (stream.sequence == 0) {
      frame.getPublisherBuilder().setId(publisherId).setEpoch(epoch);
    }
    long bytes = 0;
    long maxWait = Integer.MAX_VALUE;
    while (fits(peek(), frame.getMessagesCount(), bytes)) {
      Message message = unsent.remove();
      Pause pause = pauses.get(message.subject);
      if (pause != null) {
        pause.state = PauseState.PROBING;
        frame.addResumedSubjects(message.subject);
      }
      frame.addMessages(message.request);
      bytes += message.bytes;
      // A call keeps a tenth of its time for the response.
      maxWait =
          message.isStreamed ? maxWait : Math.min(maxWait, (message.deadline() - now) * 9 / 10);
      message.isInFlight = true;
      stream.inFlight.put(++stream.sequence, message);
      stream.inFlightBytes += message.bytes;
    }
    stream.sentBytes += bytes;
    stream.largestFrameBytes = Math.max(stream.largestFrameBytes, bytes);
    return frame.setMaxWaitMillis((int) Math.max(1, maxWait)).build();
  }

  private boolean fits(@Nullable Message next, int messages, long bytes) {
    return next != null
        && (stream.inFlight.isEmpty() || stream.inFlightBytes + next.bytes <= limitBytes)
        && (messages == 0 || (messages < frameMessages && bytes + next.bytes <= FRAME_BYTES));
  }

  public void onResponse(long now, PublishStreamResponse response) {
    stream.isAccepted = true;
    stream.hasResponse = true;
    stream.heardAt = now;
    lastFailure = null;
    silences = 0;
    denials = 0;
    if (response.getThrottled()) {
      postpone(now);
    }
    Failure reported = null;
    boolean mustClose = false;
    for (PublishResult result : response.getResultsList()) {
      Message message = takeInFlight(result.getSequence());
      widen(now, message.bytes);
      if (result.hasError()) {
        Failure failure = link.decode(result.getError());
        mustClose |= onRejected(now, message, failure);
        reported = reported != null && reported.isOutage() ? reported : failure;
      } else {
        outages = 0;
        endProbe(message);
        if (hasDelayedOthers(now, message)) {
          postpone(now);
        }
        if (finish(message)) {
          message.onStored(result.getId());
        }
      }
    }
    if (reported != null) {
      link.report(reported);
    }
    if (mustClose) {
      close();
    } else if (!response.getLeader().isEmpty()
        && mayMove(now)
        && link.follow(response.getLeader())) {
      drain(now);
    }
  }

  /** A full window may take longer than the timeout to pass a slow link. */
  private boolean hasDelayedOthers(long now, Message stored) {
    return stored.isStreamed
        && now - stored.start >= timeout / 10
        && pending.stream()
            .filter(each -> !pauses.containsKey(each.subject))
            .limit(1)
            .anyMatch(stored::equals);
  }

  /** Restarts the timeouts of the streamed messages that wait only for their turn. */
  private void postpone(long now) {
    for (Message message : pending) {
      Pause pause = pauses.get(message.subject);
      if (message.isStreamed && (pause == null || pause.failure.reason().equals("RATE_LIMITED"))) {
        message.start = now;
      }
    }
  }

  /** Nodes before 1.3 respond in order, without a sequence. */
  private Message takeInFlight(long sequence) {
    long key = sequence == 0 ? stream.sequence - stream.inFlight.size() + 1 : sequence;
    Message message =
        Objects.requireNonNull(stream.inFlight.remove(key), "a result has no message in flight");
    message.isInFlight = false;
    stream.inFlightBytes -= message.bytes;
    return message;
  }

  private void endProbe(Message message) {
    Pause pause = pauses.get(message.subject);
    if (pause != null && pause.state == PauseState.PROBING) {
      pauses.remove(message.subject);
      mustRequeue = true;
    }
  }

  /** Returns whether the stream must be closed after this response. */
  private boolean onRejected(long now, Message message, Failure failure) {
    if (failure.reason().equals("PUBLISHER_FENCED")) {
      publisherId = 0; // a copy of this process has the same ID
      return true;
    }
    message.isInDoubt |= failure.isOutage();
    stream.hasOutage |= failure.isOutage();
    // A longer delay could outlast a later message, which would fail without an attempt.
    long dueAt = now + Math.max(Math.min(failure.retryMillis(), timeout / 2), MIN_RETRY_DELAY);
    if (failure.isTemporary()) {
      pauses.put(message.subject, new Pause(failure)); // the node has fenced the subject
      retryAt = Math.min(retryAt, dueAt);
    } else {
      endProbe(message);
    }
    // A message that may not wait still tries each node once.
    boolean mayWait = message.mayWaitUntil(dueAt);
    boolean skipsNode = !mayWait && failure.isOutage() && ++message.outages < link.nodeCount();
    if (!failure.isTemporary() || !(mayWait || skipsNode)) {
      fail(message, failure);
    }
    return skipsNode;
  }

  /** Reports that the stream has ended, or could not be opened. */
  public void onBroken(long now, Failure failure) {
    Stream ended = stream;
    List<Message> inFlight = List.copyOf(ended.inFlight.values());
    boolean isFrameRejected =
        !inFlight.isEmpty()
            && (failure.code() == Code.INVALID_ARGUMENT
                || failure.reason().equals("BODY_TOO_LARGE"));
    if (isFrameRejected || !(ended.isAccepted || failure.isOutage())) {
      inFlight.forEach(message -> message.isInFlight = false); // certainly not stored
    }
    close();
    if (isFrameRejected) {
      halveFrames(inFlight, failure);
    } else if (!pending.isEmpty() || failure.code() == Code.DEADLINE_EXCEEDED) {
      link.report(failure);
      lastFailure = failure;
      limitBytes = SLOW_START_BYTES;
      blameLargeMessage(ended, failure);
      backOff(now, ended, failure);
    }
  }

  /**
   * A node rejects a frame after the results of the earlier frames, so it is the first in flight.
   */
  private void halveFrames(List<Message> inFlight, Failure failure) {
    frameMessages = Math.min(frameMessages, inFlight.size()) / 2;
    if (frameMessages == 0 || inFlight.get(0).bytes > FRAME_BYTES) {
      frameMessages = FRAME_MESSAGES;
      fail(inFlight.get(0), failure);
    }
  }

  /** Fails a message that a proxy never passes, which would otherwise block all later messages. */
  private void blameLargeMessage(Stream ended, Failure failure) {
    if (!ended.isAccepted
        || !failure.isOutage()
        || !failure.reason().isEmpty()
        || failure.code() == Code.DEADLINE_EXCEEDED) {
      return;
    }
    for (Message message : ended.inFlight.values()) {
      if (message.bytes > SUSPECT_BYTES
          && ended.sentBytes <= message.bytes + SLOW_START_BYTES
          && ++message.brokenStreams >= MAX_BROKEN_STREAMS) {
        fail(
            message,
            Failure.local(
                Code.RESOURCE_EXHAUSTED,
                "every stream broke while sending this message of %d bytes; a proxy probably limits the request size, such as nginx with client_max_body_size"
                    .formatted(message.bytes)));
      }
    }
  }

  /**
   * Tries each node once, and then waits. A credential may have been replaced since it was read.
   */
  private void backOff(long now, Stream ended, Failure failure) {
    int nodes = link.nodeCount();
    if (failure.isOutage()) {
      silences += failure.code() == Code.DEADLINE_EXCEEDED ? 1 : 0;
      if (++outages % nodes != 0) {
        return;
      }
      if (!link.hasResponded() && !ended.isAccepted && silences == 0) {
        failAll(failure);
        return;
      }
      long backoff = Math.min(MIN_RETRY_DELAY << Math.min(outages / nodes - 1, 10), MAX_BACKOFF);
      // The random ID keeps the clients of a failed node from retrying at the same time.
      openAt = ended.openedAt + backoff - backoff * (publisherId & 63) / 128;
    } else if (failure.isTemporary()) {
      openAt = now + failure.retryMillis();
    } else {
      if (!ended.hasResponse && (failure.code() != Code.UNAUTHENTICATED || ++denials > nodes)) {
        failAll(failure);
      }
      return;
    }
    pending.stream()
        .filter(message -> !message.mayWaitUntil(Math.max(now, openAt)))
        .toList()
        .forEach(message -> fail(message, timeoutOf(message)));
  }

  /** Ends the stream. The next epoch fences whatever it may still deliver. */
  private void close() {
    Stream ended = stream;
    if (ended.state == State.CLOSED) {
      return;
    }
    stream = new Stream();
    link.close();
    boolean leavesDoubt = ended.hasOutage;
    for (Message message : ended.inFlight.values()) {
      leavesDoubt |= message.isInFlight;
      message.isInDoubt |= message.isInFlight;
      message.isInFlight = false;
    }
    epoch += leavesDoubt ? 1 : 0;
    pauses.keySet().retainAll(pauses.isEmpty() ? Set.of() : subjectsOf(pending));
    pauses.values().stream()
        .filter(pause -> ended.hasOutage || pause.state == PauseState.PROBING)
        .forEach(pause -> pause.state = PauseState.DUE);
    mustRequeue = true;
  }
}
