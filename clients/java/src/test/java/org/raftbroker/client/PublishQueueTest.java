package org.raftbroker.client;

import static org.assertj.core.api.Assertions.assertThat;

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

    assertThat(queue.takeFrame()).isNull();
    add("b");
    assertThat(send()).containsExactly("resume a", "b2");
  }

  @Test
  void retriesOneFrameAtATime() {
    for (int i = 0; i < 1000; i++) {
      add("a");
    }
    while (queue.takeFrame() != null) {}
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
              random.nextBoolean() ? queue.takeFrame() : null,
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
        queue.rewind();
        results.clear();
        fenced.clear();
        sent = 0;
      }
    }

    assertThat(stored.size()).isEqualTo(calls);
  }

  private PendingPublish add(String subject) {
    var request = PublishRequest.newBuilder().setSubject(subject).setIdempotencyKey("" + ++calls);
    var times = new Timeouts(Duration.ZERO, Duration.ZERO, Duration.ZERO);
    var message = new PendingPublish(request.build(), calls, 0, times);
    queue.add(message);
    return message;
  }

  private void reject(long sequence, long untilNanos) {
    PendingPublish message = queue.takeInFlight(sequence);
    message.rejections++;
    queue.pause(message, untilNanos);
  }

  private List<String> send() {
    PublishStreamRequest frame = Objects.requireNonNull(queue.takeFrame());
    List<String> parts = new ArrayList<>();
    frame.getResumedSubjectsList().forEach(subject -> parts.add("resume " + subject));
    frame
        .getMessagesList()
        .forEach(each -> parts.add(each.getSubject() + each.getIdempotencyKey()));
    return parts;
  }
}
