package org.raftbroker.server.restore;

import com.google.common.hash.Hashing;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.raftbroker.group.Group;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogGroup;
import org.raftbroker.proto.log.LogMetadataPage;
import org.raftbroker.proto.log.LogMetadataPage.Row;
import org.raftbroker.proto.log.LogMetadataPage.SubjectRow;
import org.raftbroker.storage.RecoveryTables;
import org.raftbroker.storage.RecoveryTables.Snapshot;
import org.raftbroker.storage.ShardReader;

/**
 * Writes one base of a shard's metadata snapshot, and the deltas that follow it. It is replaced
 * after any failure, election or split. Confined to one thread, except for {@link #changes};
 * blocks.
 */
final class SnapshotWriter {
  /** Deltas may grow to this size even if the base is smaller. */
  private static final long MIN_DELTA_BYTES = 256 << 10;

  /** Must receive every entry that is applied after this writer was created. */
  final MetadataChanges changes;

  private final ShardReader reader;
  private final HashRange range;
  private final RecoveryTables tables;
  private final long baseId;
  private final List<String> pages = new ArrayList<>();
  private final LogMetadataPage.Builder delta = LogMetadataPage.newBuilder();
  private Set<Long> scannedEpochs = Set.of();
  private boolean isBaseConsistent;
  private long baseMillis;
  private long baseBytes;
  private int bufferedBytes;
  private long deltaBytes;
  private int deltas;

  /**
   * The state of a shard whose pages and deltas are written.
   *
   * @param logMillis the log time of the last entry that it is certain to contain
   */
  record Cut(Snapshot snapshot, long logMillis) {}

  /**
   * @param baseId a unique ID, or 0 to write no deltas
   * @param heapBytes the memory for changes that are not written yet
   */
  SnapshotWriter(
      ShardReader reader, HashRange range, RecoveryTables tables, long baseId, long heapBytes) {
    this.reader = reader;
    this.range = range;
    this.tables = tables;
    this.baseId = baseId;
    // Changes that are being written are still in memory, while new ones arrive.
    this.changes = new MetadataChanges(heapBytes / 2);
    if (baseId == 0) {
      changes.abandon();
    }
  }

  /**
   * Scans all metadata, and writes the pages that are not stored yet. Calls back after each page.
   */
  void writeBase(Runnable onPage) {
    changes.onReached(appliedIndex());
    Set<String> existing = tables.pageHashes(range);
    isBaseConsistent =
        MetadataPages.read(
            reader,
            page -> {
              if (pages.isEmpty()) {
                baseMillis = page.getLogMillis();
                scannedEpochs =
                    page.getGroupsList().stream()
                        .map(LogGroup::getEpoch)
                        .collect(Collectors.toSet());
              }
              byte[] content = page.toByteArray();
              String hash = Hashing.sha256().hashBytes(content).toString();
              if (!existing.contains(hash)) {
                tables.putPage(range, hash, content);
              }
              pages.add(hash);
              baseBytes += content.length;
              onPage.run();
            });
  }

  /**
   * Writes the cursors of groups that were created or sought to a point in time since the last
   * scan.
   */
  void scanNewGroups(Runnable onRow) {
    List<Group> groups = reader.groups("", Group.MAX_COUNT);
    List<Group> added =
        groups.stream()
            .filter(group -> group.hasStartTime() && !scannedEpochs.contains(group.epoch()))
            .toList();
    scannedEpochs = MetadataPages.epochs(groups);
    if (added.isEmpty() || !changes.isComplete()) {
      return;
    }
    MetadataPages.readCursors(
        reader,
        added,
        row -> {
          add(row);
          onRow.run();
        });
  }

  /** Returns a future that completes once {@link #changes} has all that the store has now. */
  CompletableFuture<Void> catchUp() {
    return changes.await(appliedIndex());
  }

  private long appliedIndex() {
    return reader.consistently(ShardReader::journalEnd).logIndex() - 1;
  }

  long baseBytes() {
    return baseBytes;
  }

  /** Returns whether a new base would cost no more than the deltas have, or is unavoidable. */
  boolean isExhausted() {
    return !changes.isComplete() || deltaBytes > Math.max(baseBytes, MIN_DELTA_BYTES);
  }

  /** Frees memory by writing the changes so far. No snapshot refers to them until the next cut. */
  void writeChanges() {
    writeSubjects();
    writeRows(changes.takeRows());
  }

  /**
   * Writes the remaining changes, and returns the snapshot that ends with them. Must follow a
   * {@link #catchUp} after the last scan.
   *
   * @return empty if changes were dropped, or if a group was sought or deleted just now
   */
  Optional<Cut> cut(LongSupplier clockMillis) {
    long logMillis = Math.max(baseMillis, changes.logMillis());
    // Subjects come first, so that no message counts as removed without its settlement.
    writeSubjects();
    List<Group> groups = reader.groups("", Group.MAX_COUNT);
    ByteBuffer header =
        MetadataPages.header(reader, groups, logMillis).toByteString().asReadOnlyByteBuffer();
    Stream<Row> rows = changes.takeRows();
    boolean matchesHeader = MetadataPages.areCurrent(reader, groups);
    writeRows(rows);
    return changes.isComplete() && matchesHeader
        ? Optional.of(
            new Cut(
                new Snapshot(range, clockMillis.getAsLong(), pages, baseId, deltas, header),
                logMillis))
        : Optional.empty();
  }

  /** Returns the base alone, which may repeat messages that were settled during the scan. */
  Optional<Cut> baseOnly(LongSupplier clockMillis) {
    return isBaseConsistent
        ? Optional.of(new Cut(new Snapshot(range, clockMillis.getAsLong(), pages), baseMillis))
        : Optional.empty();
  }

  private void writeSubjects() {
    for (Subject subject : changes.takeSubjects()) {
      if (reader.split().range().contains(subject)) {
        SubjectRow row = MetadataPages.subjectRow(reader, subject, reader.subject(subject));
        delta.addSubjects(row);
        endRow(row.getSerializedSize());
      }
    }
  }

  private void writeRows(Stream<Row> rows) {
    rows.forEach(this::add);
    flush();
  }

  private void add(Row row) {
    delta.addRows(row);
    endRow(row.getSerializedSize());
  }

  private void endRow(int bytes) {
    bufferedBytes += bytes;
    if (bufferedBytes >= MetadataPages.MAX_PAGE_BYTES) {
      flush();
    }
  }

  private void flush() {
    if (bufferedBytes > 0) {
      tables.putDelta(range, baseId, deltas, delta.build().toByteArray());
      deltas++;
      deltaBytes += bufferedBytes;
      delta.clear();
      bufferedBytes = 0;
    }
  }
}
