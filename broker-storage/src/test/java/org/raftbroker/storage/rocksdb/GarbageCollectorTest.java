package org.raftbroker.storage.rocksdb;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.raftbroker.storage.rocksdb.EntryWriter.entry;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.Subject;
import org.rocksdb.RocksDBException;
import org.rocksdb.SstFileMetaData;
import org.rocksdb.WriteBatch;

/** Compares a store, and the bytes in its files, with a model of the messages that it retains. */
final class GarbageCollectorTest {
  private static final int MIB = 1 << 20;
  private static final long DEADLINE_MILLIS = Duration.ofHours(24).toMillis();
  private static final int SUBJECTS = 12;
  private static final int[] SIZES = {40, 200, 300, 2_000, 20_000};

  /** Random bytes that identify a body. Compression leaves them intact. */
  private static final int MARK_BYTES = 12;

  private final RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
  private final Random random = new Random(1);
  @TempDir Path root;
  private Path directory;
  private RocksShardStore store;
  private long now = 1;

  /** Stands in for the Raft log, from which a crashed store recovers. */
  private final List<Consumer<RocksShardStore>> log = new ArrayList<>();

  private final List<Message> retained = new ArrayList<>();
  private final Set<String> removedMarks = new HashSet<>();
  private final Map<Subject, Long> lastIds = new HashMap<>();
  private long removedBytes;
  private long cleanerReadBytes;
  private long cleanerWrittenBytes;

  private record Message(Subject subject, long id, String body, long expiresAtMillis) {}

  @BeforeEach
  void open() {
    directory = root.resolve("store");
    store = stores.open(directory);
  }

  @AfterEach
  void close() {
    store.close();
    stores.close();
  }

  @ParameterizedTest(name = "seed {0}, full disk: {1}")
  @CsvSource({"1, false", "2, false", "3, true"})
  void keepsExactlyTheRetainedMessagesAtABoundedCost(long seed, boolean isFull) throws IOException {
    random.setSeed(seed);
    for (int step = 0; step < 100; step++) {
      now += 1000;
      publish(random.nextInt(5) == 0 ? 1 : SUBJECTS, 1 + random.nextInt(120));
      switch (random.nextInt(12)) {
        case 0, 1, 2 -> expire();
        case 3, 4 -> purge(subject(random.nextInt(SUBJECTS)), random.nextDouble());
        case 5 -> purge(subject(random.nextInt(SUBJECTS)), 1);
        case 6 -> crash();
        case 7, 8 -> store.flush();
        default -> {}
      }
      compact(isFull);
    }
    assertContents();
    assertThat(cleanerReadBytes).isPositive();
    // A full disk justifies rewriting a file for less garbage.
    assertThat(cleanerReadBytes).isLessThan((isFull ? 30 : 3) * removedBytes);
    assertThat(cleanerWrittenBytes).isLessThan((isFull ? 30 : 3) * removedBytes);

    purge(subject(0), 0.1);
    passMillis(DEADLINE_MILLIS / 2 + 1000);
    crash();
    passMillis(DEADLINE_MILLIS / 2 - 1000);

    assertThat(marksOnDisk()).doesNotContainAnyElementsOf(removedMarks).hasSize(retained.size());
    assertContents();
  }

  /** Regression test: a file with little garbage was never rewritten. */
  @ParameterizedTest
  @CsvSource({"1", "12"})
  void erasesOneMessageAmongManyByTheDeadline(int subjects) throws IOException {
    for (int i = 0; i < 5; i++) {
      publish(subjects, 100);
    }
    store.flush();
    purge(subject(0), 0.05);
    long removalIndex = store.appliedIndex();

    passMillis(DEADLINE_MILLIS * 7 / 8);
    assertThat(marksOnDisk()).containsAll(removedMarks);
    assertThat(store.erasedIndex()).isEqualTo(-1);
    passMillis(DEADLINE_MILLIS / 8);

    assertThat(marksOnDisk()).doesNotContainAnyElementsOf(removedMarks).hasSize(retained.size());
    assertThat(store.erasedIndex()).isEqualTo(removalIndex);
  }

  @Test
  void rewritesNothingWithoutANewRemoval() {
    publish(SUBJECTS, 100);
    purge(subject(0), 1);
    passMillis(DEADLINE_MILLIS);
    publish(SUBJECTS, 100);

    assertThat(store.compact(now + 10 * DEADLINE_MILLIS, false, 100 * MIB)).isFalse();
  }

