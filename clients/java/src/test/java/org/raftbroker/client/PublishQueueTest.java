package org.raftbroker.client;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Any;
import com.google.protobuf.ByteString;
import com.google.rpc.ErrorInfo;
import io.grpc.Status.Code;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishStreamRequest;

final class PublishQueueTest {
  private static final long MINUTE = Duration.ofMinutes(1).toNanos();

  private final PublishQueue queue = new PublishQueue();
  private long calls;

  @Test
  void pausedSubjectWaitsForItsResultsAndItsDelayWhileOthersContinue() {
    add("a");
    add("a");
    assertThat(send()).containsExactly("a1", "a2");

    reject(2, 10);
    add("a");
    add("b");

    queue.resume(10);
    assertThat(send()).containsExactly("b4");
    reject(1, 20);
    queue.resume(19);
    assertThat(queue.hasFrame()).isFalse();
    queue.resume(20);
    assertThat(send()).containsExactly("resume a", "a1", "a2", "a3");
  }

  @Test
  void resumesASubjectWithoutSendingItsCancelledMessage() {
    PendingPublish message = add("a");
    assertThat(send()).containsExactly("a1");
    reject(1, 0);

    message.id.cancel(false);
    queue.resume(0);

    assertThat(queue.takeFrame(any -> 0)).isNull();
    add("b");
    assertThat(send()).containsExactly("resume a", "b2");
  }

  @Test
  void retriesOneFrameAtATime() {
    for (int i = 0; i < 1000; i++) {
      add("a");
    }
    while (queue.takeFrame(any -> 0) != null) {}
    while (queue.hasInFlight()) {
      reject(0, 0);
    }

    queue.resume(0);

    assertThat(send()).startsWith("resume a", "a1").endsWith("a256");
    queue.resume(0);
    assertThat(queue.hasFrame()).isFalse();
  }

  @Test
  void keepsEachSubjectInOrderThroughRandomRejectionsAndBrokenCalls() {
    Random random = new Random(1);
    Set<String> fenced = new HashSet<>();
    Set<String> stored = new HashSet<>();
    Map<String, Long> last = new HashMap<>();
    List<Runnable> results = new ArrayList<>();
    long sent = 0;
    for (long now = 0; now < 2000 && (now < 100 || !queue.isEmpty()); now++) {
      for (int i = 0; now < 100 && i < 100; i++) {
        add("s" + random.nextInt(3));
      }
      queue.resume(now);
      var frame =
          Objects.requireNonNullElse(
              random.nextBoolean() ? queue.takeFrame(any -> 0) : null,
              PublishStreamRequest.getDefaultInstance());
      frame.getResumedSubjectsList().forEach(fenced::remove);
      for (PublishRequest message : frame.getMessagesList()) {
        long sequence = ++sent;
        long until = now + random.nextInt(9);
        if (fenced.contains(message.getSubject()) || random.nextInt(200) == 0) {
          fenced.add(message.getSubject());
          results.add(() -> reject(sequence, until));
          continue;
        }
        results.add(() -> queue.takeInFlight(sequence));
        if (stored.add(message.getIdempotencyKey())) {
          long call = Long.parseLong(message.getIdempotencyKey());
          assertThat(last.merge(message.getSubject(), call, Math::max)).isEqualTo(call);
        }
      }
      Collections.shuffle(results, random);
      List<Runnable> arrived = results.subList(0, Math.min(results.size(), random.nextInt(200)));
      arrived.forEach(Runnable::run);
      arrived.clear();
      if (random.nextInt(20) == 0) {
        cut();
        results.clear();
        fenced.clear();
        sent = 0;
      }
    }

    assertThat(stored.size()).isEqualTo(calls);
  }

  @Test
  void limitsFrameBytesButSendsALargerMessageAlone() {
    add("a", 200_000);
    add("a", 200_000);
    add("a", 200_000);
    add("a", 600_000);

    assertThat(send()).containsExactly("a1", "a2");
    assertThat(send()).containsExactly("a3");
    assertThat(send()).containsExactly("a4");
  }

  @Test
  void newCallResendsUnacknowledgedMessagesAndDueRetriesInOrder() {
    add("a");
    PendingPublish unacknowledged = add("b");
    send();
    reject(1, 0);
    queue.resume(0);
    add("a");

    queue.rewind();

    assertThat(queue.hasInFlight()).isFalse();
    assertThat(send()).containsExactly("a1", "b2", "a3");
    assertThat(queue.takeInFlight(2)).isSameAs(unacknowledged);
  }

