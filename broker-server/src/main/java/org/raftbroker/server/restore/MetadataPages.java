package org.raftbroker.server.restore;

import com.google.protobuf.ByteString;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Timers;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.proto.log.LogMetadataPage;
import org.raftbroker.proto.log.LogMetadataPage.Row;
import org.raftbroker.proto.log.LogMetadataPage.SubjectRow;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.SubjectState;

/**
 * Reads a shard's metadata while the shard is being modified. Page boundaries depend on the rows'
 * keys, so most pages stay the same from one snapshot to the next (content-defined chunking).
 *
 * <p>Subjects are read first, then cursors, dead letters, and then resent messages. A message that
 * changes state during the read is therefore seen twice rather than missed.
 */
final class MetadataPages {
  private static final int READ_ROWS = 1_000;
  private static final int AVERAGE_PAGE_ROWS = 1_024;
  static final int MAX_PAGE_BYTES = 1 << 20;

  /** Keeps subject names that are chosen to end a page from causing a page per row. */
  private static final int MIN_PAGE_BYTES = 4 << 10;

  /** The limit per subject, which has one range per message if their lifetimes vary. */
  private static final int MAX_EVICTED_RANGES = 256;

  private final ShardReader reader;
  private final Consumer<LogMetadataPage> pages;
  private final Map<String, Group> groups = new TreeMap<>();
  private final LogMetadataPage.Builder page = LogMetadataPage.newBuilder();
  private int pageBytes;

  private MetadataPages(ShardReader reader, List<Group> groups, Consumer<LogMetadataPage> pages) {
    this.reader = reader;
    this.pages = pages;
    groups.forEach(group -> this.groups.put(group.name(), group));
  }

  /**
   * Passes all pages to a consumer, the header first. Blocks.
   *
   * @return false if a group was sought or deleted meanwhile, so that its rows are incomplete
   */
  static boolean read(ShardReader reader, Consumer<LogMetadataPage> pages) {
    List<Group> groups = reader.groups("", Group.MAX_COUNT);
    pages.accept(header(reader, groups, reader.lastTimeMillis()));
    new MetadataPages(reader, groups, pages).readAll();
    return areCurrent(reader, groups);
  }

  /** Returns false if any of the groups has been sought or deleted. */
  static boolean areCurrent(ShardReader reader, List<Group> groups) {
    // The rows of an epoch disappear just before the group changes in memory.
    List<Group> after = reader.consistently(view -> view.groups("", Group.MAX_COUNT));
    return epochs(after).containsAll(epochs(groups));
  }

  static Set<Long> epochs(List<Group> groups) {
    return groups.stream().map(Group::epoch).collect(Collectors.toSet());
  }

  static LogMetadataPage header(ShardReader reader, List<Group> groups, long logMillis) {
    return LogMetadataPage.newBuilder()
        .setLogMillis(logMillis)
        .setRetention(reader.retention().toProto())
        .setClusterMap(ByteString.copyFrom(reader.clusterMap().content()))
        .addAllGroups(groups.stream().map(Group::toProto).toList())
        .build();
  }

  /** Passes the cursors of new groups to a consumer, including those that their start implies. */
  static void readCursors(ShardReader reader, List<Group> groups, Consumer<Row> rows) {
    MetadataPages scan = new MetadataPages(reader, groups, page -> {});
    scan.forEachSubject((group, subject) -> {
      Cursor cursor = scan.cursor(group, subject);
      if (!cursor.isEmpty()) {
        rows.accept(cursorRow(subject, cursor).setOwner(group.epoch()).build());
      }
    });
  }

  private void readAll() {
    forEachSubject("", this::addSubject);
    forEachSubject(this::addCursor);
    groups.values().forEach(this::addDeadLetters);
    forEachSubject(this::addResent);
    flush();
  }

  private void forEachSubject(BiConsumer<Group, Subject> action) {
    for (String prefix :
        SubjectPattern.separate(
            groups.values().stream().flatMap(group -> group.prefixes().stream()))) {
      forEachSubject(
          prefix,
          known ->
              reader.groupsOf(known.subject()).stream()
                  .flatMap(current -> Stream.ofNullable(groups.get(current.name())))
                  .forEach(group -> action.accept(group, known.subject())));
    }
  }

  private void forEachSubject(String prefix, Consumer<KnownSubject> action) {
    List<KnownSubject> subjects = reader.subjects(prefix, "", READ_ROWS);
    while (!subjects.isEmpty()) {
      subjects.forEach(action);
      subjects = reader.subjects(prefix, subjects.getLast().subject().name(), READ_ROWS);
    }
  }

  private void addSubject(KnownSubject known) {
    SubjectRow row = subjectRow(reader, known.subject(), known.state());
    if (row.getFirstId() != 0) {
      page.addSubjects(row);
      endRow(row.getSerializedSize(), row.getName().hashCode());
    }
  }

  /** Returns a subject's row, which has only a name if the catalog implies the rest. */
  static SubjectRow subjectRow(ShardReader reader, Subject subject, @Nullable SubjectState state) {
    SubjectRow.Builder row = SubjectRow.newBuilder().setName(subject.name());
    if (state == null) {
      return row.build();
    }
    long knownId = state.stored().messages() == 0 ? state.lastId() : state.evictedId();
    if (state.isUnchecked(state.uncheckedFromId())) {
      knownId = state.uncheckedFromId() - 1;
    }
    if (state.firstId() == 1 && knownId == 0) {
      return row.build();
    }
    row.setFirstId(state.firstId());
    List<EvictedRange> ranges =
        state.evictedId() < state.firstId()
            ? List.of()
            : reader.evictedRanges(subject, state.firstId(), MAX_EVICTED_RANGES);
    if (ranges.size() == MAX_EVICTED_RANGES) {
      knownId = Math.min(knownId, ranges.get(MAX_EVICTED_RANGES - 1).toId());
    }
    for (EvictedRange range : ranges) {
      if (range.fromId() <= knownId) {
        row.addRanges(range.between(range.fromId(), Math.min(knownId, range.toId())).toProto());
      }
    }
    return row.setKnownToId(knownId).build();
  }

