package org.raftbroker.systemtests;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** An ext4 file system of a fixed size, in a file beside its mount point. */
public record LoopDisk(Path mount) {
  public static boolean isAvailable() {
    return "root".equals(System.getProperty("user.name"))
        && Files.exists(Path.of("/dev/loop-control"));
  }

  public static LoopDisk mountAt(Path mount, int mebibytes) {
    String image = mount + ".image";
    try (RandomAccessFile file = new RandomAccessFile(image, "rw")) {
      file.setLength((long) mebibytes << 20);
      Files.createDirectories(mount);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    Command.run(List.of("mkfs.ext4", "-q", "-m", "0", "-O", "has_journal", image));
    Command.run(List.of("mount", "-o", "loop", image, mount.toString()));
    return new LoopDisk(mount);
  }

  /** Unmounts the disk lazily, because its node may still be running. */
  public void unmount() {
    Command.run(List.of("umount", "--lazy", mount.toString()));
  }
}
