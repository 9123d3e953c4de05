package org.raftbroker.raft.archive;

import java.util.List;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.command.Command;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.Catalog.ArchivedShard;
import org.raftbroker.storage.Incarnation;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Initializes (opens) a new shard's archive before the shard assigns its first ID. The log is
 * assigned an incarnation, the cluster creates and claims both databases, and the catalog records
 * the incarnation. The leader performs these steps on its archiver thread, and a new leader can
 * resume after any step.
 *
 * <p>A shard that has run without an archive only claims the databases and opens the archive; see
 * {@link #enable}.
 */
record ShardOpening(ReplicatedShard shard, ArchiveContext context) {
  private static final Logger log = LoggerFactory.getLogger(ShardOpening.class);

  /** Initializes the shard's archive, or throws an {@link ArchiveException} with the reason. */
  void open() throws InterruptedException {

    Incarnation incarnation = shard.reader().archive().incarnation();
    if (incarnation.number() == 0) {
      requireUnknown();
      long logId = ThreadLocalRandom.current().nextLong();
      context.proposals(shard).propose(Command.adoptSubjects(new Incarnation(1, logId), List.of()));
      incarnation = shard.reader().archive().incarnation();
      if (incarnation.number() == 0) {
        throw new ArchiveException(
            String.format(
                "shard %s has messages that predate the archive, and archiving them"
                    + " requires feature level 3; set archive.enabled to false, and finalize the"
                    + " upgrade first",
                shard.number()));
      }
    }
    if (incarnation.number() > 1) {
      throw new ArchiveException(
          "release 1.1 left shard %s partially recovered; start all nodes with empty directories and --recover-from-archive"
              .formatted(shard.number()));
    }
    if (!context.ownership().claim(true)) {
      return;
    }
    context.catalog().open(shard.number(), incarnation);
    context.proposals(shard).propose(Command.openArchive(incarnation.number()));

    log.atInfo()
        .addKeyValue("shard", shard.number())
        .addKeyValue("incarnation", incarnation.number())
        .log("shard opened with an archive");
  }

  /** Enables the archive for a running shard. Resynchronization then fills both databases. */
  void enable() throws InterruptedException {
    if (!context.ownership().claim(true)) {
      return;
    }
    // All shards get the same log ID, because the catalog derives a child shard's log ID from its
    // root shard.
    Incarnation incarnation = new Incarnation(1, context.ownership().archiveId().hashCode());
    context
        .proposals(shard)
        .proposeAll(
            List.of(
                Command.adoptSubjects(incarnation, List.of()),
                Command.openArchive(incarnation.number())));
    log.atInfo().addKeyValue("shard", shard.number()).log("archive enabled");
  }

  private void requireUnknown() {
    Optional<ArchivedShard> known = context.catalog().shard(shard.number());
    if (known.isPresent()) {
      throw new ArchiveException(
          ("shard %s is empty on this cluster, but the catalog contains %s subjects for it; to"
                  + " recover them, start all nodes with empty directories and"
                  + " --recover-from-archive; to start empty, use a different schema and keyspace"
                  + " (postgres.schema, cassandra.keyspace)")
              .formatted(shard.number(), known.get().subjects()));
    }
  }
}
