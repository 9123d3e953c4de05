package org.raftbroker.raft.ratis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Properties;
import org.apache.ratis.io.CorruptedFileException;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.raft.replica.DurableFiles;

/** Tests recovery of Ratis' term file from every kind of corruption. */
class TermRecordTest {
  @TempDir Path directory;
  private Path record;
  private Path ratisFile;

  @BeforeEach
  void aReplicaThatVotedInTerm12() throws IOException {
    record = directory.resolve("term").resolve("0");
    ratisFile = Files.createDirectories(directory.resolve("group/current")).resolve("raft-meta");
    new TermRecord(record).atLeast(12);
  }

  @Test
  void preservesNewerTerm() throws IOException {
    assertThat(restored("#\nterm=13\nvotedFor=n2\n", 0)).isEqualTo("#\nterm=13\nvotedFor=n2\n");
  }

  @Test
  void restoresRegressedTermAndClearsVote() throws IOException {
    assertThat(restored("#\nterm=11\nvotedFor=n2\n", 0))
        .contains("term=12")
        .contains("votedFor=\n");
  }

  @Test
  void restoresFileContainingBinaryGarbage() throws IOException {
    Files.write(ratisFile, new byte[] {'t', 'e', (byte) 0xf2, 'm', '='});
    new TermRecord(record).restore(directory.resolve("group"), 0);

    assertThat(Files.readString(ratisFile)).contains("term=12");
  }

  /** Regression test: a bit flip in the key "votedFor" kept the replica from starting. */
  @Test
  void restoresFileAfterEveryBitFlip() throws IOException {
    byte[] intact = "#\nterm=12\nvotedFor=n2\n".getBytes(StandardCharsets.UTF_8);
    for (int bit = 0; bit < 8 * intact.length; bit++) {
      byte[] bytes = intact.clone();
      bytes[bit / 8] ^= (byte) (1 << (bit % 8));
      Files.write(ratisFile, bytes);
      Files.deleteIfExists(record);
      new TermRecord(record).atLeast(12);

      new TermRecord(record).restore(directory.resolve("group"), 0);

      Properties restored = DurableFiles.read(ratisFile);
      assertThat(restored).as("bit %s", bit).containsKeys("term", "votedFor");
      assertThat(Long.parseLong(restored.getProperty("term"))).isGreaterThanOrEqualTo(12);
    }
  }

  @Test
  void preservesNewerTermIfOnlyTheVoteIsCorrupt() throws IOException {
    assertThat(restored("term=13\nvotedFor<n2\n", 0)).contains("term=13", "votedFor=\n");
  }

  @Test
  void restoresEmptyTermFileFromTermRecordOrLog() throws IOException {
    assertThat(restored("", 0)).contains("term=12");
    assertThat(restored("", 15)).contains("term=15");
  }

  @Test
  void rewritesCorruptRecordFromRatisMetadata() throws IOException {
    Files.writeString(record, Files.readString(record).replace("term=12", "term=92"));

    assertThat(restored("term=13\nvotedFor=n2\n", 0)).contains("term=13");
    assertThat(restored("", 0)).contains("term=13");
  }

  @Test
  void replicaMustNotVoteIfBothTermFilesAreCorrupt() throws IOException {
    Files.write(record, new byte[0]);

    assertThatThrownBy(() -> restored("", 0)).isInstanceOf(CorruptedFileException.class);
  }

  private String restored(String found, long lastLogTerm) throws IOException {
    Files.write(ratisFile, found.getBytes(StandardCharsets.UTF_8));
    new TermRecord(record).restore(directory.resolve("group"), lastLogTerm);
    return Files.readString(ratisFile);
  }
}
