package org.raftbroker.backup;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import java.io.IOException;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.backup.Backup.Segment;
import org.raftbroker.proto.backup.LogSegment;
import org.raftbroker.proto.backup.Manifest;
import org.raftbroker.proto.backup.StoredFile;

/**
 * Stores one cluster's backups. Objects are immutable, and a backup exists only once its manifest
 * is written, so an interrupted backup does not affect other backups. Each object ends with the
 * SHA-256 of its name and content. Thread-safe; every method blocks.
 *
 * <pre>
 * backups/TIME            the manifest of a backup
 * unfinished/TIME         the manifest of a running or interrupted backup; protects its files
 * files/TAG.N             part N of a checkpoint file; shared between backups
 * logs/TIME/NUMBER-UNTIL  a segment of a backup's log
 * recoveries/TIME-TOTAL   records a recovery; TOTAL is the cumulative number of skipped IDs
 * damaged/TAG.N           a part that failed verification; the next backup writes it again
 * readers/                see {@link ReaderLeases}
 * </pre>
 */
public final class Repository implements AutoCloseable {
  /**
   * The size of the parts into which files are split. A part must fit in memory, and larger parts
   * would save few requests.
   */
  private static final int PART_BYTES = 8 << 20;

  private static final int HASH_BYTES = 32;

  private static final String BACKUPS = "backups/";
  private static final String UNFINISHED = "unfinished/";
  private static final String FILES = "files/";
  private static final String LOGS = "logs/";
  private static final String DAMAGED = "damaged/";

  private static final String RECOVERIES = "recoveries/";

  /**
   * The timestamp format for object names. It sorts chronologically and avoids colons, which some
   * file systems reject.
   */
  private static final DateTimeFormatter TIME =
      DateTimeFormatter.ofPattern("uuuuMMdd'T'HHmmss.SSSX").withZone(ZoneOffset.UTC);

  private static final String TIME_SHAPE = "[0-9]{8}T[0-9]{6}\\.[0-9]{3}Z";

  /** The regular expression that matches valid part names. */
  private static final String PART_SHAPE = "[0-9a-f]{32}\\.[0-9]+";

  private final ObjectStore store;
  private final String location;
  private final ReaderLeases leases;

  /** A byte range of a file that is stored as one object. */
  public record Part(String name, long offset, int bytes) {
    public static List<Part> of(StoredFile file) {
      List<Part> parts = new ArrayList<>();
      for (long offset = 0; offset < file.getBytes(); offset += PART_BYTES) {
        int bytes = (int) Math.min(PART_BYTES, file.getBytes() - offset);
        parts.add(new Part(file.getTag() + "." + parts.size(), offset, bytes));
      }
      return parts;
    }
  }

  Repository(ObjectStore store, String location) {
    this.store = store;
    this.location = location;
    this.leases = new ReaderLeases(store, InstantSource.system());
  }

  /**
   * Opens a repository in a directory or at {@code s3://BUCKET/PREFIX}. A missing directory is
   * created by the first backup.
   */
  public static Repository at(String location) throws IOException {
    if (location.startsWith(S3Store.SCHEME)) {
      return new Repository(new S3Store(location), location);
    }
    if (location.isEmpty() || location.matches("[A-Za-z0-9]+:/.*")) {
      throw new BackupException(
          "\""
              + location
              + "\" is not a valid backup target; specify a directory or s3://BUCKET/PREFIX");
    }
    return new Repository(new DirectoryStore(Path.of(location)), location);
  }

  /** Returns the times of the finished backups. */
  public NavigableSet<Instant> times() throws IOException {
    return timesIn(BACKUPS);
  }

  /** Like {@link #times}, but fails if there are none. */
  public NavigableSet<Instant> requireTimes() throws IOException {
    NavigableSet<Instant> times = times();
    if (times.isEmpty()) {
      throw new BackupException(
          location
              + " contains no completed backup; specify a location that \"brokerctl backup create\" has"
              + " written to");
    }
    return times;
  }

  private NavigableSet<Instant> timesIn(String folder) throws IOException {
    NavigableSet<Instant> times = new TreeSet<>();
    for (String path : store.list(folder)) {
      String name = path.replaceFirst("/.*", "");
      if (name.matches(TIME_SHAPE)) {
        times.add(TIME.parse(name, Instant::from));
      }
    }
    return times;
  }

  public Backup backup(Instant time) throws IOException {
    Manifest manifest = Manifest.parseFrom(get(BACKUPS + TIME.format(time)));
    if (!manifest.getUnknownFields().asMap().isEmpty()) {
      throw new BackupException(
          "backup " + time + " was written by a newer version; use that version");
    }
    requireHexadecimalTags(manifest);
    return new Backup(time, manifest, log(time));
  }

