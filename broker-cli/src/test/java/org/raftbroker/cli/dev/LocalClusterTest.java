package org.raftbroker.cli.dev;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

final class LocalClusterTest {
  @TempDir Path directory;

  @Test
  void remembersItsPortOffset() throws Exception {
    new LocalCluster(directory, 1000).nodes().get(2).configure(1, "");

    assertThat(new LocalCluster(directory).nodes().get(1).grpc()).isEqualTo("127.0.0.1:10092");
    assertThatThrownBy(() -> new LocalCluster(directory, 0))
        .hasMessageContaining("--port-offset 1000, which cannot change");
  }

  @ParameterizedTest
  @ValueSource(ints = {-1, 23_001})
  void rejectsAPortOffsetOutOfRange(int offset) {
    assertThatThrownBy(() -> new LocalCluster(directory, offset))
        .hasMessageContaining("0 to 23000");
  }

  /**
   * Regression test: a development cluster adopted unrelated files in its directory, and later
   * deleted them.
   */
  @Test
  void rejectsANodeDirectoryWithUnrelatedFiles() throws IOException {
    Files.createDirectories(directory.resolve("n1/photos"));
    LocalNode node = new LocalCluster(directory).nodes().get(0);

    assertThatThrownBy(() -> node.requireUsable("")).hasMessageContaining("did not create");
  }

  @Test
  void rejectsDirectoryWithUnrelatedTokenFile() throws IOException {
    Files.createFile(directory.resolve("admin.token"));

    assertThatThrownBy(new LocalCluster(directory)::secure).hasMessageContaining("admin.token");
  }
}
