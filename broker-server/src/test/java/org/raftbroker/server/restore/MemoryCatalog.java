package org.raftbroker.server.restore;

import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Subject;
import org.raftbroker.retention.Recovery;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.Catalog;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.LogPosition;
import org.raftbroker.storage.RecoveryTables;

/** A model of PostgreSQL that can be copied, for a cluster without splits or forgotten subjects. */
final class MemoryCatalog implements Catalog, RecoveryTables {
  boolean isDown;
  boolean failsToDiscard;
  boolean failsToSave;
  boolean supportsDeltas = true;

  /** The size of all pages and deltas that were ever written. */
  long writtenBytes;

  private final String owner;
  private final Map<Integer, LogPosition> shards = new TreeMap<>();
  private final NavigableMap<String, Row> subjects = new TreeMap<>();
  private final List<ReservedRange> reserved = new ArrayList<>();
  private final Map<HashRange, Snapshot> snapshots = new LinkedHashMap<>();
  private final Map<String, byte[]> pages = new HashMap<>();
  private final Map<Long, List<byte[]>> deltas = new HashMap<>();
  private final NavigableMap<Long, Long> recoveries = new TreeMap<>();

  private record Row(int shard, ArchivedSubject subject, long updatedMillis) {}

  MemoryCatalog(String owner) {
    this.owner = owner;
  }

  MemoryCatalog copy(String newOwner) {
    var copy = new MemoryCatalog(newOwner);
    copy.shards.putAll(shards);
    copy.subjects.putAll(subjects);
    copy.reserved.addAll(reserved);
    copy.snapshots.putAll(snapshots);
    copy.pages.putAll(pages);
    deltas.forEach((baseId, all) -> copy.deltas.put(baseId, new ArrayList<>(all)));
    copy.recoveries.putAll(recoveries);
    return copy;
  }

  @Override
  public String archiveId() {
    return owner;
  }

  @Override
  public boolean isClaimedBy(String archiveId) {
    if (isDown || !archiveId.equals(owner)) {
      throw new ArchiveException("down or foreign");
    }
    return true;
  }

  @Override
  public void claim(String archiveId) {
    var _ = isClaimedBy(archiveId);
  }

  @Override
  public void requireRestorable(String archiveId, boolean takesOver) {
    claim(archiveId);
  }

  @Override
  public Optional<ArchivedShard> shard(int shard) {
    return Optional.ofNullable(shards.get(shard))
        .map(
            at -> new ArchivedShard(shard, at.incarnation(), at.logIndex(), at.timeMillis(), 0, 0));
  }

  @Override
  public void open(int shard, Incarnation incarnation) {
    LogPosition known = shards.get(shard);
    if (known == null || known.incarnation() < incarnation.number()) {
      shards.put(
          shard, new LogPosition(shard, incarnation.number(), -1, 0, OptionalLong.of(-1), 0));
      subjects.values().removeIf(row -> row.shard == shard);
      reserved.removeIf(run -> !subjects.containsKey(run.subject().name()));
    } else if (known.incarnation() > incarnation.number()) {
      throw new ArchiveException("taken over");
    }
  }

  private boolean advance(int shard, long logIndex, long millis) {
    LogPosition known = requireNonNull(shards.get(shard));
    if (logIndex >= known.logIndex()) {
      shards.put(
          shard,
          new LogPosition(
              shard,
              known.incarnation(),
              logIndex,
              Math.max(known.timeMillis(), millis),
              OptionalLong.of(logIndex),
              0));
    }
    return logIndex > known.logIndex();
  }

  private void put(int shard, Page page, long millis) {
    page.subjects().forEach(row -> subjects.put(row.subject().name(), new Row(shard, row, millis)));
    for (ReservedRange run : page.reserved()) {
      reserved.removeIf(old -> old.subject().equals(run.subject()) && old.fromId() == run.fromId());
      reserved.add(run);
    }
  }

  @Override
  public void record(ArchiveStep step) {
    if (advance(step.shard(), step.upToIndex(), step.recoveryPointMillis())) {
      put(step.shard(), new Page(step.subjects(), step.reserved()), step.atMillis());
    }
  }

