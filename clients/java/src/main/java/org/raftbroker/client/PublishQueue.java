package org.raftbroker.client;

import static java.util.stream.Collectors.toSet;

import io.grpc.Status.Code;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.Set;
import java.util.function.ToIntFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.PublishStreamRequest;

/**
 * Decides which messages a {@link PublishStream} sends next. Messages are sent in call order,
 * except that a temporary rejection pauses its subject, while the other subjects continue, and that
 * the subjects of a broken call go last. Not thread-safe.
 */
final class PublishQueue {
  private static final int MAX_FRAME_MESSAGES = 256;
  private static final int MAX_FRAME_BYTES = 512 * 1024;

  /** A message above this size fails once it has broken {@link #MAX_BROKEN_STREAMS} calls. */
  private static final int SUSPECT_BYTES = 64 * 1024;

  private static final int MAX_BROKEN_STREAMS = 4;
  private static final Comparator<PendingPublish> CALL_ORDER =
      Comparator.comparingLong(message -> message.callOrder);

  private final Queue<PendingPublish> waiting =
      new PriorityQueue<>(Comparator.comparingLong(message -> message.turn));
  // Rejected messages that are due. They are sent first, even if their subject is still paused.
  private final Queue<PendingPublish> retries = new ArrayDeque<>();
  private final Map<String, Pause> pauses = new LinkedHashMap<>();
  // When to retry each exceeded quota. A quota's subjects share this time.
  private final Map<String, Long> quotas = new HashMap<>();
  // The subjects that have had a retry rejected, and no message stored since.
  private final Set<String> failing = new HashSet<>();
  private final SlowStart slowStart = new SlowStart();
  private int frameLimit = MAX_FRAME_MESSAGES;
  private long turns;
  private long lastStoredOrder = -1;

  // The state of the current call.
  private final Map<Long, PendingPublish> inFlight = new LinkedHashMap<>();
  private final Set<String> resumed = new HashSet<>();
  private long sequence;
  private boolean hasStored;

  /** A paused subject. {@code quota} describes the exceeded quota, if any. */
  private record Pause(
      BrokerClientException why,
      long untilNanos,
      @Nullable String quota,
      Queue<PendingPublish> held) {
    /** A quota serves its oldest messages first, which would otherwise time out. */
    long rank() {
      return quota == null || held.isEmpty() ? Long.MAX_VALUE : held.element().callOrder;
    }
  }

  void add(PendingPublish message) {
    message.turn = turns++;
    place(message);
  }

  private void place(PendingPublish message) {
    Pause pause = pauses.get(message.subject());
    (pause == null ? waiting : pause.held).add(message);
  }

  boolean hasFrame() {
    return next() != null;
  }

  /** Returns the next frame, whose messages are then in flight, or null if nothing can be sent. */
  @Nullable PublishStreamRequest takeFrame(ToIntFunction<PendingPublish> maxWaitMillis) {
    PublishStreamRequest.Builder frame =
        PublishStreamRequest.newBuilder().setMaxWaitMillis(Integer.MAX_VALUE);
    long bytes = 0;
    for (PendingPublish message = next(); message != null; message = next()) {
      bytes += message.bytes();
      if (!fits(frame.getMessagesCount() + 1, bytes)
          || (retries.isEmpty() && !slowStart.allows(message, 0))) {
        break;
      }
      slowStart.onSent(message);
      message.doubts++;
      inFlight.put(++sequence, (retries.isEmpty() ? waiting : retries).remove());
      frame.addMessages(message.request);
      frame.setMaxWaitMillis(Math.min(frame.getMaxWaitMillis(), maxWaitMillis.applyAsInt(message)));
      if (resumed.remove(message.subject())) {
        frame.addResumedSubjects(message.subject());
      }
    }
    if (frame.getMessagesCount() == 0) {
      return null;
    }
    // Also list subjects without messages, so that the node can forget them.
    for (var rest = resumed.iterator();
        rest.hasNext() && frame.getResumedSubjectsCount() < frameLimit;
        rest.remove()) {
      frame.addResumedSubjects(rest.next());
    }
    return frame.build();
  }

  private boolean fits(int messages, long bytes) {
    return messages == 1 || (messages <= frameLimit && bytes <= MAX_FRAME_BYTES);
  }

