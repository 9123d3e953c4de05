package org.raftbroker.systemtests.storage;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.raftbroker.systemtests.Command;
import org.raftbroker.systemtests.LoopDisk;
import org.raftbroker.systemtests.cluster.NodePlace;

/**
 * Gives each node its own ext4 file system, which a test can fill or freeze. Needs root and loop
 * devices; without them, the test is skipped. The disks are removed after the test.
 */
final class SmallDisks implements BeforeEachCallback, AfterEachCallback {
  private final Map<String, Path> mountByNode = new HashMap<>();
  private final Set<Path> frozen = new HashSet<>();

  @Override
  public void beforeEach(ExtensionContext context) {
    assumeTrue(LoopDisk.isAvailable(), "skipped: needs root and loop devices");
  }

  /** Returns a {@code NodePlace} with its data on a new disk. */
  NodePlace onOwnDisk(NodePlace place, int mebibytes) {
    Path mount = place.dataDirectory();
    mountByNode.put(place.id(), LoopDisk.mountAt(mount, mebibytes).mount());
    return place.withDataDirectory(mount.resolve("data"));
  }

  long freeBytes(int n) {
    return mount(n).toFile().getUsableSpace();
  }

  /**
   * Fills a disk until only {@code leftBytes} are free, as another program would. May be called
   * repeatedly.
   */
  void fill(int n, long leftBytes) {
    Path filler = mount(n).resolve("filler");
    long excessBytes = Math.max(1, freeBytes(n) - leftBytes);
    // The command is expected to fail when the disk is full.
    Command.run(
        List.of(
            "sh",
            "-c",
            leftBytes == 0
                ? "cat /dev/zero >>\"$0\" || true"
                : "fallocate -l " + (filler.toFile().length() + excessBytes) + " \"$0\"",
            filler.toString()));
  }

  void unfill(int n) throws IOException {
    Files.delete(mount(n).resolve("filler"));
  }

  /** Blocks all writes to a disk. */
  void freeze(int n) {
    Command.run(List.of("fsfreeze", "--freeze", mount(n).toString()));
    frozen.add(mount(n));
  }

  void thaw() {
    frozen.forEach(mount -> Command.run(List.of("fsfreeze", "--unfreeze", mount.toString())));
    frozen.clear();
  }

  private Path mount(int n) {
    return mountByNode.getOrDefault("n" + n, Path.of("no disk for node " + n));
  }

  @Override
  public void afterEach(ExtensionContext context) {
    thaw();
    mountByNode.values().forEach(mount -> new LoopDisk(mount).unmount());
    mountByNode.clear();
  }
}
