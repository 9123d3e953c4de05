package org.raftbroker.cli.dev;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Regression test: a development cluster adopted unrelated files in its directory, and later
 * deleted them.
 */
final class LocalClusterTest {
  @TempDir Path directory;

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
