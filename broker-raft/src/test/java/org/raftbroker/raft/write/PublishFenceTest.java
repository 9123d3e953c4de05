package org.raftbroker.raft.write;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;

final class PublishFenceTest {
  private static final Subject ORDERS = new Subject("orders");
  private static final Subject EVENTS = new Subject("events");

  private final BrokerException diskFull = new BrokerException(Reason.DISK_FULL, "full");
  private final PublishFence fence = new PublishFence();

  @Test
  void rejectsOnlyAFencedSubjectUntilItIsResumed() {
    fence.fence(messages(ORDERS), diskFull);
    fence.resume(EVENTS);
    assertThat(fence.check(messages(EVENTS))).isNull();
    assertThat(fence.check(messages(ORDERS))).isSameAs(diskFull);

    fence.resume(ORDERS);

    assertThat(fence.check(messages(ORDERS))).isNull();
  }

  @Test
  void rejectedBatchFencesAllOfItsSubjects() {
    fence.fence(ORDERS, diskFull);

    assertThat(fence.check(messages(EVENTS, ORDERS))).isSameAs(diskFull);

    fence.resume(ORDERS);
    assertThat(fence.causeOf(EVENTS)).isSameAs(diskFull);
  }

  @Test
  void eachSubjectKeepsItsFirstError() {
    var timeout = new BrokerException(Reason.TIMED_OUT, "late");
    fence.fence(ORDERS, diskFull);

    fence.fence(messages(ORDERS, EVENTS), timeout);

    assertThat(fence.causeOf(ORDERS)).isSameAs(diskFull);
    assertThat(fence.causeOf(EVENTS)).isSameAs(timeout).isSameAs(fence.failure());
  }

  @Test
  void distinguishesErrorsByTheirMetadata() {
    var delayed =
        new BrokerException(Reason.DISK_FULL, "full", Map.of(BrokerException.RETRY_MILLIS, "9"));
    fence.fence(ORDERS, diskFull);

    fence.fence(EVENTS, delayed);

    assertThat(fence.causeOf(EVENTS)).isSameAs(delayed);
  }

  @Test
  void chargesMemoryPerSubjectAndOnceForEqualErrors() {
    Subject longName = new Subject("x".repeat(200));
    fence.fence(ORDERS, diskFull);
    long withError = fence.heapBytes();

    fence.fence(longName, new BrokerException(Reason.DISK_FULL, "full"));
    assertThat(fence.heapBytes() - withError).isBetween(400L, withError - 1);

    fence.resume(ORDERS);
    fence.resume(longName);
    assertThat(fence.heapBytes()).isZero();
  }

  private static List<NewMessage> messages(Subject... subjects) {
    return Stream.of(subjects)
        .map(subject -> NewMessages.of(subject, ByteString.EMPTY, 0, Map.of(), null))
        .toList();
  }
}
