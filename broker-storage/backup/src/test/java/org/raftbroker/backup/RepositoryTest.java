package org.raftbroker.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.backup.Backup.Segment;
import org.raftbroker.backup.Repository.Part;
import org.raftbroker.proto.backup.LogSegment;
import org.raftbroker.proto.backup.Manifest;
import org.raftbroker.proto.backup.ShardFiles;
import org.raftbroker.proto.backup.StoredFile;

final class RepositoryTest {
  @TempDir Path directory;
  private Repository repository;

  @BeforeEach
  void open() throws IOException {
    repository = Repository.at(directory.toString());
  }

  @Test
  void restoresPointInTimeFromLatestPrecedingBackup() throws IOException {
    finished(10, 25, "a");
    finished(20, 30, "a");
    finished(40, 40, "a");

    assertThat(repository.point(at(15))).isEqualTo(new RestorePoint(at(10), at(15)));
    assertThat(repository.point(at(22))).isEqualTo(new RestorePoint(at(20), at(22)));
    assertThat(repository.point(null)).isEqualTo(new RestorePoint(at(40), at(40)));
    assertThatThrownBy(() -> repository.point(at(5)))
        .hasMessageEndingWith("nearest restore point is " + at(10));
    assertThatThrownBy(() -> repository.point(at(35)))
        .hasMessageEndingWith("nearest restore point is " + at(30) + " or " + at(40));
  }

  /**
   * Regression test: a pre-upgrade backup made a restore ignore an earlier backup that was still
   * tailing the log.
   */
  @Test
  void laterBackupDoesNotHideEarlierBackupLog() throws IOException {
    finished(10, 30, "a");
    finished(20, 20, "b");

    assertThat(repository.point(null)).isEqualTo(new RestorePoint(at(10), at(30)));
    assertThat(repository.point(at(25))).isEqualTo(new RestorePoint(at(10), at(25)));
    assertThat(repository.prune(at(1_000))).isEmpty();
  }

  @Test
  void backupRacingWithPruningEitherCompletesIntactOrFails() throws IOException {
    Manifest slower = unfinished(5, 5, "b");
    Manifest slow = unfinished(10, 10, "a");
    finished(20, 20, "b");

    assertThat(repository.prune(at(7))).isEmpty();

    repository.finish(at(10), slow);
    assertThat(new Verifier(repository).damage(at(10))).isEmpty();
    assertThatThrownBy(() -> repository.finish(at(5), slower)).hasMessageContaining("were deleted");
  }

  @Test
  void interruptedBackupIsUnlistedButItsFilesAreReused() throws IOException {
    finished(10, 10, "a");
    unfinished(20, 20, "a", "b");

    assertThat(repository.times()).containsExactly(at(10));
    assertThat(repository.begin(at(30), manifest("b"))).containsExactly("b.0");
  }

  /**
   * Regression test: only names were compared, so every later backup shared a corrupt part and
   * reported success.
   */
  @Test
  void rewritesTruncatedAndCorruptParts() throws IOException {
    finished(10, 10, "a", "b", "c");
    Files.write(directory.resolve("files/a.0"), Files.readAllBytes(directory.resolve("files/b.0")));
    Verifier verifier = new Verifier(repository);
    assertThat(verifier.damage(at(10))).hasSize(1);
    verifier.markDamagedParts();
    Files.write(directory.resolve("files/b.0"), new byte[0]);

    assertThat(repository.begin(at(20), manifest("a", "b", "c"))).containsExactly("c.0");
    finished(20, 20, "a", "b", "c");
    assertThat(repository.begin(at(30), manifest("a", "b", "c"))).hasSize(3);
  }

  @Test
  void onlyTheLatestInterruptedBackupIsResumed() throws IOException {
    unfinished(10, 10, "a");
    Manifest latest = unfinished(20, 20, "b");
    assertThat(repository.interrupted()).isEqualTo(latest);

    finished(30, 30, "c");

    assertThat(repository.interrupted()).isNull();
  }

