package org.raftbroker.raft.ratis;

import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.MessageLite;
import java.io.IOException;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.concurrent.ThreadLocalRandom;

/**
 * Masks log entries so that they contain no long runs of zeros. If power fails during an fsync, a
 * sector that did not reach the disk reads as zeros. Because a masked entry never contains an
 * all-zero sector, {@link LogScan} can distinguish such a hole from corruption of data that was
 * fsynced.
 *
 * <p>A masked entry is an 8-byte seed, followed by the entry XORed with the sequence that the seed
 * generates (xorshift; Marsaglia 2003). This is not encryption.
 */
final class EntryMask {
  private static final VarHandle LONG =
      MethodHandles.byteArrayViewVarHandle(long[].class, ByteOrder.BIG_ENDIAN);

  private EntryMask() {}

  /** Serializes and masks an entry, copying its bodies only once. */
  static byte[] hide(MessageLite entry) {
    long seed = ThreadLocalRandom.current().nextLong() | 1; // xorshift needs a non-zero seed
    byte[] masked = new byte[Long.BYTES + entry.getSerializedSize()];
    LONG.set(masked, 0, seed);
    try {
      entry.writeTo(CodedOutputStream.newInstance(masked, Long.BYTES, masked.length - Long.BYTES));
    } catch (IOException e) {
      throw new IllegalStateException("encoded entry size does not match the computed size", e);
    }
    combine(masked, seed);
    return masked;
  }

  /** Unmasks an entry that was masked by {@link #hide}. Modifies the array in place. */
  static ByteBuffer show(byte[] masked) {
    if (masked.length < Long.BYTES) {
      throw new IllegalStateException(
          "a log entry of " + masked.length + " bytes is too short to contain its mask seed");
    }
    combine(masked, (long) LONG.get(masked, 0));
    return ByteBuffer.wrap(masked, Long.BYTES, masked.length - Long.BYTES).slice();
  }

  private static void combine(byte[] masked, long seed) {
    long mask = seed;
    int at = Long.BYTES;
    for (; at + Long.BYTES <= masked.length; at += Long.BYTES) {
      mask = next(mask);
      LONG.set(masked, at, (long) LONG.get(masked, at) ^ mask);
    }
    mask = next(mask);
    for (; at < masked.length; at++) {
      masked[at] ^= (byte) mask;
      mask >>>= Byte.SIZE;
    }
  }

  private static long next(long mask) {
    long next = mask ^ (mask << 13);
    next ^= next >>> 7;
    return next ^ (next << 17);
  }
}
