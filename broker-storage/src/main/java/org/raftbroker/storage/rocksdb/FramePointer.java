package org.raftbroker.storage.rocksdb;

import java.nio.ByteBuffer;
import org.raftbroker.message.MessageFrame;

/**
 * The value of a message row whose frame is in the {@link MessageLog}. It repeats the fields that
 * subject states need, so that applying an entry does not read the frame.
 *
 * @param position the frame's position in the message log, or {@link #INLINE}
 * @param bytes the frame's size
 */
record FramePointer(long position, int bytes, int checksum, long publishedAtMillis) {
  /** The position of a frame that is stored in its message row. */
  static final long INLINE = -1;

  /** Distinguishes a pointer from a frame, which starts with a nonzero Protobuf tag. */
  private static final byte MARKER = 0;

  private static final int VALUE_BYTES = 25;

  static FramePointer to(long position, byte[] frame) {
    return new FramePointer(
        position,
        frame.length,
        MessageFrame.checksum(frame),
        MessageFrame.publishedAtMillis(frame));
  }

  /** Decodes the value of a message row of either kind. */
  static FramePointer of(byte[] value) {
    if (isInline(value)) {
      return to(INLINE, value);
    }
    ByteBuffer in = ByteBuffer.wrap(value).position(1);
    return new FramePointer(in.getLong(), in.getInt(), in.getInt(), in.getLong());
  }

  static boolean isInline(byte[] value) {
    return value[0] != MARKER;
  }

  /** Returns the frame size of a message row of either kind, without parsing a frame. */
  static int frameBytes(byte[] value) {
    return isInline(value) ? value.length : of(value).bytes;
  }

  byte[] value() {
    return ByteBuffer.allocate(VALUE_BYTES)
        .put(MARKER)
        .putLong(position)
        .putInt(bytes)
        .putInt(checksum)
        .putLong(publishedAtMillis)
        .array();
  }
}