  private void addCursor(Group group, Subject subject) {
    Cursor cursor = cursor(group, subject);
    Timers timers = cursor.timers();
    Row.Builder row = cursorRow(subject, cursor);
    if (!cursor.isEmpty()) {
      add(row.setGroup(group.name()).build());
    }
    addTimers(group, subject, cursor, timers);
  }

  private Cursor cursor(Group group, Subject subject) {
    Cursor cursor = reader.cursor(group, subject);
    SubjectState state = cursor.isEmpty() ? reader.subject(subject) : null;
    // If the group started after the subject's last message, save an explicit cursor. A restore
    // would have to search the archive, because the catalog has no publish times.
    if (state != null && state.head().millis() < group.startMillis()) {
      cursor.startAfter(state.lastId());
    }
    return cursor;
  }

  /** Removes a cursor's references to other rows, and returns its row without the group. */
  static Row.Builder cursorRow(Subject subject, Cursor cursor) {
    cursor.clearResent();
    cursor.setTimers(Timers.NONE);
    return Row.newBuilder()
        .setSubject(subject.name())
        .setCursor(cursor.isEmpty() ? ByteString.EMPTY : ByteString.copyFrom(cursor.encode()));
  }

  static Row.Builder timerRow(Subject subject, Cursor.Open timer) {
    return Row.newBuilder()
        .setSubject(subject.name())
        .setTimer(
            LogMetadataPage.Timer.newBuilder()
                .setId(timer.id())
                .setFailures(timer.failures())
                .setDueMillis(timer.dueMillis()));
  }

  /**
   * Saves the messages that had timers when the cursor was read, even if they were resumed since.
   */
  private void addTimers(Group group, Subject subject, Cursor cursor, Timers timers) {
    for (long fromId = timers.firstId(); fromId <= timers.lastId(); ) {
      List<Cursor.Open> unsettled = reader.unsettled(group, subject, fromId, READ_ROWS);
      for (Cursor.Open open : unsettled) {
        if (cursor.unsettled(open.id()) == null) {
          add(timerRow(subject, open).setGroup(group.name()).build());
        }
      }
      fromId =
          unsettled.size() < READ_ROWS ? Long.MAX_VALUE : unsettled.get(READ_ROWS - 1).id() + 1;
    }
  }

  private void addDeadLetters(Group group) {
    List<LogDeadLetter> letters = reader.deadLetters(group, "", 0, READ_ROWS);
    while (!letters.isEmpty()) {
      for (LogDeadLetter listed : letters) {
        LogDeadLetter letter =
            reader.deadLetter(group, Subject.accepted(listed.getSubject()), listed.getId());
        if (letter != null) {
          add(deadLetterRow(letter).setGroup(group.name()).build());
        }
      }
      LogDeadLetter last = letters.getLast();
      letters = reader.deadLetters(group, last.getSubject(), last.getId(), READ_ROWS);
    }
  }

  /**
   * Saves resent dead letters that are still unsettled as dead letters again, because their IDs may
   * be missing from the catalog.
   */
  private void addResent(Group group, Subject subject) {
    // The cursor must reflect every resend whose dead letter was already gone.
    long lastId = reader.consistently(subject, view -> view.cursor(group, subject)).head(0);
    StoredMessage resent = lastId == 0 ? null : reader.resent(group, subject, 1, lastId);
    while (resent != null) {
      add(resentRow(resent).setGroup(group.name()).build());
      resent = reader.resent(group, subject, resent.id() + 1, lastId);
    }
  }

  static Row.Builder resentRow(StoredMessage resent) {
    MessageResponse message = MessageFrame.decode(resent.frame());
    long timeMillis = MessageFrame.publishedAtMillis(resent.frame());
    return deadLetterRow(
            LogDeadLetter.newBuilder()
                .setSubject(resent.subject().name())
                .setId(resent.id())
                .setReason("resent, but not settled before a recovery")
                .setPublishedAtMillis(timeMillis)
                .setDeadLetteredAtMillis(timeMillis)
                .setBody(message.getBody())
                .putAllHeaders(message.getHeadersMap())
                .build())
        .setResent(true);
  }

  static Row.Builder deadLetterRow(LogDeadLetter letter) {
    return Row.newBuilder().setSubject(letter.getSubject()).setDeadLetter(letter);
  }

  private void add(Row row) {
    page.addRows(row);
    endRow(
        row.getSerializedSize(),
        Objects.hash(
            row.getGroup(),
            row.getSubject(),
            row.getDeadLetter().getId() + row.getTimer().getId()));
  }

  private void endRow(int bytes, int keyHash) {
    pageBytes += bytes;
    if (pageBytes >= MAX_PAGE_BYTES
        || (pageBytes >= MIN_PAGE_BYTES && keyHash % AVERAGE_PAGE_ROWS == 0)) {
      flush();
    }
  }

  private void flush() {
    pages.accept(page.build());
    page.clear();
    pageBytes = 0;
  }
}