  @Test
  void queuedMessageDoesNotOvertakeARejectedMessage() {
    add("a");
    send();
    add("a");

    reject(1, 10);
    assertThat(queue.hasFrame()).isFalse();

    queue.resume(10);
    assertThat(send()).containsExactly("resume a", "a1", "a2");
  }

  @Test
  void subjectsOfAQuotaResumeTogetherWithTheOldestMessageFirst() {
    add("a");
    add("b");
    add("c");
    send();
    exceedQuota(2, "acme", 10);
    exceedQuota(1, "acme", 20);
    exceedQuota(3, "other", 20);

    queue.resume(9);
    assertThat(queue.hasFrame()).isFalse();

    queue.resume(10);
    assertThat(send()).containsExactly("resume a", "resume b", "a1", "b2");
  }

  @Test
  void pausedSubjectsTakeTurnsToRetry() {
    for (String subject : List.of("a", "a", "b")) {
      add(subject, 300_000);
      send();
    }
    for (int sequence = 1; sequence <= 3; sequence++) {
      reject(sequence, 0);
    }
    queue.resume(0);
    assertThat(send()).containsExactly("resume a", "a1");
    reject(4, 0);

    queue.resume(0);

    assertThat(send()).contains("b3").doesNotContain("a1");
  }

  @Test
  void listsEachResumedSubjectOnceAndWithinTheFrameLimit() {
    for (int i = 0; i < 300; i++) {
      PendingPublish message = add("s" + i);
      send();
      reject(0, 0);
      message.id.cancel(false);
    }
    queue.prune();

    queue.resume(0);

    for (int resumed : List.of(256, 44, 0)) {
      add("other");
      assertThat(send()).hasSize(resumed + 1);
    }
  }

  @Test
  void halvesARejectedFrameUntilTheInvalidMessageFailsAlone() {
    PendingPublish invalid = add("a");
    add("b");
    add("c");
    add("d");

    for (int messages : List.of(4, 2, 1)) {
      assertThat(send()).hasSize(messages);
      assertThat(invalid.id).isNotDone();
      assertThat(queue.rejectFrame(error(Code.INVALID_ARGUMENT, "", ""))).isTrue();
      queue.rewind();
    }

    assertThat(invalid.id).isCompletedExceptionally();
    assertThat(send()).containsExactly("b2", "c3", "d4");
  }

  @Test
  void failsAnOversizedMessageWithoutResendingIt() {
    PendingPublish large = add("a", 600_000);
    PendingPublish small = add("a");
    send();
    send();

    assertThat(queue.rejectFrame(error(Code.RESOURCE_EXHAUSTED, "BODY_TOO_LARGE", ""))).isTrue();

    assertThat(large.id).isCompletedExceptionally();
    assertThat(small.id).isNotDone();
  }

  @Test
  void blamesNoMessageBeforeItIsSentOrForAnOutage() {
    PendingPublish message = add("a");
    assertThat(queue.rejectFrame(error(Code.INVALID_ARGUMENT, "", ""))).isFalse();

    send();
    assertThat(queue.rejectFrame(error(Code.UNAVAILABLE, "NO_QUORUM", ""))).isFalse();

    assertThat(message.id).isNotDone();
  }

  @Test
  void isEmptyOnlyAfterTheLastResult() {
    add("a");
    assertThat(queue.isEmpty()).as("queued").isFalse();
    send();
    assertThat(queue.isEmpty()).as("in flight").isFalse();
    reject(1, 0);
    assertThat(queue.isEmpty()).as("paused").isFalse();

    queue.resume(0);
    send();
    queue.takeInFlight(2);

    assertThat(queue.isEmpty()).isTrue();
  }

  @Test
  void tracksMessagesInEveryStateAndPrunesOnlyCancelledOnes() {
    PendingPublish due = add("a");
    PendingPublish paused = add("b");
    PendingPublish inFlight = add("c");
    send();
    reject(1, 0);
    reject(2, 10);
    queue.resume(0);
    PendingPublish queued = add("d");
    add("b").id.cancel(false);
    add("d").id.cancel(false);

    queue.prune();

    assertThat(queue.unsent()).containsExactlyInAnyOrder(due, paused, queued);
    assertThat(queue.all()).containsExactlyInAnyOrder(due, paused, queued, inFlight);
  }

