package org.raftbroker.raft.ratis;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.TextFormat;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import java.util.zip.CRC32C;
import org.raftbroker.group.Group;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.proto.log.LogEntry;
import org.raftbroker.raft.apply.Applied;
import org.raftbroker.raft.apply.Applier;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.storage.GroupReader;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.StoreRows;

/** A golden log file: one {@link LogEntry} per line, in protobuf text format. */
record GoldenLog(Path file) {
  private static final HexFormat HEX = HexFormat.of();
  private static final int ALL = 1_000_000;

  /** Returns the file with this log's name and a different extension. */
  Path beside(String ending) {
    return file.resolveSibling(file.getFileName().toString().replace(".txtpb", "." + ending));
  }

  List<LogEntry> protos() throws IOException {
    List<LogEntry> entries = new ArrayList<>();
    for (String line : Files.readAllLines(file)) {
      if (!line.isBlank() && !line.startsWith("#")) {
        entries.add(TextFormat.parse(line, LogEntry.class));
      }
    }
    return entries;
  }

  List<Entry> entries() throws IOException {
    List<Entry> entries = new ArrayList<>();
    for (LogEntry proto : protos()) {
      Entry entry =
          CommandCodec.decodeEntry(1, entries.size(), proto.toByteString().asReadOnlyByteBuffer());
      assertThat(CommandCodec.encodeEntry(entry.leaderTimeMillis(), entry.submissions()))
          .as("re-encoded entry %s", entries.size())
          .isEqualTo(proto.toByteArray());
      entries.add(entry);
    }
    return entries;
  }

  /** Applies all entries. Returns one line per entry: its outcomes, and a digest of all rows. */
  List<String> replay(RocksShardStore store) throws IOException {
    List<String> lines = new ArrayList<>();
    for (Entry entry : entries()) {
      Applied applied = Applier.apply(store.view(), entry);
      store.write(applied.changes());
      CRC32C digest = new CRC32C();
      digest.update(String.join("\n", StoreRows.of(store)).getBytes(StandardCharsets.UTF_8));
      lines.add(
          "%s %s %s, rows %08x"
              .formatted(
                  entry.logIndex(),
                  firstCommandName(entry),
                  applied.outcomes().stream().map(GoldenLog::ids).toList(),
                  digest.getValue()));
    }
    return lines;
  }

  private static String firstCommandName(Entry entry) {
    String name =
        CommandCodec.toProto(entry.submissions()).getSubmissions(0).getCommandCase().name();
    return Stream.of(name.split("_"))
        .map(word -> word.charAt(0) + word.substring(1).toLowerCase(Locale.ROOT))
        .collect(Collectors.joining());
  }

  private static String ids(Outcome outcome) {
    return outcome.isApplied()
        ? IntStream.range(0, outcome.size()).mapToObj(outcome::id).toList()
            + " reused "
            + outcome.keyReused()
        : outcome.toString();
  }

  /** Returns the client-visible state of a store. */
  static List<String> responses(ShardReader reader) {
    List<String> lines = new ArrayList<>();
    lines.add("cluster map " + reader.clusterMap().version());
    lines.add("retention [" + HEX.formatHex(reader.retention().toProto().toByteArray()) + "]");
    for (KnownSubject known : reader.subjects("", "", ALL)) {
      Subject subject = known.subject();
      if (known.state().isDeleted()) {
        continue;
      }
      lines.add(
          "subject %s: ids %s to %s, at most %s messages"
              .formatted(
                  subject.name(),
                  reader.firstId(subject),
                  reader.head(subject),
                  known.settings().maxMessages()));
      for (StoredMessage message : reader.read(subject, 1, ALL)) {
        lines.add("  message " + message.id() + " " + HEX.formatHex(message.frame()));
      }
    }
    for (Group group : reader.groups("", ALL)) {
      lines.add(
          "group %s: backlog %s, settled %s, workers %s"
              .formatted(
                  group.name(),
                  group.progress().backlog(),
                  group.progress().settled(),
                  reader.workers(group)));
      for (KnownSubject known : reader.subjects("", "", ALL)) {
        if (group.covers(known.subject())) {
          lines.add(
              "  "
                  + known.subject().name()
                  + " continues at "
                  + reader.cursor(group, known.subject()).firstId());
        }
      }
      for (GroupReader.Failure failure : reader.failures(group, "", 0, ALL)) {
        lines.add(
            "  failed %s %s: %s"
                .formatted(failure.subject().name(), failure.id(), failure.reason()));
      }
      for (LogDeadLetter letter : reader.deadLetters(group, "", 0, ALL)) {
        lines.add(
            "  dead letter %s %s: %s"
                .formatted(letter.getSubject(), letter.getId(), letter.getReason()));
      }
    }
    return lines;
  }
}
