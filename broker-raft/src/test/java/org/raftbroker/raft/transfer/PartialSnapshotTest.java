package org.raftbroker.raft.transfer;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.proto.cluster.SnapshotFile;
import org.raftbroker.proto.cluster.SnapshotListing;

final class PartialSnapshotTest {
  private static final int MIB = 1 << 20;
  private static final SnapshotFile FILE =
      SnapshotFile.newBuilder().setName("1.sst").setTag("a".repeat(32)).setBytes(64 * MIB).build();

  @TempDir Path directory;

  /** With 16 MiB written, the power may have failed before the second 8 MiB were synced. */
  @ParameterizedTest
  @CsvSource({"1, 0", "15, 0", "16, 8", "23, 8", "24, 16"})
  void restartKeepsOnlyTheDurablePartOfAFile(int writtenMib, long keptMib) throws IOException {
    PartialSnapshot before = open();
    for (int i = 0; i < writtenMib; i++) {
      before.append(FILE, ByteBuffer.allocate(MIB));
    }

    PartialSnapshot after = open();

    assertThat(after.offset(FILE)).isEqualTo(keptMib * MIB).isEqualTo(after.receivedBytes());
    assertThat(after.missing()).containsExactly(FILE);
  }

  private PartialSnapshot open() throws IOException {
    var files = new PartialSnapshot(directory.resolve("tmp/download"));
    files.select("n1", SnapshotListing.newBuilder().addFiles(FILE).build());
    return files;
  }
}