  @Test
  void startsSlowlyAfterABrokenCallAndWidensWithResultsAndTime() {
    for (int i = 0; i < 20; i++) {
      add("a", 10_000);
    }
    send();

    cut();

    assertThat(send()).containsExactly("a1");
    assertThat(queue.takeFrame(any -> 0)).isNull();
    queue.takeInFlight(1);
    assertThat(send()).containsExactly("a2", "a3");
    queue.resume(0);
    queue.resume(Duration.ofMillis(249).toNanos());
    assertThat(queue.takeFrame(any -> 0)).isNull();
    queue.resume(Duration.ofMillis(250).toNanos());
    assertThat(send()).containsExactly("a4", "a5", "a6");
  }

  @Test
  void retriesStartSlowlyTooButLeaveRoomForOtherSubjects() {
    add("a", 10_000);
    add("a", 10_000);
    send();
    reject(1, 0);
    reject(2, 0);
    add("b", 10_000);

    cut();
    queue.resume(0);

    assertThat(send()).containsExactly("resume a", "a1", "b3");
  }

  /** Regression test: behind nginx, every call broke before a throttled message was stored. */
  @Test
  void waitsLongerForResultsIfSendingMoreBrokeTheCall() {
    add("a", 10_000);
    add("a", 10_000);
    send();

    for (int millis : List.of(250, 1_000, 4_000, 4_000)) {
      cut();
      assertThat(send()).containsExactly("a1");
      queue.resume(0);
      queue.resume(Duration.ofMillis(millis - 1).toNanos());
      assertThat(queue.takeFrame(any -> 0)).isNull();
      queue.resume(Duration.ofMillis(millis).toNanos());
      assertThat(send()).containsExactly("a2");
    }
  }

  @Test
  void subjectsOfABrokenCallGoLast() {
    add("a");
    send();
    add("a");
    add("b");

    cut();
    add("c");

    assertThat(send()).containsExactly("b3", "a1", "a2", "c4");
  }

  @Test
  void largeMessageFailsAloneAfterBreakingFourCallsThatStoredNothing() {
    add("a");
    PendingPublish large = add("a", 100_000);
    send();
    add("a");
    add("b");
    queue.complete(queue.takeInFlight(1), 1);
    cut();

    for (int i = 0; i < 4; i++) {
      assertThat(send()).containsExactly("a2");
      cut();
    }

    assertThat(failureOf(large)).hasMessageContaining("proxy");
    assertThat(send()).containsExactly("b4", "a3");
  }

  /** Regression test: retries, or messages behind a throttled message, exceeded a proxy's limit. */
  @Test
  void largeMessageGoesBeforeRetriesAndIsNotBlamedForTheirBytes() {
    add("rejected", 600_000);
    send();
    reject(1, 0);
    PendingPublish large = add("a", 600_000);
    send();

    for (int call = 0; call < 5; call++) {
      cut();
      queue.resume(0);
      assertThat(send()).containsExactly("a2");
      for (int minute = 0; minute < 7; minute++) {
        queue.resume(Duration.ofMinutes(minute).toNanos());
      }
      assertThat(send()).contains("rejected1");
      reject(2, 0);
    }

    assertThat(large.id).isNotDone();
  }

  @Test
  void outageDoesNotFailALargeMessage() {
    PendingPublish large = add("a", 100_000);

    for (int i = 0; i < 10; i++) {
      boolean wasAccepted = i % 2 == 0;
      send();
      queue.onBroken(error(Code.UNAVAILABLE, wasAccepted ? "SHUTTING_DOWN" : "", ""), wasAccepted);
      queue.rewind();
    }

    assertThat(large.id).isNotDone();
  }

  @Test
  void onlyAMessageOfABrokenCallMayHaveBeenStored() {
    PendingPublish interrupted = add("a");
    send();
    cut();
    PendingPublish declined = add("a");
    send();
    BrokerClientException denial = error(Code.UNAUTHENTICATED, "CREDENTIAL_INVALID", "");

    queue.onBroken(denial, false);
    queue.all().forEach(message -> message.fail(denial));

    assertThat(failureOf(interrupted).isOutage()).isTrue();
    assertThat(failureOf(declined).isOutage()).isFalse();
  }

  @Test
  void shedsOnlyStalledMessagesOfPausedSubjects() {
    PendingPublish overtaken = add("a");
    add("b");
    send();
    reject(1, 0);
    queue.complete(queue.takeInFlight(2), 1);
    PendingPublish later = add("a");
    PendingPublish other = add("b");
    long stalledNanos = Duration.ofSeconds(10).toNanos();

    queue.shed(stalledNanos - 1, false);
    assertThat(overtaken.id).isNotDone();

    queue.shed(stalledNanos, true);
    assertThat(failureOf(overtaken).reason()).isEqualTo("NO_QUORUM");
    assertThat(later.id).isNotDone();

    queue.shed(stalledNanos, false);
    assertThat(later.id).isCompletedExceptionally();
    assertThat(other.id).isNotDone();
  }