  private @Nullable PendingPublish next() {
    while (true) {
      Queue<PendingPublish> source = retries.isEmpty() ? waiting : retries;
      PendingPublish head = source.peek();
      if (head != null && head.id.isDone()) {
        source.remove();
      } else if (head != null && retries.isEmpty() && pauses.containsKey(head.subject())) {
        place(source.remove());
      } else {
        return head;
      }
    }
  }

  /** Removes the message that a result is for. Nodes before 1.3 respond in order, with 0. */
  PendingPublish takeInFlight(long resultSequence) {
    long key = resultSequence == 0 ? inFlight.keySet().iterator().next() : resultSequence;
    PendingPublish message =
        Objects.requireNonNull(inFlight.remove(key), "result for a message that is not in flight");
    slowStart.onResult(message);
    return message;
  }

  void complete(PendingPublish stored, long id) {
    hasStored = true;
    lastStoredOrder = Math.max(lastStoredOrder, stored.callOrder);
    failing.remove(stored.subject());
    stored.id.complete(id);
  }

  /** Returns whether the current call has stored a message. */
  boolean hasStored() {
    return hasStored;
  }

  boolean isPaused(String subject) {
    return pauses.containsKey(subject);
  }

  /**
   * Fails the stalled messages of paused subjects early. A message that no later message has
   * overtaken may be waiting for the whole cluster.
   */
  void shed(long nowNanos, boolean onlyOvertaken) {
    for (Pause pause : pauses.values()) {
      for (PendingPublish message : pause.held) {
        if (message.isStalledAt(nowNanos)
            && (!onlyOvertaken || message.callOrder < lastStoredOrder)) {
          message.fail(pause.why);
        }
      }
    }
  }

  /** Restarts the timeouts of the messages that only wait for a rate limit. */
  void postpone(long nowNanos) {
    all()
        .filter(message -> !failing.contains(message.subject()))
        .forEach(message -> message.restartTimeout(nowNanos));
  }

  /** Holds a rejected message, and the later messages of its subject, until the given time. */
  void pause(PendingPublish rejected, long untilNanos) {
    BrokerClientException why = Objects.requireNonNull(rejected.lastRejection);
    String quota =
        why.reason().equals("QUOTA_EXCEEDED") && !rejected.id.isDone() ? why.getMessage() : null;
    if (quota != null) {
      quotas.putIfAbsent(quota, untilNanos);
    }
    pauses.compute(
        rejected.subject(),
        (subject, old) ->
            new Pause(
                why, untilNanos, quota, old == null ? new PriorityQueue<>(CALL_ORDER) : old.held));
    if (rejected.rejections > 1) {
      failing.add(rejected.subject());
    }
    place(rejected);
  }

  /**
   * Resumes the subjects that are due and have no messages in flight. They take turns to retry one
   * frame, because the node may reject it again.
   */
  void resume(long nowNanos) {
    slowStart.onTick(nowNanos);
    quotas.values().removeIf(untilNanos -> nowNanos - untilNanos >= 0);
    PendingPublish first = waiting.peek();
    boolean isTestingSuspect = slowStart.isExceeded() || (first != null && first.turn < 0);
    if (pauses.isEmpty() || !retries.isEmpty() || isTestingSuspect) {
      return;
    }
    Set<String> busy = subjectsInFlight();
    long bytes = 0;
    for (String subject : due(nowNanos)) {
      Pause pause = Objects.requireNonNull(pauses.get(subject));
      if (busy.contains(subject)) {
        continue;
      }
      resumed.add(subject);
      while (!pause.held.isEmpty() && pause.held.element().rejections > 0) {
        PendingPublish next = pause.held.element();
        if (!slowStart.allows(next, bytes) || !fits(retries.size() + 1, bytes + next.bytes())) {
          return;
        }
        bytes += next.bytes();
        retries.add(pause.held.remove());
        pauses.remove(subject);
        pauses.put(subject, pause); // it has had its turn
      }
      pauses.remove(subject);
      waiting.addAll(pause.held);
    }
  }

  private List<String> due(long nowNanos) {
    return pauses.entrySet().stream()
        .filter(entry -> isOver(entry.getValue(), nowNanos))
        .sorted(Comparator.comparingLong(entry -> entry.getValue().rank()))
        .map(Map.Entry::getKey)
        .toList();
  }

