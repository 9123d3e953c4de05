package org.raftbroker.raft.replica;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.raft.health.DiskConfig;

class DataDirectoryTest {
  @TempDir Path parent;
  private Path root;

  @BeforeEach
  void nameARoot() {
    root = parent.resolve("data");
  }

  @Test
  void allowsOnlyOneProcessAtATime() throws Exception {
    String disk;
    try (DataDirectory first = DataDirectory.open(root, "c", "n1", 3, false, DiskConfig.DEFAULT)) {
      disk = first.disk();
      assertThatThrownBy(() -> DataDirectory.open(root, "c", "n1", 3, false, DiskConfig.DEFAULT))
          .isInstanceOf(IOException.class)
          .hasMessageContaining("in use by another process")
          .hasMessageContaining(root.toString());
    }
    try (DataDirectory again = DataDirectory.open(root, "c", "n1", 3, false, DiskConfig.DEFAULT)) {
      assertThat(again.disk()).isEqualTo(disk);
    }
  }

  @Test
  void rejectsChangeOfOwner() throws Exception {
    DataDirectory.open(root, "c", "n1", 3, false, DiskConfig.DEFAULT).close();

    assertThatThrownBy(() -> DataDirectory.open(root, "other", "n1", 3, false, DiskConfig.DEFAULT))
        .hasMessageContaining("belongs to cluster \"c\"")
        .hasMessageContaining("\"other\"");
    assertThatThrownBy(() -> DataDirectory.open(root, "c", "n2", 3, false, DiskConfig.DEFAULT))
        .hasMessageContaining("node \"n1\"");
    assertThatThrownBy(() -> DataDirectory.open(root, "c", "n1", 4, false, DiskConfig.DEFAULT))
        .hasMessageContainingAll("was bootstrapped with shards \"3\"", "cluster split");
    assertThatThrownBy(() -> DataDirectory.open(root, "c", "n1", 3, true, DiskConfig.DEFAULT))
        .isInstanceOf(IOException.class)
        .hasMessageContaining("cluster finalize");
    DataDirectory.open(root, "c", "n1", 3, false, DiskConfig.DEFAULT)
        .close(); // the failed open released the lock
  }

  @Test
  void enablingArchiveRequiresFeatureLevelThree() throws Exception {
    try (DataDirectory data = DataDirectory.open(root, "c", "n1", 3, false, DiskConfig.DEFAULT)) {
      data.bootstrap().join();
      data.bootstrap().belongsTo("id", FeatureLevel.ISOLATION);
    }

    for (boolean archive : List.of(true, false)) {
      try (DataDirectory data =
          DataDirectory.open(root, "c", "n1", 3, archive, DiskConfig.DEFAULT)) {
        assertThat(data.clusterId()).isEqualTo("id");
      }
    }
  }

  /** Regression test: a node deleted these entries even in a directory that it had never used. */
  @Test
  void rejectsNewDirectoryWithConflictingEntries() throws Exception {
    for (String entry : List.of("checkpoints", "staging", "ballast", "warm-up")) {
      Path used = parent.resolve("with-" + entry);
      Files.createDirectories(used.resolve(entry));

      assertThatThrownBy(() -> DataDirectory.open(used, "c", "n1", 3, false, DiskConfig.DEFAULT))
          .hasMessageContaining("contains \"" + entry);
    }
  }

  @Test
  void restrictsPermissionsExceptForFsGroupOrSharedDirectory() throws Exception {
    assertThat(modeAfterOpening(0755)).isEqualTo(0700);
    assertThat(modeAfterOpening(02775)).isEqualTo(02770);
    assertThat(modeAfterOpening(01777)).isEqualTo(01777);
  }

  private int modeAfterOpening(int mode) throws IOException {
    Files.setAttribute(Files.createDirectories(root), "unix:mode", mode);
    DataDirectory.open(root, "c", "n1", 3, false, DiskConfig.DEFAULT).close();
    return (Integer) Files.getAttribute(root, "unix:mode") & 07777;
  }

  @Test
  void rejectsDataOfUnknownOrigin() throws Exception {
    Files.createDirectories(root.resolve("raft"));

    assertThatThrownBy(() -> DataDirectory.open(root, "c", "n1", 3, false, DiskConfig.DEFAULT))
        .hasMessageContaining("no node.properties");
  }

  @Test
  void quarantinePersistsUntilCleared() throws Exception {
    Quarantine quarantine = new Quarantine(root.resolve("quarantine").resolve("0"));
    assertThat(quarantine.mark()).isNull();

    quarantine.set(new Quarantine.Mark(Quarantine.Step.LEFT, "why not", false));

    assertThat(new Quarantine(root.resolve("quarantine").resolve("0")).mark())
        .isEqualTo(new Quarantine.Mark(Quarantine.Step.LEFT, "why not", false));
    quarantine.lift();
    assertThat(quarantine.mark()).isNull();
  }
}