  @Test
  void repeatedFailuresDoNotFillTheTarget() throws IOException {
    finished(10, 10, "a");
    unfinished(20, 20, "b", "c");
    unfinished(30, 30, "c", "d");

    assertThat(repository.prune(at(1_000))).isEmpty();

    assertThat(names("files")).containsExactly("a.0", "c.0", "d.0");
  }

  @Test
  void fileSystemErrorNamesOperationAndObject() throws IOException {
    Files.createDirectories(directory.resolve("files/a.0"));
    Part part = new Part("a.0", 0, 1);

    assertThatThrownBy(() -> repository.get(part)).hasMessageContaining("read files/a.0");
    assertThatThrownBy(() -> repository.put(part, ByteString.EMPTY))
        .hasMessageContaining("write files/a.0");
  }

  @Test
  void reportsMissingManifestUntilBackupIsPruned() throws IOException {
    finished(10, 10, "a");
    finished(20, 20, "a");
    unfinished(30, 30, "a");

    Files.delete(directory.resolve("backups/19700101T000020.000Z"));

    assertThat(repository.timesWithoutManifest()).containsExactly(at(20));
    assertThat(repository.prune(at(25))).isEmpty();
    assertThat(repository.timesWithoutManifest()).isEmpty();
  }

  @Test
  void onlyUnexpiredReaderLeasesBlockPruning() throws IOException {
    finished(10, 10, "a");
    finished(20, 20, "b");
    assertThat(new ReaderLeases(new DirectoryStore(directory), () -> at(0)).acquire("dead"))
        .isTrue();
    ReaderLeases live = new ReaderLeases(new DirectoryStore(directory), InstantSource.system());
    assertThat(live.acquire("live")).isTrue();

    assertThat(repository.prune(at(20))).isEmpty();
    live.release();
    assertThat(repository.prune(at(20))).containsExactly(at(10));
    assertThat(names("readers")).isEmpty();
  }

  @Test
  void countsSkippedIdsOnlyFromRecoveriesAfterBackup() throws IOException {
    repository.recordRecovery(at(10), 900);
    repository.recordRecovery(at(30), 100);

    assertThat(repository.skippedIdsSince(at(5))).isEqualTo(900);
    assertThat(repository.skippedIdsSince(at(20))).isEqualTo(100);
    assertThat(repository.skippedIdsSince(at(40))).isZero();
  }

  @Test
  void pruningKeepsRecentAndInProgressBackups() throws IOException {
    unfinished(5, 5, "f");
    finished(10, 20, "a", "b");
    finished(20, 30, "b", "c");
    finished(30, 30, "d");
    unfinished(40, 40, "e");

    assertThat(repository.prune(at(25))).containsExactly(at(10));

    assertThat(names("files")).containsExactly("b.0", "c.0", "d.0", "e.0");
    assertThat(names("logs")).hasSize(3);
    assertThat(names("unfinished")).hasSize(1);
    assertThat(new Verifier(repository).damage(at(20))).isEmpty();
  }

  /**
   * Regression test: all old files in TARGET/tmp were deleted, as were unrelated files whose names
   * resembled backup parts.
   */
  @Test
  void neverDeletesUnrelatedFiles() throws IOException {
    finished(10, 10, "a");
    List<Path> foreign = new ArrayList<>();
    for (String name :
        List.of(
            "tmp/dump.sql",
            "tmp/" + UUID.randomUUID(),
            "files/2024.01",
            "files/" + "c".repeat(32) + ".1",
            "logs/19700101T000010.000Z/notes")) {
      foreign.add(oldFile(name));
    }
    Path abandonedDraft = oldFile("tmp/raftbroker-draft-1");
    Part orphan = new Part("d".repeat(32) + ".0", 0, 1);
    repository.put(orphan, ByteString.copyFromUtf8("d"));

    finished(20, 20, "b");
    assertThat(repository.prune(at(20))).containsExactly(at(10));

    assertThat(files()).containsAll(foreign).doesNotContain(abandonedDraft);
    assertThat(names("files")).doesNotContain("a.0", orphan.name());
  }

