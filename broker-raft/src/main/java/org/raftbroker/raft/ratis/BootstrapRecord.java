package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.Layout;

/**
 * Records on a disk how the disk became part of its cluster: as one of the cluster's first disks,
 * or later. It is written before the first vote. A node whose disk has no record must not vote
 * until all first members agree that the cluster is new: a voter that has forgotten what it
 * acknowledged could make the others lose it.
 *
 * <p>It also has the cluster's id, feature level and shards, so that a node knows them before it
 * opens a store or a connection. Any thread.
 */
final class BootstrapRecord {
  private static final String STATE = "state";
  private static final String CLUSTER_ID = "clusterId";
  private static final String LEVEL = "level";
  private static final String RESTORE_POINT = "restorePoint";
  private static final String FIRST_DISK = "disk.";
  private static final String SHARD = "shard.";
  private static final String ADDRESS = "address.";
  private static final String PENDING = "pending";

  private enum State {
    UNDECIDED,
    BOOTSTRAPPED,
    JOINED
  }

  private final Path file;
  private volatile State state;
  private volatile String clusterId = "";
  private volatile String restorePoint = "";
  private int level = FeatureLevel.FIRST; // guarded by this
  private volatile SortedMap<String, String> firstDisks = new TreeMap<>();
  private final SortedMap<Integer, List<String>> firstVoters = new TreeMap<>();
  // Of the first voters of splits, which neither the configuration nor a log may name.
  private final SortedMap<String, String> raftAddressById = new TreeMap<>();
  // Other threads read it while shards are being bootstrapped.
  private final Set<Integer> pending = new ConcurrentSkipListSet<>();

  private BootstrapRecord(Path file, State state) {
    this.file = file;
    this.state = state;
  }

  static BootstrapRecord read(Path file) throws IOException {
    if (!Files.exists(file)) {
      return new BootstrapRecord(file, State.UNDECIDED);
    }
    Properties properties = Durable.read(file);
    try {
      BootstrapRecord read =
          new BootstrapRecord(file, State.valueOf(properties.getProperty(STATE, "")));
      read.load(properties);
      return read;
    } catch (IllegalArgumentException e) {
      throw new IOException(file + " cannot be understood; restore it from a backup", e);
    }
  }

  private synchronized void load(Properties properties) throws IOException {
    level = Integer.parseInt(properties.getProperty(LEVEL, ""));
    if (level > FeatureLevel.supported()) {
      throw new IOException(FeatureLevel.tooHigh("the data in " + file.getParent(), level));
    }
    clusterId = properties.getProperty(CLUSTER_ID, "");
    restorePoint = properties.getProperty(RESTORE_POINT, "");
    SortedMap<String, String> disks = new TreeMap<>();
    for (String key : properties.stringPropertyNames()) {
      String value = properties.getProperty(key);
      if (key.startsWith(FIRST_DISK)) {
        disks.put(key.substring(FIRST_DISK.length()), value);
      } else if (key.startsWith(SHARD)) {
        firstVoters.put(Integer.valueOf(key.substring(SHARD.length())), list(value));
      } else if (key.startsWith(ADDRESS)) {
        raftAddressById.put(key.substring(ADDRESS.length()), value);
      } else if (key.equals(PENDING)) {
        list(value).forEach(shard -> pending.add(Integer.valueOf(shard)));
      }
    }
    firstDisks = disks;
  }

  private static List<String> list(String text) {
    return text.isEmpty() ? List.of() : Arrays.asList(text.split(","));
  }

  boolean isUndecided() {
    return state == State.UNDECIDED;
  }

  /** Returns the cluster's id; empty while it is unknown. */
  String clusterId() {
    return clusterId;
  }

  /** Returns the cluster's first disks; empty if this disk was added later. */
  SortedMap<String, String> firstDisks() {
    return firstDisks;
  }

  /** Returns the first voters of a shard that began on this disk; empty if it did not. */
  synchronized List<String> firstVoters(int shard) {
    return firstVoters.getOrDefault(shard, List.of());
  }

  synchronized SortedMap<String, String> raftAddressById() {
    return new TreeMap<>(raftAddressById);
  }

  /** Returns a layout with every shard that this disk has ever had. */
  synchronized Layout layout(int firstShards) {
    return Layout.of(firstShards).atLeast(firstVoters.isEmpty() ? 0 : firstVoters.lastKey() + 1);
  }

