package org.raftbroker.systemtests.soak;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.OutputStream;
import java.io.PrintStream;
import java.util.function.IntToDoubleFunction;
import org.junit.jupiter.api.Test;

class SamplesTest {
  @Test
  void detectsSlowLeakOfOneResourceOnOneNode() {
    assertThat(showsGrowth(40, i -> 100 + 0.6 * i)).isTrue();
  }

  @Test
  void ignoresWarmUpAndPeriodicFluctuations() {
    assertThat(showsGrowth(40, i -> i < 10 ? 10 * i : 100 + 20 * (i % 3))).isFalse();
  }

  @Test
  void shortRunReportsNoGrowth() {
    assertThat(showsGrowth(39, i -> 100 + 10 * i)).isFalse();
  }

  private static boolean showsGrowth(int count, IntToDoubleFunction filesOfN2) {
    Samples samples = new Samples();
    for (int i = 0; i < count; i++) {
      samples.add(Resource.DISK, "n1", 300);
      samples.add(Resource.FILES, "n2", filesOfN2.applyAsDouble(i));
      samples.add(Resource.FILES, "n3", 100);
    }
    return samples.showGrowth(new PrintStream(OutputStream.nullOutputStream(), false, UTF_8));
  }
}