  /**
   * Validates the manifest's file tags. Tags are used in paths, so a malicious node or manifest
   * could otherwise escape the target directory.
   */
  private static void requireHexadecimalTags(Manifest manifest) throws BackupException {
    for (StoredFile file : Backup.files(manifest)) {
      if (!file.getTag().matches("[0-9a-f]{1,64}")) {
        throw new BackupException(
            "the file tag \"%s\" is not 1 to 64 hexadecimal digits; check the node or backup that supplied it"
                .formatted(file.getTag()));
      }
    }
  }

  private List<Segment> log(Instant backup) throws IOException {
    return List.copyOf(logSizes(backup).keySet());
  }

  /** Returns the listed sizes of a backup's log segments, oldest first. */
  Map<Segment, Long> logSizes(Instant backup) throws IOException {
    Map<Segment, Long> log = new LinkedHashMap<>();
    for (Map.Entry<String, Long> object : store.sizes(logOf(backup)).entrySet()) {
      if (object.getKey().matches("[0-9]{10}-" + TIME_SHAPE)) {
        String[] parts = object.getKey().split("-", 2);
        Instant until = TIME.parse(parts[1], Instant::from);
        log.put(new Segment(Long.parseLong(parts[0]), until), object.getValue());
      }
    }
    return log;
  }

  /**
   * Returns the restore point for a point in time.
   *
   * @param moment the target time, or null for the latest restorable time. That time is not
   *     necessarily in the newest backup, because an older backup may still be tailing the log
   * @throws BackupException if no backup covers the time; the message lists the nearest restorable
   *     times
   */
  public RestorePoint point(@Nullable Instant moment) throws IOException {
    NavigableSet<Instant> times = requireTimes();
    RestorePoint furthest = null;
    for (Instant time : (moment == null ? times : times.headSet(moment, true)).descendingSet()) {
      Instant until = Backup.until(time, log(time));
      if (moment != null && !until.isBefore(moment)) {
        return new RestorePoint(time, moment);
      }
      if (furthest == null || until.isAfter(furthest.until())) {
        furthest = new RestorePoint(time, until);
      }
    }
    if (moment == null) {
      return Objects.requireNonNull(furthest);
    }
    String nearest =
        Stream.of(furthest == null ? null : furthest.until(), times.higher(moment))
            .filter(Objects::nonNull)
            .map(Instant::toString)
            .collect(Collectors.joining(" or "));
    throw new BackupException(
        "no backup in %s covers %s; the nearest restore point is %s"
            .formatted(location, moment, nearest));
  }

  /** Records a recovery, so that another recovery from the same backup does not reuse its IDs. */
  public void recordRecovery(Instant time, long skippedIds) throws IOException {
    put(RECOVERIES + TIME.format(time) + "-" + skippedIds, ByteString.EMPTY);
  }

  /**
   * Returns the highest cumulative count of skipped IDs among the recoveries since the given time,
   * or 0 if there was no recovery.
   */
  public long skippedIdsSince(Instant time) throws IOException {
    return store.list(RECOVERIES).stream()
        .filter(name ->
            name.matches(TIME_SHAPE + "-[0-9]{1,18}") && name.compareTo(TIME.format(time)) > 0)
        .mapToLong(name -> Long.parseLong(name.substring(name.indexOf('-') + 1)))
        .max()
        .orElse(0);
  }

  /** Returns the manifest of the latest backup if it is unfinished, or null otherwise. */
  public @Nullable Manifest interrupted() throws IOException {
    Instant time = timesIn(UNFINISHED).pollLast();
    boolean isLatest = time != null && times().ceiling(time) == null;
    ByteString content = isLatest ? intact(UNFINISHED + TIME.format(time)) : null;
    return content == null ? null : Manifest.parseFrom(content);
  }

  /** Begins a backup, and returns the names of the parts that need not be uploaded again. */
  public Set<String> begin(Instant time, Manifest manifest) throws IOException {
    requireHexadecimalTags(manifest);
    requireNotSuperseded(manifest.getClusterId());
    put(UNFINISHED + TIME.format(time), manifest.toByteString());
    Set<String> stored = completeParts(manifest);
    stored.removeAll(store.list(DAMAGED));
    return stored;
  }

  /**
   * Rejects a cluster that a recovery has replaced, because its backups would displace the
   * recovered cluster's backups.
   */
  private void requireNotSuperseded(String clusterId) throws IOException {
    String newestId = null;
    for (Instant time : times().descendingSet()) {
      ByteString content = intact(BACKUPS + TIME.format(time));
      String id = content == null ? null : Manifest.parseFrom(content).getClusterId();
      newestId = newestId == null ? id : newestId;
      if (clusterId.equals(newestId)) {
        return;
      }
      if (clusterId.equals(id)) {
        throw new BackupException(
            "%s contains newer backups of cluster %s, which was recovered from this cluster (%s); stop this cluster, or give it its own target"
                .formatted(location, newestId, clusterId));
      }
    }
  }