  /** Regression test: only the retried frame of a rejected subject timed out. */
  @Test
  void throttlingPostponesASubjectUnlessItsRetryHasFailed() {
    add("a");
    send();
    reject(1, 0);
    PendingPublish behind = add("a");

    queue.postpone(MINUTE);
    assertThat(behind.isLateAt(MINUTE)).isFalse();

    queue.resume(0);
    assertThat(send()).containsExactly("resume a", "a1", "a2");
    reject(2, 0);
    PendingPublish other = add("b");
    queue.postpone(2 * MINUTE);
    assertThat(behind.isLateAt(2 * MINUTE)).isTrue();
    assertThat(other.isLateAt(2 * MINUTE)).isFalse();
  }

  /** Regression test: the backlog of a subject that had recovered timed out or was shed. */
  @Test
  void throttlingPostponesASubjectAgainOnceItStoresAMessage() {
    PendingPublish behind = rejectTwoMessagesTwice().get(1);
    queue.resume(0);
    assertThat(send()).containsExactly("resume a", "a1", "a2");

    queue.complete(queue.takeInFlight(5), 1);
    queue.postpone(MINUTE);

    assertThat(behind.isLateAt(MINUTE)).isFalse();
  }

  @Test
  void aSubjectFailsUntilItsLastMessageIsFinished() {
    List<PendingPublish> retried = rejectTwoMessagesTwice();
    PendingPublish behind = add("a");

    retried.forEach(message -> message.id.cancel(false));
    queue.prune();
    queue.postpone(MINUTE);
    assertThat(behind.isLateAt(MINUTE)).isTrue();

    behind.id.cancel(false);
    queue.prune();
    PendingPublish later = add("a");
    queue.postpone(MINUTE);
    assertThat(later.isLateAt(MINUTE)).isFalse();
  }

  private List<PendingPublish> rejectTwoMessagesTwice() {
    List<PendingPublish> messages = List.of(add("a"), add("a"));
    for (int round = 0; round < 2; round++) {
      queue.resume(0);
      send();
      reject(0, 0);
      reject(0, 0);
    }
    return messages;
  }

  private void cut() {
    queue.onBroken(error(Code.UNAVAILABLE, "", "RST_STREAM"), true);
    queue.rewind();
  }

  private static BrokerClientException failureOf(PendingPublish message) {
    assertThat(message.id).isCompletedExceptionally();
    return (BrokerClientException) message.id.handle((id, failure) -> failure).join();
  }

  private PendingPublish add(String subject) {
    return add(subject, 0);
  }

  private PendingPublish add(String subject, int bodyBytes) {
    var request = PublishRequest.newBuilder().setSubject(subject).setIdempotencyKey("" + ++calls);
    request.setBody(ByteString.copyFrom(new byte[bodyBytes]));
    var times = new Timeouts(Duration.ofMinutes(1), Duration.ZERO, Duration.ZERO);
    var message = new PendingPublish(request.build(), calls, 0, times);
    queue.add(message);
    return message;
  }

  private void reject(long sequence, long untilNanos) {
    PendingPublish message = queue.takeInFlight(sequence);
    message.rejections++;
    message.lastRejection = error(Code.UNAVAILABLE, "NO_QUORUM", "");
    queue.pause(message, untilNanos);
  }

  private List<String> send() {
    PublishStreamRequest frame = Objects.requireNonNull(queue.takeFrame(any -> 0));
    List<String> parts = new ArrayList<>();
    frame.getResumedSubjectsList().forEach(subject -> parts.add("resume " + subject));
    frame
        .getMessagesList()
        .forEach(each -> parts.add(each.getSubject() + each.getIdempotencyKey()));
    return parts;
  }

  private void exceedQuota(long sequence, String quota, long untilNanos) {
    PendingPublish message = queue.takeInFlight(sequence);
    message.rejections++;
    message.lastRejection = error(Code.RESOURCE_EXHAUSTED, "QUOTA_EXCEEDED", quota);
    queue.pause(message, untilNanos);
  }

  private static BrokerClientException error(Code code, String reason, String text) {
    return BrokerClientException.of(
        com.google.rpc.Status.newBuilder()
            .setCode(code.value())
            .setMessage(text)
            .addDetails(Any.pack(ErrorInfo.newBuilder().setReason(reason).build()))
            .build(),
        "n1");
  }
}
