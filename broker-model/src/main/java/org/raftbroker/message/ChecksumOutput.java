package org.raftbroker.message;

import com.google.protobuf.ByteOutput;
import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.zip.Checksum;

/**
 * Feeds bytes to a checksum without copying them. The JDK copies read-only buffers before
 * checksumming them, and those copies used to account for a fifth of a node's allocations.
 */
public final class ChecksumOutput extends ByteOutput {
  private final Checksum checksum;

  private ChecksumOutput(Checksum checksum) {
    this.checksum = checksum;
  }

  public static void update(Checksum checksum, ByteString bytes) {
    try {
      UnsafeByteOperations.unsafeWriteTo(bytes, new ChecksumOutput(checksum));
    } catch (IOException e) {
      throw new IllegalStateException("unexpected I/O error while computing a checksum", e);
    }
  }

  @Override
  public void write(byte value) {
    checksum.update(value);
  }

  @Override
  public void write(byte[] value, int offset, int length) {
    checksum.update(value, offset, length);
  }

  @Override
  public void writeLazy(byte[] value, int offset, int length) {
    checksum.update(value, offset, length);
  }

  @Override
  public void write(ByteBuffer value) {
    checksum.update(value);
  }

  @Override
  public void writeLazy(ByteBuffer value) {
    checksum.update(value);
  }
}
