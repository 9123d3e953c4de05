package org.raftbroker.server.cluster;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * The last cluster time that a node wrote to its disk. After a restart, the node checks its clock
 * against this time.
 *
 * @param offsetMillis how far the wall clock was ahead of the cluster time
 */
record SavedTime(long millis, long offsetMillis) {
  private static final int CONTENT_BYTES = 2 * Long.BYTES;
  private static final int FILE_BYTES = CONTENT_BYTES + Long.BYTES;

  /** Reads the file; returns null if it is missing, or its checksum does not match. */
  static @Nullable SavedTime read(Path file) throws IOException {
    if (!Files.exists(file) || Files.size(file) != FILE_BYTES) {
      return null;
    }
    ByteBuffer bytes = ByteBuffer.wrap(Files.readAllBytes(file));
    SavedTime saved = new SavedTime(bytes.getLong(), bytes.getLong());
    return bytes.getLong() == checksum(bytes) ? saved : null;
  }

  /** Overwrites the file in place, which also works on a full disk. */
  void write(Path file) throws IOException {
    ByteBuffer bytes = ByteBuffer.allocate(FILE_BYTES).putLong(millis).putLong(offsetMillis);
    bytes.putLong(checksum(bytes)).flip();
    try (FileChannel out =
        FileChannel.open(file, StandardOpenOption.CREATE, StandardOpenOption.WRITE)) {
      out.write(bytes);
      out.force(false);
    }
  }

  private static long checksum(ByteBuffer bytes) {
    CRC32C crc = new CRC32C();
    crc.update(bytes.slice(0, CONTENT_BYTES));
    return crc.getValue();
  }
}