  /**
   * Fails if an object that a restore needs is missing, truncated or offline. It is read only if it
   * is absent from the listing or has an unexpected size.
   */
  public void requireComplete(Backup backup, Instant until) throws IOException {
    List<Segment> segments = backup.logUntil(until);
    leases.acquire(UUID.randomUUID().toString());
    try {
      Set<String> suspects = new TreeSet<>(partNames(backup.manifest()));
      suspects.removeAll(completeParts(backup.manifest()));
      for (String part : suspects) {
        get(FILES + part); // throws a descriptive error if the part is missing or corrupt
      }
      Map<Segment, Long> sizes = logSizes(backup.time());
      for (Segment segment : segments) {
        if (sizes.getOrDefault(segment, 0L) < HASH_BYTES) {
          get(nameOf(backup.time(), segment));
        }
      }
    } finally {
      leases.release();
    }
  }

  /** Returns the parts of a backup that exist with the right size. */
  private Set<String> completeParts(Manifest manifest) throws IOException {
    Map<String, Long> sizes = store.sizes(FILES);
    return Backup.files(manifest).stream()
        .flatMap(file -> Part.of(file).stream())
        .filter(part -> sizes.getOrDefault(part.name, 0L) == part.bytes + HASH_BYTES)
        .map(Part::name)
        .collect(Collectors.toCollection(TreeSet::new));
  }

  /** Marks a part as corrupt, so that later backups do not reuse it. */
  void markDamaged(Part part) throws IOException {
    put(DAMAGED + part.name, ByteString.EMPTY);
  }

  /** Removes the corruption markers of parts that were written again or pruned. */
  private void clearDamageMarks() throws IOException {
    for (String part : store.list(DAMAGED)) {
      if (intact(DAMAGED + part) != null
          && (intact(FILES + part) != null || store.get(FILES + part) == null)) {
        store.discard(DAMAGED + part);
      }
    }
  }

  /** Returns the times of the backups that have a log, but have lost their manifest. */
  public NavigableSet<Instant> timesWithoutManifest() throws IOException {
    // List the objects in the order in which a backup writes them, so that a backup in progress is
    // not reported as damaged.
    NavigableSet<Instant> candidates = timesIn(LOGS);
    candidates.removeAll(timesIn(UNFINISHED));
    candidates.removeAll(times());
    NavigableSet<Instant> lost = new TreeSet<>();
    for (Instant time : candidates) {
      if (log(time).stream().anyMatch(segment -> segment.number() == 0)) {
        lost.add(time);
      }
    }
    return lost;
  }

  /** Returns the leases with which readers suspend pruning. */
  public ReaderLeases leases() {
    return leases;
  }

  /**
   * Makes a backup visible, after its parts and the first segments of its log have been uploaded.
   */
  public void finish(Instant time, Manifest manifest) throws IOException {
    if (!timesIn(UNFINISHED).contains(time)
        || !completeParts(manifest).equals(partNames(manifest))) {
      throw new BackupException(
          "files belonging to backup %s were deleted while it was being written; create it again"
              .formatted(time));
    }
    clearDamageMarks();
    put(BACKUPS + TIME.format(time), manifest.toByteString());
    store.discard(UNFINISHED + TIME.format(time));
  }

  /** Abandons an unfinished backup. Its parts stay until {@link #prune}. */
  private void abandon(Instant time) throws IOException {
    if (!times().contains(time)) { // the writer may have failed after finishing the backup
      deleteLog(time);
    }
    store.delete(UNFINISHED + TIME.format(time));
  }

  /**
   * Deletes a backup's log segments, newest first, so that an interruption leaves no gap in the
   * log.
   */
  private void deleteLog(Instant backup) throws IOException {
    List<Segment> log = log(backup);
    for (int i = log.size() - 1; i >= 0; i--) {
      store.delete(nameOf(backup, log.get(i)));
    }
  }

  public void put(Part part, ByteString content) throws IOException {
    put(FILES + part.name, content);
  }

  public ByteString get(Part part) throws IOException {
    return get(FILES + part.name);
  }

  public void put(Instant backup, Segment segment, LogSegment entries) throws IOException {
    put(nameOf(backup, segment), entries.toByteString());
  }

  public LogSegment get(Instant backup, Segment segment) throws IOException {
    return LogSegment.parseFrom(get(nameOf(backup, segment)));
  }

  /**
   * Prunes the backups that are older than {@code keep}, both by the caller's clock and relative to
   * the latest restorable time. A single incorrect clock therefore cannot cause a deletion.
   */
  public List<Instant> prune(Duration keep, Instant now) throws IOException {
    Instant latest = point(null).until();
    return prune((latest.isBefore(now) ? latest : now).minus(keep));
  }

