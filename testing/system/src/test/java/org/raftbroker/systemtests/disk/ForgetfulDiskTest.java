package org.raftbroker.systemtests.disk;

import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.FileChannel;
import java.nio.channels.FileChannel.MapMode;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.systemtests.Command;
import org.raftbroker.systemtests.support.Program;

/**
 * Tests the disk from an application's point of view. The disk's own tests check which data it may
 * lose.
 */
@Tag("system")
@Tag("slow")
class ForgetfulDiskTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(20);

  @TempDir private Path directory;

  @BeforeAll
  static void prepare() {
    Optional<String> missing = ForgetfulDisk.prepare();
    Program.skipUnless(missing.isEmpty(), missing.orElse(""));
  }

  @Test
  void selfTestsPass() {
    Command.run(List.of("gofmt", "-d", "../forgetful-disk"));
    Command.run(List.of("go", "-C", "../forgetful-disk", "vet", "."));
    Command.run(List.of("go", "-C", "../forgetful-disk", "test", "."));
  }

  @Test
  void behavesLikeANormalFileSystemUntilThePowerFails() throws IOException {
    Path mountPoint = directory.resolve("disk");
    try (ForgetfulDisk disk = ForgetfulDisk.mount(mountPoint, 1, directory.resolve("log"))) {
      Path file = Files.createDirectories(mountPoint.resolve("a/b")).resolve("file");
      Files.writeString(file, "first");
      Path link = Files.createLink(mountPoint.resolve("link"), file);
      Path renamed = Files.move(file, mountPoint.resolve("a/renamed"));
      Files.delete(mountPoint.resolve("a/b"));
      try (FileChannel channel = FileChannel.open(link, READ, WRITE)) {
        assertThat(channel.tryLock()).isNotNull();
        channel.map(MapMode.READ_WRITE, 0, 5).put((byte) 'F');
      }
      Files.writeString(link, " second", APPEND);
      assertThat(renamed).hasContent("First second");
      sync(renamed);

      disk.cutPowerDuringFsync(1, "^/a/renamed$");
      CompletableFuture<Void> lastSync =
          CompletableFuture.runAsync(() -> sync(link), Thread.ofPlatform().daemon()::start);
      assertThat(disk.awaitPowerCut(TIMEOUT)).isTrue();
      assertThat(lastSync).isNotDone();
      disk.restorePower();

      assertThat(lastSync).failsWithin(TIMEOUT);
      assertThat(renamed).hasContent("First second");
      assertThat(link).hasContent("First second");
    }
    assertThat(mountPoint).isEmptyDirectory();
  }

  private static void sync(Path path) {
    try (FileChannel channel = FileChannel.open(path, READ)) {
      channel.force(true);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
