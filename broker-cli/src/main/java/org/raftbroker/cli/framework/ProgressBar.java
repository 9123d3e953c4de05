package org.raftbroker.cli.framework;

import java.time.Duration;

/**
 * Shows copy progress on standard error, as a bar on a terminal and as periodic lines otherwise.
 */
public final class ProgressBar implements AutoCloseable {
  private static final int WIDTH = 30;

  private final Terminal terminal;
  private final long totalBytes;
  private final Duration period;
  private long bytes;
  private long shownNanos = System.nanoTime();
  private boolean isDrawn;

  public ProgressBar(Terminal terminal, long totalBytes) {
    this.terminal = terminal;
    this.totalBytes = totalBytes;
    this.period = terminal.interactive() ? Duration.ofMillis(200) : Duration.ofSeconds(30);
  }

  public void add(long moreBytes) {
    bytes = Math.min(totalBytes, bytes + moreBytes);
    if (System.nanoTime() - shownNanos < period.toNanos()) {
      return;
    }
    shownNanos = System.nanoTime();
    String text = Quantity.size(bytes) + " of " + Quantity.size(totalBytes);
    if (terminal.interactive()) {
      int done = (int) (WIDTH * bytes / totalBytes);
      terminal
          .err()
          .print("\r[%s%s] %s\033[K".formatted("#".repeat(done), " ".repeat(WIDTH - done), text));
      isDrawn = true;
    } else {
      terminal.note("sent " + text);
    }
  }

  @Override
  public void close() {
    if (isDrawn) {
      terminal.err().print("\r\033[K");
    }
  }
}
