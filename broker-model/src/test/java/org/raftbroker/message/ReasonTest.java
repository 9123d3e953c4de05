package org.raftbroker.message;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.raftbroker.proto.peer.PeerRefusal;

class ReasonTest {
  @Test
  void onlyOutagesAreRetryable() {
    assertThat(Stream.of(Reason.values()).filter(Reason::isOutage))
        .containsExactlyInAnyOrder(Reason.NO_QUORUM, Reason.TIMED_OUT, Reason.REPLICA_UNAVAILABLE);
  }

  @Test
  void unknownReasonIsTreatedAsOutage() {
    PeerRefusal rejection = PeerRefusal.newBuilder().setReason("NOT_INVENTED_YET").build();

    assertThat(BrokerException.of(rejection).reason().isOutage()).isTrue();
  }
}
