package org.raftbroker.systemtests;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodePlace;
import org.raftbroker.systemtests.disk.ForgetfulDisk;

/** A cluster with simulated power failures per node. Nodes are numbered from 1. Not thread-safe. */
public final class PoweredCluster implements AutoCloseable {
  private final Path directory;
  private final Path logs;
  private final Random random;
  private final List<ForgetfulDisk> disks = new ArrayList<>();
  private final LocalCluster cluster;

  /**
   * Starts the nodes and waits until all are ready. Needs {@link ForgetfulDisk#prepare}.
   *
   * @param directory the directory for configuration files and disk mount points
   * @param logs the log directory, with one file per node and per disk
   * @param random determines which data is lost in a power failure
   */
  public PoweredCluster(ClusterSpec spec, Path directory, Path logs, Random random) {
    this(directory, logs, random, onDisk -> LocalCluster.start(spec, directory, logs, onDisk));
  }

  /**
   * Starts a cluster with a custom start function.
   *
   * @param starter starts the nodes, and passes each {@code NodePlace} through the given operator
   */
  public PoweredCluster(
      Path directory,
      Path logs,
      Random random,
      Function<UnaryOperator<NodePlace>, LocalCluster> starter) {
    this.directory = directory;
    this.logs = logs;
    this.random = random;
    try {
      cluster = starter.apply(this::onNewDisk);
    } catch (RuntimeException | Error e) {
      disks.forEach(ForgetfulDisk::close);
      throw e;
    }
  }

  /**
   * Mounts a disk for the next node, and returns a {@code NodePlace} with its data on that disk.
   */
  public NodePlace onNewDisk(NodePlace place) {
    int n = disks.size() + 1;
    try {
      Files.createDirectories(logs);
      Files.deleteIfExists(diskLog(n)); // the log is append-only, so delete old output
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    disks.add(mountNewDisk(n));
    return place.withDataDirectory(mountPoint(place.id()).resolve("data"));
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

  public LocalCluster nodes() {
    return cluster;
  }

  public ForgetfulDisk disk(int n) {
    return disks.get(n - 1);
  }

  /** Replaces a stopped node's disk with an empty disk. */
  public void replaceDisk(int n) {
    disk(n).close();
    disks.set(n - 1, mountNewDisk(n));
  }

  /**
   * Cuts the power to the given nodes simultaneously, if it is still on, and then restores it. The
   * nodes stay down.
   */
  public void failPower(List<Integer> failing) {
    failing.forEach(n -> disk(n).cutPower());
    failing.forEach(n -> cluster.node(n).kill());
    failing.forEach(n -> disk(n).restorePower());
  }

  /** Copies the given nodes' disks to a new directory called {@code name}, and returns it. */
  public Path copyDisks(List<Integer> copied, String name) {
    Path to = directory.resolve(name);
    copied.forEach(n -> DirectoryTree.copy(disk(n).directory(), to.resolve("n" + n)));
    return to;
  }

  @Override
  public void close() {
    try {
      cluster.close();
    } finally {
      disks.forEach(ForgetfulDisk::close);
    }
  }
}
