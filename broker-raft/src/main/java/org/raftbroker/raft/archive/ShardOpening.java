package org.raftbroker.raft.archive;

import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.command.Command.AdoptSubjects;
import org.raftbroker.raft.command.Command.AdoptedSubject;
import org.raftbroker.raft.command.Command.OpenArchive;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.Catalog.ArchivedShard;
import org.raftbroker.storage.Catalog.ArchivedSubject;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.Incarnation;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Opens a shard's log. Before the log gives out its first id, the catalog is asked which ids
 * earlier logs gave out. The leader does this on its archiver's thread. Each step finds out from
 * log and catalog how far the opening has come, so another leader can continue at any point.
 *
 * <ol>
 *   <li>The log gets its incarnation: 1 if the catalog does not know the shard; one more than the
 *       newest if it does, and the node was started to recover from the archive. From here on the
 *       log can be distinguished from any other.
 *   <li>The cluster claims both databases; a new cluster also creates them.
 *   <li>The catalog begins the incarnation. In the same transaction, it skips as many ids of every
 *       subject as can have been given out without being archived.
 *   <li>The log adopts the subjects of the catalog.
 *   <li>The log is opened. Subjects that the catalog lacks begin above {@link
 *       ArchiveState#idFloor}.
 * </ol>
 *
 * <p>A shard that has run without an archive only claims the databases and opens, see {@link
 * #enable}.
 */
record ShardOpening(ReplicatedShard shard, ArchiveContext context) {
  private static final Logger log = LoggerFactory.getLogger(ShardOpening.class);

  private static final int PAGE_SUBJECTS = 500;

  /** Most reserved runs in one log entry, which then has some hundred KiB. */
  static final int MAX_RUNS = 20_000;

  /** Opens the shard completely, or throws an {@link ArchiveException} that says why not. */
  void open() throws InterruptedException {
    Optional<ArchivedShard> known = context.catalog().shard(shard.number());
    Incarnation incarnation = shard.reader().archive().incarnation();
    if (incarnation.number() == 0) {
      long logId = ThreadLocalRandom.current().nextLong();
      context
          .proposals(shard)
          .propose(new AdoptSubjects(new Incarnation(number(known), logId), List.of()));
      incarnation = shard.reader().archive().incarnation();
      if (incarnation.number() == 0) {
        throw new ArchiveException(
            String.format(
                "shard %s has messages from a time without an archive, which can be added only from feature level 3 on; set archive.enabled to false, and finalize the upgrade first",
                shard.number()));
      }
    }
    if (!context.ownership().claim(incarnation.number() == 1)) {
      return;
    }
    context
        .catalog()
        .open(shard.number(), incarnation, known.isEmpty() ? 0 : ArchiveState.SKIPPED_IDS);
    long subjects = adopt(incarnation);
    context.proposals(shard).propose(new OpenArchive(incarnation.number()));
    if (incarnation.number() > 1) {
      report(subjects, known);
    }
    log.atInfo()
        .addKeyValue("shard", shard.number())
        .addKeyValue("incarnation", incarnation.number())
        .log("shard opened with an archive");
  }

  /** Opens the archive of a running shard. Resynchronization then fills both databases. */
  void enable() throws InterruptedException {
    if (!context.ownership().claim(true)) {
      return;
    }
    // All shards get the same log ID, because the catalog derives a split shard's from its root.
    Incarnation incarnation = new Incarnation(1, context.ownership().archiveId().hashCode());
    context
        .proposals(shard)
        .proposeAll(
            List.of(
                new AdoptSubjects(incarnation, List.of()), new OpenArchive(incarnation.number())));
    log.atInfo().addKeyValue("shard", shard.number()).log("archive enabled");
  }

  /** Returns the number of the incarnation to begin. */
  private long number(Optional<ArchivedShard> known) {
    if (known.isEmpty()) {
      return 1;
    }
    if (!context.recover()) {
      throw new ArchiveException(
          String.format(
              "shard %s is empty on this cluster, but the catalog has %s subjects of it; to"
                  + " continue with them, start the nodes with --recover-from-archive; to start"
                  + " empty, name another schema and keyspace (postgres.schema,"
                  + " cassandra.keyspace)",
              shard.number(), known.get().subjects()));
    }
    return known.get().incarnation() + 1;
  }

  private long adopt(Incarnation incarnation) throws InterruptedException {
    long adopted = 0;
    String last = "";
    while (true) {
      List<ArchivedSubject> page = context.catalog().subjects(shard.number(), last, PAGE_SUBJECTS);
      if (page.isEmpty()) {
        return adopted;
      }
      Map<Subject, List<ReservedRange>> reserved =
          context.catalog().reserved(page.stream().map(ArchivedSubject::subject).toList());
      for (AdoptSubjects entry : entries(incarnation, page, reserved)) {
        context.proposals(shard).propose(entry);
      }
      adopted += page.size();
      last = page.get(page.size() - 1).subject().name();
      log.atInfo()
          .addKeyValue("shard", shard.number())
          .addKeyValue("subjects", adopted)
          .log("subjects taken over from the archive");
    }
  }

  /**
   * Divides subjects among log entries. If clients mix publishing and reserving, a single subject
   * can have more reserved runs than one entry can hold.
   */
  static List<AdoptSubjects> entries(
      Incarnation incarnation,
      List<ArchivedSubject> subjects,
      Map<Subject, List<ReservedRange>> reserved) {
    List<AdoptSubjects> entries = new ArrayList<>();
    List<AdoptedSubject> entry = new ArrayList<>();
    int runsInEntry = 0;
    for (ArchivedSubject known : subjects) {
      List<ReservedRange> runs = reserved.getOrDefault(known.subject(), List.of());
      int from = 0;
      do {
        int to = Math.min(runs.size(), from + MAX_RUNS - runsInEntry);
        entry.add(new AdoptedSubject(known, runs.subList(from, to), from > 0));
        runsInEntry += to - from;
        from = to;
        if (runsInEntry == MAX_RUNS) {
          entries.add(new AdoptSubjects(incarnation, entry));
          entry.clear();
          runsInEntry = 0;
        }
      } while (from < runs.size());
    }
    if (!entry.isEmpty()) {
      entries.add(new AdoptSubjects(incarnation, entry));
    }
    return entries;
  }

  /** Reports to the operator what the recovery could not restore. */
  private void report(long subjects, Optional<ArchivedShard> before) {
    log.atWarn()
        .addKeyValue("shard", shard.number())
        .addKeyValue("subjects", subjects)
        .addKeyValue("skippedIds", ArchiveState.SKIPPED_IDS)
        .addKeyValue(
            "lastArchivedAt",
            before
                .filter(known -> known.archivedAtMillis() > 0)
                .map(known -> Instant.ofEpochMilli(known.archivedAtMillis()).toString())
                .orElse("never"))
        .addKeyValue("notArchivedThen", before.map(ArchivedShard::backlogMessages).orElse(0L))
        .log(
            "shard recovered from the archive; messages that were not archived are lost: those"
                + " counted here, and all that were published after lastArchivedAt");
  }
}