  private Path oldFile(String name) throws IOException {
    return Files.setLastModifiedTime(
        Files.writeString(directory.resolve(name), "x"), FileTime.from(at(1)));
  }

  @Test
  void createsOnlyPrivateFilesAndDirectories() throws IOException {
    finished(10, 10, "a");

    try (Stream<Path> all = Files.walk(directory)) {
      for (Path path : all.skip(1).toList()) {
        assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(path)))
            .endsWith("------");
      }
    }
  }

  @Test
  void rejectsTagThatEscapesTargetDirectory() {
    assertThatThrownBy(() -> repository.begin(at(10), manifest("../../a")))
        .hasMessageContaining("hexadecimal");
  }

  @Test
  void singleFaultyClockDoesNotCausePruning() throws IOException {
    finished(10, 10, "a");
    finished(20, 20, "b");
    assertThat(repository.prune(Duration.ofDays(7), at(3_000_000))).isEmpty();

    finished(3_000_000, 3_000_000, "c");

    assertThat(repository.prune(Duration.ofDays(7), at(30))).isEmpty();
    assertThat(repository.prune(Duration.ofDays(7), at(3_000_000))).hasSize(2);
  }

  @Test
  void pruningNeverDeletesTheNewestBackup() throws IOException {
    finished(10, 10, "a");
    finished(20, 20, "b");

    assertThat(repository.prune(at(1_000))).containsExactly(at(10));
    assertThat(repository.prune(at(1_000))).isEmpty();
    assertThat(names("files")).containsExactly("b.0");
  }

  @Test
  void cannotFinishBackupWithMissingFile() throws IOException {
    Manifest manifest = unfinished(10, 10, "a");
    Files.delete(directory.resolve("files/a.0"));

    assertThatThrownBy(() -> repository.finish(at(10), manifest))
        .hasMessageContaining("were deleted");
  }

  @Test
  void detectsBitFlipInAnyByteOfAnyFile() throws IOException {
    finished(10, 12, "a");

    for (Path file : files()) {
      byte[] written = Files.readAllBytes(file);
      for (int at = 0; at < written.length; at++) {
        byte[] altered = written.clone();
        altered[at] ^= 1;
        Files.write(file, altered);
        assertThat(new Verifier(repository).damage(at(10)))
            .singleElement()
            .asString()
            .contains(file.getFileName().toString(), "is corrupt");
      }
      Files.write(file, written);
    }
  }

  @Test
  void detectsRenamedFileAsCorruption() throws IOException {
    finished(10, 10, "a", "b");
    Files.write(directory.resolve("files/a.0"), Files.readAllBytes(directory.resolve("files/b.0")));

    assertThat(new Verifier(repository).damage(at(10))).hasSize(1);
  }

  @Test
  void missingSegmentLimitsRestoreToEarlierTimes() throws IOException {
    finished(10, 13, "a");
    Files.delete(
        files().stream()
            .filter(file -> file.toString().contains("0000000002-"))
            .findAny()
            .orElseThrow());
    Backup backup = repository.backup(at(10));

    assertThat(backup.logUntil(at(11))).hasSize(2);
    assertThat(new Verifier(repository).damage(at(10)))
        .singleElement()
        .asString()
        .endsWith("is missing; the backup restores only until " + at(11));
  }

  @Test
  void version1LayoutIsStable() throws IOException {
    finished(10, 10, "a");

    assertThat(files().stream().map(file -> directory.relativize(file).toString()))
        .containsExactlyInAnyOrder(
            "backups/19700101T000010.000Z",
            "files/a.0",
            "logs/19700101T000010.000Z/0000000000-19700101T000010.000Z");
    assertThat(Files.readAllBytes(directory.resolve("files/a.0")))
        .asHexString()
        .isEqualToIgnoringCase(
            "61b5ebd5f56cabf43dd7a191ab9ec9cc7518c987bd82d71037dd38d93aaa0397ec");
  }

  @Test
  void rejectsBackupFromSupersededCluster() throws IOException {
    Manifest original = manifest().toBuilder().setClusterId("original").build();
    Manifest restored = original.toBuilder().setClusterId("restored").build();
    int second = 0;
    for (Manifest manifest : List.of(original, restored, restored)) {
      second++;
      var _ = repository.begin(at(second), manifest);
      repository.put(at(second), new Segment(0, at(second)), LogSegment.getDefaultInstance());
      repository.finish(at(second), manifest);
    }

    assertThatThrownBy(() -> repository.begin(at(9), original))
        .hasMessageContaining("newer backups of cluster restored");
  }

  @Test
  void backupWithMissingFileIsIncomplete() throws IOException {
    finished(10, 10, "a", "b");
    repository.requireComplete(repository.backup(at(10)), at(10));

    Files.delete(directory.resolve("files/b.0"));

    assertThatThrownBy(() -> repository.requireComplete(repository.backup(at(10)), at(10)))
        .hasMessageContaining("files/b.0 is missing");
  }

  @Test
  void splitsLargeFileIntoParts() {
    StoredFile file = StoredFile.newBuilder().setTag("a").setBytes((8 << 20) + 1).build();

    assertThat(Part.of(file))
        .containsExactly(new Part("a.0", 0, 8 << 20), new Part("a.1", 8 << 20, 1));
  }

  @Test
  void unknownUrlSchemeIsNotTreatedAsDirectory() {
    assertThatThrownBy(() -> Repository.at("gs://bucket")).hasMessageContaining("s3://BUCKET");
  }

  @Test
  void pruningKeepsABackupThatEndsAtTheEarliestRestorePoint() throws IOException {
    finished(10, 12, "a");
    finished(20, 20, "b");

    assertThat(repository.prune(at(12))).isEmpty();
    assertThat(repository.point(at(12))).isEqualTo(new RestorePoint(at(10), at(12)));
  }

  @Test
  void pruningKeepsTheLogOfAFinishedBackupThatIsStillMarkedUnfinished() throws IOException {
    finished(10, 12, "a");
    unfinished(10, 12, "a");
    finished(20, 20, "b");

    assertThat(repository.prune(at(11))).isEmpty();
    assertThat(repository.backup(at(10)).log()).hasSize(3);
  }

  private void finished(int second, int until, String... tags) throws IOException {
    repository.finish(at(second), unfinished(second, until, tags));
  }

  /** Writes a backup with one segment per second. */
  private Manifest unfinished(int second, int until, String... tags) throws IOException {
    Manifest manifest = manifest(tags);
    var _ = repository.begin(at(second), manifest);
    for (String tag : tags) {
      repository.put(new Part(tag + ".0", 0, 1), ByteString.copyFromUtf8(tag));
    }
    for (int i = second; i <= until; i++) {
      repository.put(at(second), new Segment(i - second, at(i)), LogSegment.getDefaultInstance());
    }
    return manifest;
  }

  private static Manifest manifest(String... tags) {
    ShardFiles.Builder shard = ShardFiles.newBuilder();
    Stream.of(tags).forEach(tag -> shard.addFilesBuilder().setName(tag).setTag(tag).setBytes(1));
    return Manifest.newBuilder().addShards(shard).build();
  }

  private static Instant at(int second) {
    return Instant.ofEpochSecond(second);
  }

  private List<String> names(String folder) throws IOException {
    return List.copyOf(new DirectoryStore(directory).list(folder));
  }

  private List<Path> files() throws IOException {
    try (Stream<Path> all = Files.walk(directory)) {
      return all.filter(Files::isRegularFile).toList();
    }
  }
}
