package org.raftbroker.bench;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class FsyncProbeTest {
  @Test
  void measuresFsyncAndDeletesItsFile(@TempDir Path dir) throws IOException {
    assertThat(FsyncProbe.medianMillis(dir)).isBetween(0.001, 1000.0);
    try (Stream<Path> left = Files.list(dir)) {
      assertThat(left).isEmpty();
    }
  }

  @Test
  void reportsMissingProbeDirectory(@TempDir Path dir) {
    assertThatThrownBy(() -> FsyncProbe.medianMillis(dir.resolve("none")))
        .isInstanceOf(BenchException.class)
        .hasMessageContaining("--probe-dir");
  }
}
