package org.raftbroker.server.grpc.call;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.raftbroker.server.grpc.call.ConcurrencyLimit.Permit;

final class ConcurrencyLimitTest {
  private final ConcurrencyLimit limit = new ConcurrencyLimit(2);
  private final List<String> granted = new ArrayList<>();

  @Test
  void largeRequestBlocksOnlyItsOwnClient() {
    assertThat(limit.permit("a", 2 * ConcurrencyLimit.MAX_BYTES, () -> {}).acquire()).isTrue();

    assertThat(limit.permit("a", 0, () -> {}).acquire()).isFalse();
    assertThat(limit.permit("b", 0, () -> {}).acquire()).isTrue();
  }

  @Test
  void releasedPermitGoesToTheOldestWaitingCall() {
    List<Permit> permits =
        Stream.of("1", "2", "3", "4", "5")
            .map(name -> limit.permit("a", 0, () -> granted.add(name)))
            .toList();
    assertThat(permits.stream().map(Permit::acquire))
        .containsExactly(true, true, false, false, false);

    permits.get(2).release();
    permits.get(0).release();
    permits.get(0).release();

    assertThat(granted).containsExactly("4");
  }
}
