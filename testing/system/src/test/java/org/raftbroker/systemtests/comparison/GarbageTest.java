package org.raftbroker.systemtests.comparison;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

final class GarbageTest {
  @Test
  void addsTheEdenSpaceAndThePausesOfAllCollectors() {
    String metrics =
        """
        # TYPE jvm_gc_memory_allocated_bytes_total counter
        jvm_gc_memory_allocated_bytes_total 4.0E7
        jvm_memory_used_bytes{area="heap",id="Eden Space"} 123.0
        jvm_memory_used_bytes{area="heap",id="Tenured Gen"} 1000.0
        jvm_gc_pause_seconds_count{action="end of minor GC",gc="Copy"} 7
        jvm_gc_pause_seconds_sum{action="end of minor GC",gc="Copy"} 0.25
        jvm_gc_pause_seconds_sum{action="end of major GC",gc="MarkSweepCompact"} 0.5
        """;

    assertThat(Garbage.of(metrics)).isEqualTo(new Garbage(40_000_123, 0.75));
  }
}
