package org.raftbroker.systemtests.disk;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.math.BigInteger;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class BitFlipsTest {
  @TempDir private Path directory;

  @Test
  void flipsOneBitOfWrittenData() throws IOException {
    byte[] before = {1, 2, 3, 0, 0, 0, 0, 0, 0, 0};
    Path file = Files.createDirectories(directory.resolve("a/b")).resolve("log_1");
    Path other = Files.write(directory.resolve("a/other"), before);
    Files.write(file.resolveSibling("log_being_written"), new byte[100]);

    for (int seed = 0; seed < 100; seed++) {
      Files.write(file, before);
      String what = new BitFlips(seed).flip(directory, "a/*/log_*");

      BigInteger changed =
          new BigInteger(1, before).xor(new BigInteger(1, Files.readAllBytes(file)));
      assertThat(changed.bitCount()).as(what).isEqualTo(1);
      assertThat(changed.getLowestSetBit()).as(what).isGreaterThanOrEqualTo(7 * Byte.SIZE);
    }
    assertThat(other).hasBinaryContent(before);
  }

  @Test
  void failsWhenThereIsNoDataToFlip() {
    assertThatThrownBy(() -> new BitFlips(1).flip(directory, "log_*"))
        .isInstanceOf(IllegalStateException.class)
        .hasMessageContaining("there is no log_* in ");
  }
}