  /** Regression test: one removal made all files with garbage, and all rows, due at once. */
  @Test
  void rewritesAFileOnceAndOnlyForItsOwnGarbage() throws IOException {
    for (int i = 0; i < 3; i++) {
      publishFile(subject(i), 2_000);
    }
    Set<String> untouched = logFiles().keySet();
    Set<String> rowFiles = messageFiles();
    purge(subject(0), 0.01);
    passMillis(DEADLINE_MILLIS / 2);
    purge(subject(0), 0.01);
    purge(subject(1), 0.01);
    store.flush();
    crash();

    passMillis(DEADLINE_MILLIS / 2);
    assertThat(logFiles().keySet()).filteredOn(untouched::contains).hasSize(2);
    assertThat(marksOnDisk()).hasSize(retained.size() + 1);
    Set<String> afterFirst = logFiles().keySet();
    passMillis(DEADLINE_MILLIS / 2);

    assertThat(logFiles().keySet()).filteredOn(afterFirst::contains).hasSize(2);
    assertThat(marksOnDisk()).doesNotContainAnyElementsOf(removedMarks);
    assertThat(messageFiles()).containsAll(rowFiles);
    assertThat(stores.deletionDeadline().problem(now + DEADLINE_MILLIS)).isNull();
  }

  /** Regression test: the first row of a file survived beside its tombstone in the last level. */
  @ParameterizedTest(name = "{0} bytes, flushed: {1}")
  @CsvSource({"40, true", "2000, true", "2000, false"})
  void erasesAnExpiredMessage(int bytes, boolean isFlushed) throws IOException {
    publish(subject(0), bytes, now + 1);
    for (int i = 0; i < 10; i++) {
      publish(subject(0), bytes, 0);
    }
    if (isFlushed) {
      store.flush();
    }
    now++;
    expire();

    passMillis(DEADLINE_MILLIS);
    store.flush();

    assertThat(marksOnDisk()).doesNotContainAnyElementsOf(removedMarks).hasSize(10);
  }

  @Test
  void erasesADeletedDeadLetter() throws IOException {
    String body = randomBody(100);
    apply(entry -> entry.deadLetter(subject(0), ByteString.copyFrom(body, ISO_8859_1)));
    store.flush();
    apply(entry -> entry.deadLetter(subject(0), ByteString.EMPTY));
    removedMarks.add(mark(new Message(subject(0), 1, body, 0)));
    assertThat(marksOnDisk()).hasSize(1);

    passMillis(DEADLINE_MILLIS);

    assertThat(marksOnDisk()).isEmpty();
  }

  @Test
  void erasesWhatThePreviousReleaseHasRemoved() throws IOException, RocksDBException {
    publishFile(subject(0), 40);
    publishFile(subject(1), 2_000);
    purge(subject(0), 0.01);
    purge(subject(1), 0.01);
    byte[] state = Rows.numbers(Rows.COLLECTOR);
    try (WriteBatch batch = new WriteBatch()) {
      batch.put(state, Arrays.copyOf(requireNonNull(store.db.get(state)), 5 * Long.BYTES));
      batch.deleteRange(Rows.numbers(Rows.PERIOD), Rows.after(Rows.PERIOD));
      batch.deleteRange(Rows.numbers(Rows.DEAD_RANGE), Rows.after(Rows.DEAD_RANGE));
      store.db.write(batch);
    }
    store.flush();
    crash();

    passMillis(DEADLINE_MILLIS);

    assertThat(marksOnDisk()).doesNotContainAnyElementsOf(removedMarks).hasSize(retained.size());
  }

  @Test
  void reportsAnErasureThatIsOverdueUntilItIsDone() {
    publishFile(subject(0), 2_000);
    purge(subject(0), 0.01);
    store.compact(now, false, 4 * MIB);
    DeletionDeadline deadline = stores.deletionDeadline();
    assertThat(deadline.problem(now + DEADLINE_MILLIS)).isNull();

    now += DEADLINE_MILLIS + Duration.ofHours(3).toMillis();

    assertThat(deadline.problem(now))
        .isEqualTo("removed messages are still on disk 3h after their deletion deadline of 1d");
    passMillis(1);
    assertThat(deadline.overdue(now)).isZero();
  }

  private void publishFile(Subject subject, int bytes) {
    for (int i = 0; i < 50; i++) {
      publish(subject, bytes, 0);
    }
    store.flush();
  }

  private void publish(Subject subject, int bytes, long expiresAtMillis) {
    String body = randomBody(bytes);
    retained.add(
        new Message(subject, lastIds.merge(subject, 1L, Long::sum), body, expiresAtMillis));
    apply(entry -> entry.append(subject, body.getBytes(ISO_8859_1), expiresAtMillis));
  }

  private String randomBody(int bytes) {
    byte[] body = new byte[bytes];
    random.nextBytes(body);
    return new String(body, ISO_8859_1);
  }

  private Set<String> messageFiles() {
    return store
        .db
        .files(store.db.messages)
        .map(SstFileMetaData::fileName)
        .collect(Collectors.toSet());
  }