  /**
   * Deletes the backups that cannot restore to {@code earliest} or later, along with the files that
   * no remaining backup references. The newest backup is always kept. Writes nothing, so it works
   * on a full disk. Deletes nothing while a reader holds a lease.
   *
   * @return the times of the deleted backups
   */
  public List<Instant> prune(Instant earliest) throws IOException {
    if (leases.isAnyHeld()) {
      return List.of();
    }
    // List the objects in the order in which a backup writes them, so that the files of a backup in
    // progress are not deleted.
    Set<String> unused = store.list(FILES);
    NavigableSet<Instant> unfinished = timesIn(UNFINISHED);
    NavigableSet<Instant> finished = requireTimes();
    Instant furthest = point(null).backup();
    List<Instant> old = new ArrayList<>();
    Set<String> released = new HashSet<>();
    for (Instant time : finished) {
      boolean isNewest = time.equals(furthest) || time.equals(finished.last());
      if (!isNewest
          && time.isBefore(earliest)
          && Backup.until(time, log(time)).isBefore(earliest)) {
        old.add(time);
        released.addAll(partsOfIntact(BACKUPS + TIME.format(time)));
      } else {
        unused.removeAll(partNames(backup(time).manifest()));
      }
    }
    for (Instant time : unfinished) {
      boolean hasSuccessor = time.isBefore(finished.last()) || time.isBefore(unfinished.last());
      if (time.isBefore(earliest) && hasSuccessor) {
        released.addAll(partsOfIntact(UNFINISHED + TIME.format(time)));
        abandon(time);
      } else {
        unused.removeAll(partNames(Manifest.parseFrom(get(UNFINISHED + TIME.format(time)))));
      }
    }
    for (Instant time : timesWithoutManifest().headSet(earliest)) {
      deleteLog(time);
    }
    for (Instant time : old) {
      deleteLog(time);
      store.delete(BACKUPS + TIME.format(time));
    }
    for (String part : unused) {
      // Delete only files that a manifest or a valid checksum identifies as backup parts, because
      // the target may contain unrelated files.
      if (released.contains(part) || (part.matches(PART_SHAPE) && intact(FILES + part) != null)) {
        store.delete(FILES + part);
      }
    }
    clearDamageMarks();
    return old;
  }

  private Set<String> partsOfIntact(String manifest) throws IOException {
    ByteString content = intact(manifest);
    return content == null ? Set.of() : partNames(Manifest.parseFrom(content));
  }

  /** Returns an object's content, or null if it is missing, or its checksum does not match. */
  private @Nullable ByteString intact(String name) throws IOException {
    try {
      return get(name);
    } catch (BackupException.Damaged e) {
      return null;
    }
  }

  private static Set<String> partNames(Manifest manifest) {
    Set<String> names = new HashSet<>();
    Backup.files(manifest).stream()
        .flatMap(file -> Part.of(file).stream())
        .forEach(part -> names.add(part.name));
    return names;
  }

  private static String logOf(Instant backup) {
    return LOGS + TIME.format(backup) + "/";
  }

  private static String nameOf(Instant backup, Segment segment) {
    return String.format(
        Locale.ROOT, "%s%010d-%s", logOf(backup), segment.number(), TIME.format(segment.until()));
  }

  private void put(String name, ByteString content) throws IOException {
    try {
      store.put(name, content.concat(hash(name, content)).toByteArray());
    } catch (IOException e) {
      throw failure("write", name, e);
    }
  }

  private BackupException failure(String operation, String name, IOException cause) {
    return cause instanceof BackupException described
        ? described
        : new BackupException(
            "cannot %s %s in %s: %s".formatted(operation, name, location, cause), cause);
  }

  private ByteString get(String name) throws IOException {
    leases.renew();
    byte[] object;
    try {
      object = store.get(name);
    } catch (IOException e) {
      throw failure("read", name, e);
    }
    if (object == null) {
      throw new BackupException.Damaged(name + " is missing from " + location);
    }
    ByteString whole = UnsafeByteOperations.unsafeWrap(object);
    ByteString content = whole.substring(0, Math.max(0, object.length - HASH_BYTES));
    if (!whole.substring(content.size()).equals(hash(name, content))) {
      throw new BackupException.Damaged(name + " in " + location + " is corrupt");
    }
    return content;
  }

  private static ByteString hash(String name, ByteString content) {
    try {
      MessageDigest sha256 = MessageDigest.getInstance("SHA-256");
      sha256.update(name.getBytes(UTF_8));
      content.asReadOnlyByteBufferList().forEach(sha256::update);
      return ByteString.copyFrom(sha256.digest());
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException("SHA-256 is not available in this JVM", e);
    }
  }

  @Override
  public String toString() {
    return location;
  }

  @Override
  public void close() {
    store.close();
  }
}