  /** Returns whether a replica of a shard that a split made has been on this disk, or can come. */
  synchronized boolean hasHad(int child) {
    return firstVoters.containsKey(child);
  }

  /**
   * Records how the first replica of a shard that a split made comes to this disk, and returns
   * true; false if that was decided before. A disk makes it from the parent only once, and never
   * after it had one, because the new replica would have forgotten its votes and entries.
   *
   * @param voters the first voters, with their Raft addresses, if the replica is staged; empty if
   *     it must arrive from other nodes
   */
  synchronized boolean claim(int child, Map<String, String> voters) throws IOException {
    if (hasHad(child)) {
      return false;
    }
    firstVoters.put(child, List.copyOf(voters.keySet()));
    raftAddressById.putAll(voters);
    if (!voters.isEmpty()) {
      pending.add(child);
    }
    try {
      write(state, clusterId, Math.max(level, FeatureLevel.SPLITS));
    } catch (IOException e) {
      firstVoters.remove(child);
      pending.remove(child);
      throw e;
    }
    return true;
  }

  /** Returns the shards that should be bootstrapped here and may not have been. */
  List<Integer> pending() {
    return List.copyOf(pending);
  }

  /**
   * Records that the cluster is new, and that this disk is one of its first.
   *
   * @param firstVotersByShard only those shards that have a replica here
   */
  synchronized void bootstrap(
      SortedMap<String, String> disks,
      SortedMap<Integer, List<String>> firstVotersByShard,
      String restored)
      throws IOException {
    restorePoint = restored;
    firstDisks = new TreeMap<>(disks);
    firstVoters.putAll(firstVotersByShard);
    pending.addAll(firstVotersByShard.keySet());
    // A restored cluster may have a higher level, which the node learns when it registers.
    int firstLevel = restored.isEmpty() ? FeatureLevel.supported() : FeatureLevel.ISOLATION;
    write(State.BOOTSTRAPPED, ClusterId.of(disks), firstLevel);
  }

  /**
   * Returns the recovery plan with which the cluster began; empty if none, or if this disk came
   * later.
   */
  String restorePoint() {
    return restorePoint;
  }

  /**
   * Records that this disk continues under a new cluster ID.
   *
   * @param staged the shards that restart with this node as their only voter
   * @param shards the number of shards in the cluster
   */
  synchronized void recover(
      String newId, String plan, String selfId, Set<Integer> staged, int shards)
      throws IOException {
    restorePoint = plan;
    firstDisks = new TreeMap<>();
    staged.forEach(shard -> firstVoters.put(shard, List.of(selfId)));
    pending.addAll(staged);
    // A lagging parent must not recreate a shard that has restarted with other voters.
    IntStream.range(0, shards).forEach(shard -> firstVoters.putIfAbsent(shard, List.of()));
    write(State.BOOTSTRAPPED, newId, Math.max(level, FeatureLevel.ISOLATION));
  }

  /** Records that the cluster exists, and that this disk joins it empty. */
  synchronized void join() throws IOException {
    write(State.JOINED, clusterId, level);
  }

  /** Records the cluster's id, and the feature level that a program needs for this disk. */
  synchronized void belongsTo(String id, int neededLevel) throws IOException {
    if (!id.equals(clusterId) || neededLevel > level) {
      write(state, id, Math.max(level, neededLevel));
    }
  }

  /** Records that a shard has begun its log here; if the log is missing later, data was lost. */
  synchronized void started(int shard) throws IOException {
    if (pending.remove(shard)) {
      write(state, clusterId, level);
    }
  }

  private void write(State next, String nextId, int nextLevel) throws IOException {
    Properties properties = new Properties();
    properties.setProperty(STATE, next.name());
    properties.setProperty(CLUSTER_ID, nextId);
    properties.setProperty(RESTORE_POINT, restorePoint);
    properties.setProperty(LEVEL, Integer.toString(nextLevel));
    firstDisks.forEach((id, disk) -> properties.setProperty(FIRST_DISK + id, disk));
    raftAddressById.forEach((id, address) -> properties.setProperty(ADDRESS + id, address));
    firstVoters.forEach(
        (shard, voters) -> properties.setProperty(SHARD + shard, String.join(",", voters)));
    properties.setProperty(
        PENDING, pending.stream().map(String::valueOf).collect(Collectors.joining(",")));
    Durable.write(file, properties, "How this disk became part of its cluster. Do not edit.");
    clusterId = nextId;
    level = nextLevel;
    state = next;
  }

  synchronized int level() {
    return level;
  }
}
