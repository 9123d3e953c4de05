package org.raftbroker.server;

import java.util.List;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.SharedArchive;
import org.raftbroker.raft.archive.ArchiveObserver;
import org.raftbroker.raft.archive.Archiver;
import org.raftbroker.server.config.NodeConfig;
import org.raftbroker.storage.cassandra.CassandraArchive;
import org.raftbroker.storage.postgres.PostgresCatalog;
import org.raftbroker.time.BackgroundTasks;
import org.raftbroker.time.Scheduler;

/**
 * The databases that all nodes share, and the archiver that fills them. Used by the thread that
 * owns the node. Its methods work even while a database is down.
 */
final class SharedStorage {
  private final NodeConfig config;
  private final BackgroundTasks tasks;
  private final CassandraArchive archive;
  private final PostgresCatalog catalog;
  private @Nullable Archiver archiver;

  SharedStorage(NodeConfig config, Scheduler scheduler) {
    this.tasks = scheduler.tasks();
    this.config = config;
    this.archive = CassandraArchive.connect(config.cassandra(), scheduler);
    this.catalog =
        new PostgresCatalog(config.postgres(), config.cluster().name(), config.cluster().shards());
  }

  /** Returns the access to the archive that each shard gets. */
  SharedArchive forShards() {
    return new SharedArchive(archive, config.archive().maxBacklogBytes());
  }

  /** Archives the shards that this node leads, and rebuilds empty ones first if {@code recover}. */
  void start(
      ReplicatedShards shards,
      boolean recover,
      LongSupplier clockMillis,
      ArchiveObserver observer) {
    archiver =
        new Archiver(
            shards, archive, catalog, config.archive(), recover, clockMillis, observer, tasks);
    archiver.start();
  }

  /** Migrates both databases to a feature level; fails while one is down. Any thread; blocks. */
  void raiseLevel(int level) {
    catalog.raiseLevel(level); // first, because it keeps older versions from recovering shards
    archive.raiseLevel(level);
  }

  /** Returns the problems that an operator should know of. Any thread. */
  List<String> problems() {
    Archiver running = archiver;
    return running == null ? List.of() : running.problems();
  }

  /** Stops the archiver. Archived messages stay readable. */
  void stopArchiving() {
    if (archiver != null) {
      archiver.close();
    }
  }

  void close() {
    archive.close();
    catalog.close();
  }
}