  private void publish(int subjects, int count) {
    List<Message> messages = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      Subject subject = subject(random.nextInt(subjects));
      byte[] body = new byte[SIZES[random.nextInt(SIZES.length)]];
      random.nextBytes(body);
      messages.add(
          new Message(
              subject,
              lastIds.merge(subject, 1L, Long::sum),
              new String(body, ISO_8859_1),
              random.nextInt(4) == 0 ? now + 1 + random.nextInt(20_000) : 0));
    }
    retained.addAll(messages);
    apply(entry ->
        messages.forEach(each ->
            entry.append(each.subject, each.body.getBytes(ISO_8859_1), each.expiresAtMillis)));
  }

  private void expire() {
    forget(message -> message.expiresAtMillis != 0 && message.expiresAtMillis <= now);
    apply(entry -> entry.expire(Integer.MAX_VALUE));
  }

  /** Removes the given share of a subject's remaining IDs. */
  private void purge(Subject subject, double share) {
    long firstId = store.reader().firstId(subject);
    long upToId =
        firstId - 1 + (long) Math.ceil(share * (store.reader().head(subject) - firstId + 1));
    if (upToId >= firstId) {
      forget(message -> message.subject.equals(subject) && message.id <= upToId);
      apply(entry -> entry.purge(subject, upToId).remove(subject));
    }
  }

  private void forget(Predicate<Message> isRemoved) {
    for (Message message : retained.stream().filter(isRemoved).toList()) {
      removedMarks.add(mark(message));
      removedBytes += message.body.length();
    }
    retained.removeIf(isRemoved);
  }

  private void apply(Consumer<EntryWriter> commands) {
    long timeMillis = now;
    log.add(target -> {
      EntryWriter entry = entry(target, timeMillis);
      commands.accept(entry);
      entry.write();
    });
    log.getLast().accept(store);
  }

  /** Continues with a copy of the files, which lacks the write buffers. */
  private void crash() throws IOException {
    Path copy = root.resolve("after-" + log.size() + "-" + now);
    await().pollDelay(Duration.ZERO).ignoreExceptions().until(() -> copyUnlessChanging(copy));
    store.close();
    directory = copy;
    store = stores.open(copy);
    log.subList((int) store.appliedIndex() + 1, log.size()).forEach(entry -> entry.accept(store));
  }

  /** Copies the files, unless a background compaction changes them meanwhile. */
  private boolean copyUnlessChanging(Path copy) throws IOException {
    Path attempt = Files.createTempDirectory(root, "attempt").resolve("store");
    List<Path> before = stores.tables(directory);
    stores.restore(directory, attempt);
    return before.equals(stores.tables(directory)) && Files.exists(Files.move(attempt, copy));
  }

  private void compact(boolean isFull) {
    Map<String, Long> before = logFiles();
    if (store.compact(now, isFull, 4 * MIB)) {
      Map<String, Long> after = logFiles();
      before.forEach((name, bytes) -> cleanerReadBytes += after.containsKey(name) ? 0 : bytes);
      after.forEach((name, bytes) -> cleanerWrittenBytes += before.containsKey(name) ? 0 : bytes);
    }
  }

  private Map<String, Long> logFiles() {
    return store
        .db
        .files(store.db.frames())
        .collect(Collectors.toMap(SstFileMetaData::fileName, SstFileMetaData::size));
  }

  private void passMillis(long millis) {
    long end = now + millis;
    while (now < end) {
      now = Math.min(end, now + DEADLINE_MILLIS / 48);
      boolean hasWork = true;
      while (hasWork) { // a node calls it every second
        hasWork = store.compact(now, false, 4 * MIB);
      }
    }
  }

  private void assertContents() {
    for (int i = 0; i < SUBJECTS; i++) {
      Subject subject = subject(i);
      assertThat(store.reader().read(subject, 1, Integer.MAX_VALUE))
          .map(message -> ISO_8859_1.decode(MessageFrame.body(message.frame())).toString())
          .isEqualTo(
              retained.stream()
                  .filter(message -> message.subject.equals(subject))
                  .map(Message::body)
                  .toList());
    }
  }

  /** Returns the marks of all messages, retained or not, that any file of the store contains. */
  private Set<String> marksOnDisk() {
    // A background compaction may replace a file between the listing and the read.
    return await()
        .pollDelay(Duration.ZERO)
        .ignoreException(NoSuchFileException.class)
        .until(this::readMarks, marks -> true);
  }

  private Set<String> readMarks() throws IOException {
    Set<String> marks = new HashSet<>(removedMarks);
    retained.forEach(message -> marks.add(mark(message)));
    boolean[] isPrefix = new boolean[1 << 16];
    marks.forEach(mark -> isPrefix[mark.charAt(0) << 8 | mark.charAt(1)] = true);
    Set<String> found = new HashSet<>();
    for (Path file : stores.tables(directory)) {
      String content = Files.readString(file, ISO_8859_1);
      for (int i = 0; i + MARK_BYTES <= content.length(); i++) {
        if (isPrefix[content.charAt(i) << 8 | content.charAt(i + 1)]
            && marks.contains(content.substring(i, i + MARK_BYTES))) {
          found.add(content.substring(i, i + MARK_BYTES));
        }
      }
    }
    return found;
  }

  /** Takes the middle of the body, because a compressor may take its first bytes for a match. */
  private static String mark(Message message) {
    return message.body.substring(MARK_BYTES, 2 * MARK_BYTES);
  }

  private static Subject subject(int number) {
    return new Subject("s" + number);
  }
}