  private boolean isOver(Pause pause, long nowNanos) {
    return pause.quota == null
        ? nowNanos - pause.untilNanos >= 0
        : !quotas.containsKey(pause.quota);
  }

  /**
   * Handles an error that ended the call because of one frame. Fails the responsible message if it
   * is known, and otherwise makes the frames smaller. Returns false if no frame caused the error.
   */
  boolean rejectFrame(BrokerClientException why) {
    if (inFlight.isEmpty()
        || (why.code() != Code.INVALID_ARGUMENT && !why.reason().equals("BODY_TOO_LARGE"))) {
      return false;
    }
    // The node has responded to the earlier frames.
    markInFlightAsNotStored();
    PendingPublish suspect = inFlight.values().iterator().next();
    frameLimit = Math.min(frameLimit, inFlight.size()) / 2;
    if (frameLimit == 0 || suspect.bytes() > MAX_FRAME_BYTES) {
      suspect.fail(why);
      frameLimit = MAX_FRAME_MESSAGES;
    }
    return true;
  }

  /**
   * Handles a broken call. The next call starts slowly, and with other messages, unless one message
   * may be too large for a proxy. Returns whether that message was blamed.
   */
  boolean onBroken(BrokerClientException why, boolean wasAccepted) {
    slowStart.restart();
    if (!wasAccepted && why.isRejection()) {
      markInFlightAsNotStored();
    }
    PendingPublish suspect = wasAccepted && why.isTransportFailure() ? suspect() : null;
    boolean isBlamed = suspect != null && !hasStored && slowStart.hasSentOnly(suspect);
    if (suspect != null && isBlamed && ++suspect.brokenStreams >= MAX_BROKEN_STREAMS) {
      suspect.fail(BrokerClientException.undeliverable(suspect.bytes(), why));
    }
    Set<String> interrupted = subjectsInFlight();
    List<PendingPublish> moved =
        all()
            .filter(message -> interrupted.contains(message.subject()))
            .sorted(CALL_ORDER)
            .toList();
    List<PendingPublish> unsent = List.copyOf(waiting);
    waiting.clear();
    for (PendingPublish message : moved) {
      boolean goesFirst =
          suspect != null
              && message.subject().equals(suspect.subject())
              && message.callOrder <= suspect.callOrder;
      message.turn = (goesFirst ? Long.MIN_VALUE : 0) + turns++;
    }
    waiting.addAll(unsent);
    return isBlamed;
  }

  private @Nullable PendingPublish suspect() {
    return inFlight.values().stream()
        .filter(
            message ->
                message.bytes() > SUSPECT_BYTES && message.rejections == 0 && !message.id.isDone())
        .findFirst()
        .orElse(null);
  }

  private void markInFlightAsNotStored() {
    inFlight.values().forEach(message -> message.doubts--);
  }

  private Set<String> subjectsInFlight() {
    return inFlight.values().stream().map(PendingPublish::subject).collect(toSet());
  }

  /** Prepares to resend the in-flight messages on a new call. */
  void rewind() {
    inFlight.values().forEach(this::place);
    retries.forEach(this::place);
    slowStart.onStreamEnded();
    hasStored = false;
    inFlight.clear();
    retries.clear();
    resumed.clear();
    sequence = 0;
  }

  /** Forgets the unsent messages that have failed or were cancelled, and their subjects. */
  void prune() {
    unsentQueues().forEach(queue -> queue.removeIf(message -> message.id.isDone()));
    if (!failing.isEmpty()) {
      failing.retainAll(all().map(PendingPublish::subject).collect(toSet()));
    }
  }

  boolean hasInFlight() {
    return !inFlight.isEmpty();
  }

  boolean isEmpty() {
    return inFlight.isEmpty() && pauses.isEmpty() && !hasFrame();
  }

  Stream<PendingPublish> all() {
    return Stream.concat(inFlight.values().stream(), unsent());
  }

  Stream<PendingPublish> unsent() {
    return unsentQueues().flatMap(Queue::stream);
  }

  private Stream<Queue<PendingPublish>> unsentQueues() {
    return Stream.concat(Stream.of(retries, waiting), pauses.values().stream().map(Pause::held));
  }
}
