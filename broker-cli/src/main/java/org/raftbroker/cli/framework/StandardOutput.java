package org.raftbroker.cli.framework;

import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.ByteBuffer;
import java.nio.channels.Pipe;
import java.nio.charset.StandardCharsets;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;

/** Prints UTF-8, and records the cause of write errors. A plain PrintStream discards the cause. */
public final class StandardOutput extends PrintStream {
  private final AtomicReference<IOException> firstFailure;

  public StandardOutput(OutputStream target) {
    this(target, new AtomicReference<>());
  }

  private StandardOutput(OutputStream target, AtomicReference<IOException> firstFailure) {
    super(new Watched(target, firstFailure), false, StandardCharsets.UTF_8);
    this.firstFailure = firstFailure;
  }

  /**
   * Returns the error that caused output to be lost. A pipe closed by its reader, such as {@code
   * head}, does not count.
   */
  public Optional<IOException> loss() {
    return Optional.ofNullable(firstFailure.get()).filter(failure -> !isBrokenPipe(failure));
  }

  /**
   * Returns whether the failure is a broken pipe. Java exposes only a localized message, so the
   * message is compared with the message of a deliberately provoked broken pipe error.
   */
  private static boolean isBrokenPipe(IOException failure) {
    try {
      Pipe pipe = Pipe.open();
      pipe.source().close();
      try (Pipe.SinkChannel sink = pipe.sink()) {
        sink.write(ByteBuffer.allocate(1));
      }
      return false;
    } catch (IOException broken) {
      return Objects.equals(broken.getMessage(), failure.getMessage());
    }
  }

  private static final class Watched extends OutputStream {
    private final OutputStream target;
    private final AtomicReference<IOException> firstFailure;

    Watched(OutputStream target, AtomicReference<IOException> firstFailure) {
      this.target = target;
      this.firstFailure = firstFailure;
    }

    @Override
    public void write(int next) throws IOException {
      write(new byte[] {(byte) next}, 0, 1);
    }

    @Override
    public void write(byte[] bytes, int offset, int length) throws IOException {
      try {
        target.write(bytes, offset, length);
      } catch (IOException e) {
        firstFailure.compareAndSet(null, e);
        throw e;
      }
    }

    @Override
    public void flush() throws IOException {
      try {
        target.flush();
      } catch (IOException e) {
        firstFailure.compareAndSet(null, e);
        throw e;
      }
    }
  }
}
