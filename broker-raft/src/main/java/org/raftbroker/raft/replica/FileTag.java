package org.raftbroker.raft.replica;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.List;
import java.util.UUID;
import org.raftbroker.storage.rocksdb.RocksStores;

/**
 * Identifies the content of a checkpoint's files by their metadata, as rsync does, without reading
 * them. Names alone are not sufficient, because stores on other disks and later stores on this disk
 * reuse names for different content.
 */
public final class FileTag {
  private FileTag() {}

  /** Returns 32 hexadecimal digits, which are the same for all hard links to an SST file. */
  public static String of(String disk, int shard, Path file) throws IOException {
    BasicFileAttributes attributes = Files.readAttributes(file, BasicFileAttributes.class);
    // Only SST files are immutable. The other files are small, and belong to one checkpoint.
    Object version =
        RocksStores.isTable(file)
            ? attributes.lastModifiedTime()
            : List.of(file, attributes.lastModifiedTime());
    String identity =
        List.of(disk, shard, file.getFileName(), attributes.size(), version).toString();
    return UUID.nameUUIDFromBytes(identity.getBytes(StandardCharsets.UTF_8))
        .toString()
        .replace("-", "");
  }
}
