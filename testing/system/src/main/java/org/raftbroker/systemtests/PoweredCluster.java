package org.raftbroker.systemtests;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.disk.ForgetfulDisk;

/** A cluster in which the power of each node can fail. Nodes are numbered from 1. One thread. */
final class PoweredCluster implements AutoCloseable {
  private final Path directory;
  private final Path logs;
  private final Random random;
  private final List<ForgetfulDisk> disks = new ArrayList<>();
  private final LocalCluster cluster;

  /**
   * Starts the nodes and waits until all are ready. Needs {@link ForgetfulDisk#prepare}.
   *
   * @param directory for configuration, and for the disks while they are mounted
   * @param logs for the logs of nodes and disks, one file each
   * @param random decides what power failures lose
   */
  PoweredCluster(ClusterSpec spec, Path directory, Path logs, Random random) {
    this.directory = directory;
    this.logs = logs;
    this.random = random;
    try {
      Files.createDirectories(logs);
      for (int n = 1; n <= spec.nodes(); n++) {
        Files.deleteIfExists(diskLog(n)); // from an earlier run; disks append to it
        disks.add(mountNewDisk(n));
      }
      cluster =
          LocalCluster.start(
              spec,
              directory,
              logs,
              place -> place.withDataDirectory(mountPoint(place.id()).resolve("data")));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    } catch (RuntimeException | Error e) {
      disks.forEach(ForgetfulDisk::close);
      throw e;
    }
  }

  private Path mountPoint(String node) {
    return directory.resolve("disks").resolve(node);
  }

  private Path diskLog(int n) {
    return logs.resolve("n" + n + ".disk.log");
  }

  private ForgetfulDisk mountNewDisk(int n) {
    return ForgetfulDisk.mount(mountPoint("n" + n), random.nextInt(Integer.MAX_VALUE), diskLog(n));
  }

  LocalCluster nodes() {
    return cluster;
  }

  ForgetfulDisk disk(int n) {
    return disks.get(n - 1);
  }

  /** Gives a node that is down an empty disk. */
  void replaceDisk(int n) {
    disk(n).close();
    disks.set(n - 1, mountNewDisk(n));
  }

  /** Cuts the power of nodes at once, unless it is off, and restores it. The nodes stay down. */
  void failPower(List<Integer> failing) {
    failing.forEach(n -> disk(n).cutPower());
    failing.forEach(n -> cluster.node(n).kill());
    failing.forEach(n -> disk(n).restorePower());
  }

  /** Copies the disks of nodes to a new directory of this name, and returns it. */
  Path copyDisks(List<Integer> copied, String name) {
    Path to = directory.resolve(name);
    copied.forEach(n -> DirectoryTree.copy(disk(n).directory(), to.resolve("n" + n)));
    return to;
  }

  @Override
  public void close() {
    cluster.close();
    disks.forEach(ForgetfulDisk::close);
  }
}
