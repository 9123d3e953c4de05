package org.raftbroker.raft.replica;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Properties;
import java.util.UUID;
import org.raftbroker.raft.health.Disk;
import org.raftbroker.raft.health.DiskBudget;
import org.raftbroker.raft.health.DiskConfig;
import org.raftbroker.storage.ShardPhase;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * All files that a node keeps on disk. One process uses the directory at a time. It is permanently
 * bound to one node, cluster and initial shard count, because its files depend on all three.
 *
 * <pre>
 * node.properties   the owner of the data, and the name of this disk
 * bootstrap         how this disk joined the cluster; the cluster's ID and feature level
 * cluster-time      the last known cluster time
 * lock              held by the running process
 * raft/UUID/        a shard's log, votes and snapshots (Ratis)
 * store/N/1         shard N's store (RocksDB); each installed snapshot increments the number
 * term/N            the highest term in which shard N's replica voted
 * quarantine/N      marks shard N as corrupt or new, and records its rebuild progress
 * checkpoints/ID    a checkpoint that a backup is copying
 * staging/N         shard N while it is being restored, or split from its parent
 * warm-up           a temporary store, while the node warms up
 * probe, ballast    see {@link Disk}
 * librocksdbjni…    RocksDB's native library, unpacked at each start
 * </pre>
 */
