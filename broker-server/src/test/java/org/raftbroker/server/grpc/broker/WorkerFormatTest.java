package org.raftbroker.server.grpc.broker;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.message.BrokerException;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.Settlement.Action;

class WorkerFormatTest {
  @Test
  void preservesRetryDelayAndLeaseExtensionDuration() {
    List<Settlement> sent =
        List.of(settlement(Action.RETRY, 5, 0), settlement(Action.EXTEND, 0, 7));

    assertThat(WorkerFormat.checked(sent, 1)).isEqualTo(sent);
  }

  @ParameterizedTest
  @CsvSource({
    "EXTEND, 5, 0, EXTEND does not accept delay_millis",
    "RETRY, 0, 5, RETRY does not accept lease_millis",
    "RELEASE, -1, 0, delay_millis is -1",
    "EXTEND, 0, 31622400001, lease_millis is 31622400001"
  })
  void rejectsInapplicableOrOutOfRangeDuration(Action action, long delay, long lease, String text) {
    assertThatThrownBy(() -> WorkerFormat.checked(List.of(settlement(action, delay, lease)), 1))
        .isInstanceOf(BrokerException.class)
        .hasMessageStartingWith(text);
  }

  private static Settlement settlement(Action action, long delayMillis, long leaseMillis) {
    return Settlement.newBuilder()
        .setLease(Lease.newBuilder().setSubject("orders").setId(1).setAttempt(1))
        .setAction(action)
        .setDelayMillis(delayMillis)
        .setLeaseMillis(leaseMillis)
        .build();
  }
}
