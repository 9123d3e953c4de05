package org.raftbroker.raft.replica;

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
 * Records how a disk joined its cluster: at bootstrap, or later. The record is written before the
 * first vote. A node without a record must not vote until all initial members agree that the
 * cluster is new. The node may have lost its disk, and a voter that has lost acknowledged entries
 * could cause the others to lose them too.
 *
 * <p>The record also stores the cluster's ID, feature level and shards, so that a node knows them
 * before it opens a store or a connection. Thread-safe.
 */
public final class BootstrapRecord {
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
  private volatile int level = FeatureLevel.FIRST;
  private volatile SortedMap<String, String> firstDisks = new TreeMap<>();
  private final SortedMap<Integer, List<String>> firstVoters = new TreeMap<>();
  // The Raft addresses of the child shards' initial voters. They are stored here because they may
  // be missing from both the configuration and the logs.
  private final SortedMap<String, String> raftAddressById = new TreeMap<>();
  // The shards whose bootstrap may be incomplete. The set is concurrent, because other threads read
  // it during bootstrap.
  private final Set<Integer> pending = new ConcurrentSkipListSet<>();

  private BootstrapRecord(Path file, State state) {
    this.file = file;
    this.state = state;
  }

  /** Reads the record. A missing file yields an undecided record. */
  public static BootstrapRecord read(Path file) throws IOException {
    if (!Files.exists(file)) {
      return new BootstrapRecord(file, State.UNDECIDED);
    }
    Properties properties = DurableFiles.read(file);
    try {
      BootstrapRecord read =
          new BootstrapRecord(file, State.valueOf(properties.getProperty(STATE, "")));
      read.load(properties);
      return read;
    } catch (IllegalArgumentException e) {
      throw new IOException(file + " cannot be parsed; restore it from a backup", e);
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

  /** Returns whether this disk has yet to bootstrap or join a cluster. */
  public boolean isUndecided() {
    return state == State.UNDECIDED;
  }

  /** Returns the cluster's ID; empty while it is unknown. */
  public String clusterId() {
    return clusterId;
  }

  /**
   * Returns the disk names of the cluster's initial members, or an empty map if this disk joined
   * later.
   */
  public SortedMap<String, String> firstDisks() {
    return firstDisks;
  }

  /**
   * Returns a shard's initial voters, or an empty list if the shard was not bootstrapped on this
   * disk.
   */
  public synchronized List<String> firstVoters(int shard) {
    return firstVoters.getOrDefault(shard, List.of());
  }

  /** Returns the Raft addresses of the child shards' initial voters. */
  public synchronized SortedMap<String, String> raftAddressById() {
    return new TreeMap<>(raftAddressById);
  }

  /** Returns a layout that includes every shard that has ever had a replica on this disk. */
  public synchronized Layout layout(int firstShards) {
    return Layout.of(firstShards).atLeast(firstVoters.isEmpty() ? 0 : firstVoters.lastKey() + 1);
  }

  /**
   * Returns whether a replica of the child shard has ever been created on, or assigned to, this
   * disk.
   */
  public synchronized boolean hasChildReplica(int child) {
    return firstVoters.containsKey(child);
  }

  /**
   * Records whether this node's first replica of a child shard is cloned from the parent or copied
   * from other nodes. Returns false if that has already been decided. Cloning is allowed only if
   * this disk has never held a replica of the child shard, because a clone would lack the earlier
   * replica's votes and log entries.
   *
   * @param voters the initial voters and their Raft addresses if the replica is cloned, or an empty
   *     map if it must be copied from other nodes
   */
  public synchronized boolean claim(int child, Map<String, String> voters) throws IOException {
    if (hasChildReplica(child)) {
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

  /** Returns the shards whose bootstrap on this disk may not have completed. */
  public List<Integer> pending() {
    return List.copyOf(pending);
  }

  /**
   * Records that the cluster is new, and that this disk is one of its initial disks.
   *
   * @param firstVotersByShard the initial voters of each shard that has a replica on this disk
   */
  public synchronized void bootstrap(
      SortedMap<String, String> disks,
      SortedMap<Integer, List<String>> firstVotersByShard,
      String restored)
      throws IOException {
    restorePoint = restored;
    firstDisks = new TreeMap<>(disks);
    firstVoters.putAll(firstVotersByShard);
    pending.addAll(firstVotersByShard.keySet());
    // After a restore, record the minimum feature level. If the cluster's level is higher, the node
    // learns that when it registers.
    int firstLevel = restored.isEmpty() ? FeatureLevel.supported() : FeatureLevel.ISOLATION;
    write(State.BOOTSTRAPPED, ClusterId.of(disks), firstLevel);
  }

  /**
   * Returns the recovery plan from which the cluster was bootstrapped, or an empty string if there
   * is none or this disk joined later.
   */
  public String restorePoint() {
    return restorePoint;
  }

  /**
   * Records that this disk now belongs to a recovered cluster with a new ID.
   *
   * @param staged the shards that restart with this node as their only voter
   * @param shards the number of shards in the cluster
   */
  public synchronized void recover(
      String newId, String plan, String selfId, Set<Integer> staged, int shards)
      throws IOException {
    restorePoint = plan;
    firstDisks = new TreeMap<>();
    staged.forEach(shard -> firstVoters.put(shard, List.of(selfId)));
    pending.addAll(staged);
    // Mark every shard as already created, so that a lagging parent that replays a split cannot
    // recreate a shard that has restarted with different voters.
    IntStream.range(0, shards).forEach(shard -> firstVoters.putIfAbsent(shard, List.of()));
    write(State.BOOTSTRAPPED, newId, Math.max(level, FeatureLevel.ISOLATION));
  }

  /** Records that this empty disk is joining an existing cluster. */
  public synchronized void join() throws IOException {
    write(State.JOINED, clusterId, level);
  }

  /** Records the cluster ID, and the feature level that a binary must support to use this disk. */
  public synchronized void belongsTo(String id, int neededLevel) throws IOException {
    if (!id.equals(clusterId) || neededLevel > level) {
      write(state, id, Math.max(level, neededLevel));
    }
  }

  /**
   * Records that a shard's log has been created on this disk. From then on, a missing log indicates
   * data loss.
   */
  public synchronized void started(int shard) throws IOException {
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
    DurableFiles.write(file, properties, "How this disk became part of its cluster. Do not edit.");
    clusterId = nextId;
    level = nextLevel;
    state = next;
  }

  int level() {
    return level;
  }
}