public final class DataDirectory implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(DataDirectory.class);

  /** The directory entries that a node overwrites or deletes. */
  private static final List<String> OWN_ENTRIES =
      List.of(
          "raft",
          "store",
          "term",
          "quarantine",
          "checkpoints",
          "staging",
          "warm-up",
          "probe",
          "ballast",
          "bootstrap",
          "cluster-time",
          "force-new-cluster");

  private static final int SETGID = 02000;
  private static final int STICKY = 01000;
  private static final int GROUP_ACCESS = 0070;
  private static final int OTHER_ACCESS = 0007;

  private static final String SHARDS = "shards";
  private static final String ARCHIVE = "archive";
  private static final String DISK = "disk";

  private final Path root;
  private final FileChannel lockFile;
  private final String name;
  private final BootstrapRecord bootstrap;
  private final Disk disk;

  private DataDirectory(
      Path root, FileChannel lockFile, String name, BootstrapRecord bootstrap, Disk disk) {
    this.bootstrap = bootstrap;
    this.name = name;
    this.root = root;
    this.lockFile = lockFile;
    this.disk = disk;
  }

  /**
   * Opens the directory; creates it if necessary.
   *
   * @param archive whether archiving is enabled
   * @throws IOException if the directory cannot be used, is in use, belongs to another node, or
   *     needs a newer version; the message says what to do
   */
  public static DataDirectory open(
      Path root, String cluster, String nodeId, int shards, boolean archive, DiskConfig disk)
      throws IOException {
    Files.createDirectories(root);
    FileChannel lockFile = lock(root);
    try {
      Properties wanted = new Properties();
      wanted.setProperty("cluster", cluster);
      wanted.setProperty("node", nodeId);
      wanted.setProperty(SHARDS, Integer.toString(shards));
      wanted.setProperty(ARCHIVE, Boolean.toString(archive));
      Path file = root.resolve("node.properties");
      if (Files.exists(file)) {
        wanted = check(wanted, file, BootstrapRecord.read(root.resolve("bootstrap")).level());
      } else {
        requireUnused(root);
        wanted.setProperty(DISK, UUID.randomUUID().toString());
        DurableFiles.write(file, wanted, "The owner of this data. Do not edit.");
      }
      makePrivate(root);
      return new DataDirectory(
          root,
          lockFile,
          wanted.getProperty(DISK),
          BootstrapRecord.read(root.resolve("bootstrap")),
          new Disk(root, disk));
    } catch (IOException | RuntimeException e) {
      lockFile.close();
      throw e;
    }
  }

  private static void requireUnused(Path root) throws IOException {
    for (String entry : OWN_ENTRIES) {
      if (Files.exists(root.resolve(entry), LinkOption.NOFOLLOW_LINKS)) {
        throw new IOException(
            ("%s contains \"%s\" but no node.properties, so its owner is unknown; restore"
                    + " that file, or use an empty directory (node.dataDir)")
                .formatted(root, entry));
      }
    }
  }

  /**
   * Makes the directory inaccessible to other users. The group of a setgid directory keeps its
   * access, because Kubernetes grants a pod's {@code fsGroup} access that way. A shared directory
   * such as /tmp is left unchanged. If the directory is shared or owned by another user, the
   * launcher's umask protects the files instead.
   */
  private static void makePrivate(Path root) throws IOException {
    int mode = (Integer) Files.getAttribute(root, "unix:mode");
    int denied = (mode & SETGID) == 0 ? GROUP_ACCESS | OTHER_ACCESS : OTHER_ACCESS;
    if ((mode & denied) != 0 && (mode & STICKY) == 0) {
      try {
        Files.setAttribute(root, "unix:mode", mode & ~denied);
      } catch (IOException e) {
        log.atWarn()
            .addKeyValue("why", e.getMessage())
            .log(
                "cannot restrict the permissions of node.dataDir; make this node's user its owner");
      }
    }
  }

  private static FileChannel lock(Path root) throws IOException {
    FileChannel channel =
        FileChannel.open(root.resolve("lock"), StandardOpenOption.CREATE, StandardOpenOption.WRITE);
    FileLock lock;
    try {
      lock = channel.tryLock();
    } catch (OverlappingFileLockException e) {
      lock = null; // already held by this process
    }
    if (lock == null) {
      channel.close();
      throw new IOException(
          root
              + " is in use by another process; stop it, or give this node its own"
              + " directory (node.dataDir)");
    }
    return channel;
  }

  private static Properties check(Properties wanted, Path file, int level) throws IOException {
    Properties found = DurableFiles.read(file);
    if (!wanted.getProperty(SHARDS).equals(found.getProperty(SHARDS))) {
      throw new IOException(
          String.format(
              "%s belongs to a cluster that was bootstrapped with shards \"%s\", but the"
                  + " configuration has \"%s\"; restore the original cluster.shards, even after"
                  + " a split: only 'brokerctl cluster split' adds shards",
              file.getParent(), found.getProperty(SHARDS), wanted.getProperty(SHARDS)));
    }
    boolean addsArchive =
        Boolean.parseBoolean(wanted.getProperty(ARCHIVE))
            && !Boolean.parseBoolean(found.getProperty(ARCHIVE));
    if (addsArchive && level < ShardPhase.INITIALIZED_LEVEL) {
      throw new IOException(
          String.format(
              "%s belongs to a cluster at feature level %s, but enabling the archive"
                  + " requires level %s; start without archive.enabled, and run 'brokerctl"
                  + " cluster finalize' first",
              file.getParent(), level, ShardPhase.INITIALIZED_LEVEL));
    }
    if (addsArchive) {
      wanted.remove(
          ARCHIVE); // the file stays as it is, so that an incomplete rollout can be undone
    }
    for (String key : wanted.stringPropertyNames()) {
      if (!wanted.getProperty(key).equals(found.getProperty(key))) {
        throw new IOException(
            String.format(
                "%s belongs to %s \"%s\", but the configuration has \"%s\"; this value is"
                    + " immutable: restore the original value, or use an empty directory"
                    + " (node.dataDir)",
                file.getParent(), key, found.getProperty(key), wanted.getProperty(key)));
      }
    }
    return found;
  }

  /**
   * Returns the directory's random identifier. The identifier changes if the node loses its disk.
   */
  public String disk() {
    return name;
  }

  /** Returns the monitor of the disk's free space and latency. */
  public Disk diskMonitor() {
    return disk;
  }

  /** Returns the space budget of the directory's disk. */
  public DiskBudget budget() {
    return disk.budget();
  }

  /** Returns the ID of the cluster that the data belongs to; empty while it is unknown. */
  public String clusterId() {
    return bootstrap.clusterId();
  }

  /** Returns the feature level that a binary must support to use this disk. */
  public int level() {
    return bootstrap.level();
  }

  public Path clusterTimeFile() {
    return root.resolve("cluster-time");
  }

  public BootstrapRecord bootstrap() {
    return bootstrap;
  }

  /** Returns the parent directory of all Raft logs. */
  public Path raft() {
    return root.resolve("raft");
  }

  public StoreDirectory store(int shard) {
    return new StoreDirectory(root.resolve("store").resolve(Integer.toString(shard)));
  }

  /** Returns the file that records the highest term of a shard's replica. */
  public Path termFile(int shard) {
    return root.resolve("term").resolve(Integer.toString(shard));
  }

  /** Returns the parent directory of all backup checkpoints. */
  public Path checkpoints() {
    return root.resolve("checkpoints");
  }

  /** Returns the working directory for restores and splits. */
  public Path staging() {
    return root.resolve("staging");
  }

  /** Returns the directory in which a shard's staged replica awaits its first start. */
  public Path staged(int shard) {
    return staging().resolve(Integer.toString(shard));
  }

  public Quarantine quarantine(int shard) {
    return quarantine(root, shard);
  }

  /** Returns a shard's quarantine marker without locking the data directory. */
  public static Quarantine quarantine(Path root, int shard) {
    return new Quarantine(root.resolve("quarantine").resolve(Integer.toString(shard)));
  }

  @Override
  public void close() throws IOException {
    disk.close();
    lockFile.close();
  }
}
