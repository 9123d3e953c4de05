package org.raftbroker.systemtests.soak;

import java.io.IOException;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;

/**
 * A bitmap of completed jobs, and a flag that makes all handlers fail. All processes memory-map the
 * same file, so the state survives worker crashes. Thread-safe.
 */
public final class JobBoard {
  private static final VarHandle INTS =
      MethodHandles.byteBufferViewVarHandle(int[].class, ByteOrder.nativeOrder());

  private static final int SWITCH_OFFSET = 0;

  private final ByteBuffer memory;

  /** Memory-maps the file, which is sparse and large enough for every job number. */
  public JobBoard(Path file) throws IOException {
    try (FileChannel channel =
        FileChannel.open(
            file, StandardOpenOption.CREATE, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
      memory =
          channel.map(
              FileChannel.MapMode.READ_WRITE, 0, (long) offset(Integer.MAX_VALUE) + Integer.BYTES);
    }
  }

  void markDone(int job) {
    var _ = (int) INTS.getAndBitwiseOr(memory, offset(job), bit(job));
  }

  boolean isDone(int job) {
    return ((int) INTS.getVolatile(memory, offset(job)) & bit(job)) != 0;
  }

  public void setFailing(boolean failing) {
    INTS.setVolatile(memory, SWITCH_OFFSET, failing ? 1 : 0);
  }

  boolean isFailing() {
    return (int) INTS.getVolatile(memory, SWITCH_OFFSET) != 0;
  }

  private static int offset(int job) {
    return (1 + job / Integer.SIZE) * Integer.BYTES;
  }

  private static int bit(int job) {
    return 1 << (job % Integer.SIZE);
  }
}
