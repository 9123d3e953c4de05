package org.raftbroker.server.logging;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.raftbroker.server.logging.LogQueue.Count;
import org.raftbroker.server.logging.LogQueue.Kind;

final class LogQueueTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(10);
  private static final String QUARTER = "x".repeat(LogQueue.MAX_BYTES / 4);

  private final Pipe pipe = new Pipe();
  private final LogQueue queue = new LogQueue(pipe, gap -> add(gap.toString(), Kind.ORDINARY));

  @BeforeEach
  void start() {
    queue.start();
  }

  @Test
  void dropsWhatExceedsItsSizeAndReportsTheGap() throws InterruptedException {
    stall();
    for (int i = 0; i < 5; i++) {
      add(QUARTER, Kind.ORDINARY);
    }
    assertThat(queue.dropped()).isEqualTo(new Count(0, 3));

    assertThat(read()).containsExactly("first", "quarter", "quarter", new Count(0, 3).toString());
  }

  @Test
  void keepsHalfOfItsSizeForErrorsAndAuditLines() throws InterruptedException {
    stall();
    add(QUARTER + QUARTER, Kind.ORDINARY);

    add("ordinary", Kind.ORDINARY);
    add("error", Kind.ERROR);
    add(QUARTER + QUARTER, Kind.AUDIT);
    add("audit", Kind.AUDIT);

    assertThat(read())
        .containsExactly(
            "first", "quarterquarter", "error", "quarterquarter", new Count(1, 1).toString());
  }

  @Test
  void writesALineThatIsLargerThanTheQueue() throws InterruptedException {
    add(QUARTER.repeat(5), Kind.AUDIT);

    assertThat(read()).containsExactly("quarter".repeat(5));
  }

  @Test
  void stopsWaitingForAnOutputThatIsNotRead() throws InterruptedException {
    stall();

    assertThat(queue.awaitWritten(Duration.ofMillis(1))).isFalse();
  }

  @Test
  void reportsFailedWritesOnceAWriteSucceeds() throws InterruptedException {
    pipe.isBroken = true;
    add("lost", Kind.AUDIT);
    assertThat(read()).isEmpty();

    pipe.isBroken = false;
    add("next", Kind.ORDINARY);

    assertThat(read()).containsExactly("next", new Count(1, 0).toString());
  }

  private void add(String line, Kind kind) {
    queue.add((line + "\n").getBytes(UTF_8), kind);
  }

  private void stall() {
    add("first", Kind.ORDINARY);
    pipe.entered.join();
  }

  private List<String> read() throws InterruptedException {
    pipe.opened.complete(true);
    assertThat(queue.awaitWritten(TIMEOUT)).isTrue();
    return pipe.content.toString(UTF_8).replace(QUARTER, "quarter").lines().toList();
  }

  /** Blocks writes until it is opened. */
  private static final class Pipe extends OutputStream {
    final CompletableFuture<Boolean> entered = new CompletableFuture<>();
    final CompletableFuture<Boolean> opened = new CompletableFuture<>();
    final ByteArrayOutputStream content = new ByteArrayOutputStream();
    volatile boolean isBroken;

    @Override
    public void write(int b) throws IOException {
      write(new byte[] {(byte) b}, 0, 1);
    }

    @Override
    public void write(byte[] bytes, int offset, int length) throws IOException {
      entered.complete(true);
      opened.join();
      if (isBroken) {
        throw new IOException("Broken pipe");
      }
      content.write(bytes, offset, length);
    }
  }
}
