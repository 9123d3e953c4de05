package org.raftbroker.server.logging;

import java.io.ByteArrayOutputStream;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * A replacement for {@link System#err} that never blocks. Log events, uncaught exceptions and
 * anything that a library prints share one {@link LogQueue}, and so keep their order. Thread-safe.
 */
public final class StandardError extends PrintStream {
  private static final Logger log = LoggerFactory.getLogger(StandardError.class);

  /** How long a log that is not being read can delay the exit of the process. */
  private static final Duration EXIT_TIMEOUT = Duration.ofSeconds(2);

  /** Longer printed lines are queued in parts. */
  private static final int MAX_LINE_BYTES = 64 << 10;

  final LogQueue queue;

  /** Creates a stream that writes to {@code out} once it has been installed. */
  public StandardError(OutputStream out) {
    this(new LogQueue(out, StandardError::report));
  }

  private StandardError(LogQueue queue) {
    super(new Lines(queue), false, StandardCharsets.UTF_8);
    this.queue = queue;
  }

  /** Replaces {@link System#err}, and drains the queue when the JVM shuts down. Call once. */
  public static StandardError install() {
    StandardError err = new StandardError(new FileOutputStream(FileDescriptor.err));
    err.queue.start();
    System.setErr(err);
    Runtime.getRuntime().addShutdownHook(new Thread(err::drain, "log-drain"));
    return err;
  }

  /** Returns the lines that were dropped since the process started. */
  public LogQueue.Count dropped() {
    return queue.dropped();
  }

  /**
   * Waits up to two seconds until all lines are written. Must precede {@link Runtime#halt}, which
   * runs no shutdown hooks.
   */
  public void drain() {
    flush();
    try {
      queue.awaitWritten(EXIT_TIMEOUT);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private static void report(LogQueue.Count dropped) {
    log.atLevel(dropped.audit() > 0 ? Level.ERROR : Level.WARN)
        .addKeyValue("lines", dropped.audit() + dropped.other())
        .addKeyValue("auditLines", dropped.audit())
        .log("log lines were dropped because standard error did not accept them");
  }

  /** Queues whole lines, so that no event lands inside one. The print stream's lock guards it. */
  private static final class Lines extends OutputStream {
    private final LogQueue queue;
    private final ByteArrayOutputStream line = new ByteArrayOutputStream();

    Lines(LogQueue queue) {
      this.queue = queue;
    }

    @Override
    public void write(int b) {
      line.write(b);
      if (b == '\n' || line.size() >= MAX_LINE_BYTES) {
        flush();
      }
    }

    @Override
    public void write(byte[] bytes, int offset, int length) {
      for (int i = 0; i < length; i++) {
        write(bytes[offset + i]);
      }
    }

    @Override
    public void flush() {
      if (line.size() > 0) {
        queue.add(line.toByteArray(), LogQueue.Kind.ORDINARY);
        line.reset();
      }
    }
  }
}