  @Override
  public boolean resynchronize(
      int shard,
      HashRange range,
      ArchiveState state,
      long nowMillis,
      long recoveryPointMillis,
      Iterator<Page> all,
      Predicate<Subject> isForgotten) {
    open(shard, state.incarnation());
    boolean wasBehind = advance(shard, state.archivedIndex(), recoveryPointMillis);
    while (wasBehind && all.hasNext()) {
      put(shard, all.next(), nowMillis);
    }
    return wasBehind;
  }

  @Override
  public List<ArchivedSubject> subjects(int shard, String afterName, int limit) {
    return subjects.tailMap(afterName, false).values().stream()
        .filter(row -> row.shard == shard)
        .map(Row::subject)
        .limit(limit)
        .toList();
  }

  @Override
  public Map<Subject, List<ReservedRange>> reserved(List<Subject> wanted) {
    return reserved.stream()
        .sorted(Comparator.comparingLong(ReservedRange::fromId))
        .collect(Collectors.groupingBy(ReservedRange::subject));
  }

  @Override
  public RecoveryTables recoveryTables() {
    return this;
  }

  @Override
  public boolean heartbeat(int shard, Incarnation incarnation) {
    return shard(shard).filter(known -> known.incarnation() == incarnation.number()).isPresent();
  }

  @Override
  public void advanceRecoveryPoint(int shard, ArchiveState state, long logMillis) {
    if (requireNonNull(shards.get(shard)).logIndex() == state.archivedIndex()) {
      advance(shard, state.archivedIndex(), logMillis);
    }
  }

  @Override
  public boolean hasHeartbeatWithin(Duration period) {
    return false;
  }

  @Override
  public Set<String> pageHashes(HashRange range) {
    return Set.copyOf(pages.keySet());
  }

  @Override
  public void putPage(HashRange range, String sha256, byte[] content) {
    writtenBytes += content.length;
    pages.put(sha256, content);
  }

  @Override
  public boolean supportsDeltas() {
    return supportsDeltas;
  }

  @Override
  public void putDelta(HashRange range, long baseId, int sequence, byte[] content) {
    writtenBytes += content.length;
    deltas.computeIfAbsent(baseId, absent -> new ArrayList<>()).add(sequence, content);
  }

  @Override
  public List<byte[]> deltas(Snapshot snapshot, int fromSequence) {
    return List.of(requireNonNull(deltas.get(snapshot.baseId())).get(fromSequence));
  }

  @Override
  public void deleteUnused(Snapshot saved, Incarnation incarnation) {}

  @Override
  public byte[] page(HashRange range, String sha256) {
    return requireNonNull(pages.get(sha256));
  }

  @Override
  public void save(Snapshot snapshot, Incarnation incarnation) {
    if (failsToSave) {
      throw new ArchiveException("cannot save");
    }
    snapshots.put(snapshot.range(), snapshot);
  }

  @Override
  public void discardSnapshots(HashRange range, Recovery recovery) {
    if (failsToDiscard) {
      throw new ArchiveException("cannot discard");
    }
    snapshots
        .values()
        .removeIf(old ->
            old.range().equals(range)
                && old.takenAtMillis() > recovery.logMillis()
                && old.takenAtMillis() < recovery.timeMillis());
  }

  @Override
  public List<Snapshot> snapshots() {
    return List.copyOf(snapshots.values());
  }

  @Override
  public List<LogPosition> positions() {
    return List.copyOf(shards.values());
  }

  @Override
  public long lastChangeMillis(int shard) {
    return subjects.values().stream()
        .filter(row -> row.shard == shard)
        .mapToLong(Row::updatedMillis)
        .max()
        .orElse(0);
  }

  @Override
  public void recordRecovery(long timeMillis, long skippedIds) {
    recoveries.merge(timeMillis, skippedIds, Math::max);
  }

  @Override
  public long skippedIdsSince(long timeMillis) {
    return recoveries.tailMap(timeMillis).values().stream().reduce(0L, Math::max);
  }

  @Override
  public void raiseLevel(int level) {}

  @Override
  public void close() {}
}
