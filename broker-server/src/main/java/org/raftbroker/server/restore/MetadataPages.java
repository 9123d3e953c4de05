package org.raftbroker.server.restore;

import com.google.protobuf.ByteString;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.stream.Stream;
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
  private static final int MAX_PAGE_BYTES = 1 << 20;

  /** The limit per subject, which has one range per message if their lifetimes vary. */
  private static final int MAX_EVICTED_RANGES = 256;

  private final ShardReader reader;
  private final Consumer<LogMetadataPage> pages;
  private final Map<String, Group> groups = new TreeMap<>();
  private final LogMetadataPage.Builder page = LogMetadataPage.newBuilder();
  private int pageBytes;

  private MetadataPages(ShardReader reader, Consumer<LogMetadataPage> pages) {
    this.reader = reader;
    this.pages = pages;
    reader.groups("", Group.MAX_COUNT).forEach(group -> groups.put(group.name(), group));
  }

  /** Passes all pages to a consumer, the header first. Blocks. */
  static void read(ShardReader reader, Consumer<LogMetadataPage> pages) {
    new MetadataPages(reader, pages).readAll();
  }

  private void readAll() {
    pages.accept(
        LogMetadataPage.newBuilder()
            .setLogMillis(reader.lastTimeMillis())
            .setRetention(reader.retention().toProto())
            .setClusterMap(ByteString.copyFrom(reader.clusterMap().content()))
            .addAllGroups(groups.values().stream().map(Group::toProto).toList())
            .build());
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
      subjects =
          reader.subjects(prefix, subjects.get(subjects.size() - 1).subject().name(), READ_ROWS);
    }
  }

  private void addSubject(KnownSubject known) {
    SubjectState state = known.state();
    long knownId = state.stored().messages() == 0 ? state.lastId() : state.evictedId();
    if (state.isUnchecked(state.uncheckedFromId())) {
      knownId = state.uncheckedFromId() - 1;
    }
    if (state.firstId() == 1 && knownId == 0) {
      return;
    }
    var row =
        LogMetadataPage.SubjectRow.newBuilder()
            .setName(known.subject().name())
            .setFirstId(state.firstId());
    List<EvictedRange> ranges =
        state.evictedId() < state.firstId()
            ? List.of()
            : reader.evictedRanges(known.subject(), state.firstId(), MAX_EVICTED_RANGES);
    if (ranges.size() == MAX_EVICTED_RANGES) {
      knownId = Math.min(knownId, ranges.get(MAX_EVICTED_RANGES - 1).toId());
    }
    for (EvictedRange range : ranges) {
      if (range.fromId() <= knownId) {
        row.addRanges(range.between(range.fromId(), Math.min(knownId, range.toId())).toProto());
      }
    }
    page.addSubjects(row.setKnownToId(knownId));
    endRow(row.build().getSerializedSize(), row.getName().hashCode());
  }

  private void addCursor(Group group, Subject subject) {
    Cursor cursor = reader.cursor(group, subject);
    cursor.clearResent();
    Timers timers = cursor.timers();
    cursor.setTimers(Timers.NONE);
    SubjectState state = reader.subject(subject);
    // If the group started after the subject's last message, save an explicit cursor. A restore
    // could not derive the cursor, because the catalog has no publish times.
    if (cursor.isEmpty() && state != null && state.head().millis() < group.startMillis()) {
      cursor.startAfter(state.lastId());
    }
    if (!cursor.isEmpty()) {
      add(
          Row.newBuilder()
              .setGroup(group.name())
              .setSubject(subject.name())
              .setCursor(ByteString.copyFrom(cursor.encode()))
              .build());
    }
    addTimers(group, subject, cursor, timers);
  }

  /**
   * Saves the messages that had timers when the cursor was read, even if they were resumed since.
   */
  private void addTimers(Group group, Subject subject, Cursor cursor, Timers timers) {
    for (long fromId = timers.firstId(); fromId <= timers.lastId(); ) {
      List<Cursor.Open> unsettled = reader.unsettled(group, subject, fromId, READ_ROWS);
      for (Cursor.Open open : unsettled) {
        if (cursor.unsettled(open.id()) == null) {
          var timer =
              LogMetadataPage.Timer.newBuilder()
                  .setId(open.id())
                  .setFailures(open.failures())
                  .setDueMillis(open.dueMillis());
          add(
              Row.newBuilder()
                  .setGroup(group.name())
                  .setSubject(subject.name())
                  .setTimer(timer)
                  .build());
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
          add(group, letter);
        }
      }
      LogDeadLetter last = letters.get(letters.size() - 1);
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
      MessageResponse message = MessageFrame.decode(resent.frame());
      long timeMillis = MessageFrame.publishedAtMillis(resent.frame());
      add(
          group,
          LogDeadLetter.newBuilder()
              .setSubject(subject.name())
              .setId(resent.id())
              .setReason("resent, but not settled before a recovery")
              .setPublishedAtMillis(timeMillis)
              .setDeadLetteredAtMillis(timeMillis)
              .setBody(message.getBody())
              .putAllHeaders(message.getHeadersMap())
              .build());
      resent = reader.resent(group, subject, resent.id() + 1, lastId);
    }
  }

  private void add(Group group, LogDeadLetter letter) {
    add(
        Row.newBuilder()
            .setGroup(group.name())
            .setSubject(letter.getSubject())
            .setDeadLetter(letter)
            .build());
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
    if (pageBytes >= MAX_PAGE_BYTES || keyHash % AVERAGE_PAGE_ROWS == 0) {
      flush();
    }
  }

  private void flush() {
    pages.accept(page.build());
    page.clear();
    pageBytes = 0;
  }
}
