package org.raftbroker.raft.ratis;

import com.google.protobuf.BytesValue;
import com.google.protobuf.UnsafeByteOperations;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.zip.CRC32C;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.StateMachineLogEntryProto;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;

/** A log file as Ratis writes it, with preallocated space after its entries. */
final class LogSegment {
  static final long TERM = 4;

  private static final int SECTOR = 512;
  private static final int MIN_RESERVED = 32 * SECTOR;

  /** The offset of each entry, followed by the end offset of the last entry. */
  final List<Integer> starts = new ArrayList<>();

  final byte[] bytes;

  LogSegment(long firstIndex, int entries, int bodyBytes) {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    out.writeBytes("RaftLog1".getBytes(StandardCharsets.US_ASCII));
    for (int i = 0; i < entries; i++) {
      starts.add(out.size());
      byte[] body =
          LogEntryProto.newBuilder()
              .setTerm(TERM)
              .setIndex(firstIndex + i)
              .setStateMachineLogEntry(
                  StateMachineLogEntryProto.newBuilder()
                      .setLogData(ByteString.copyFrom(EntryMask.hide(zeros(bodyBytes + i)))))
              .build()
              .toByteArray();
      byte[] length = varint(body.length);
      CRC32C crc = new CRC32C();
      crc.update(length);
      crc.update(body);
      out.writeBytes(length);
      out.writeBytes(body);
      out.writeBytes(ByteBuffer.allocate(4).putInt((int) crc.getValue()).array());
    }
    starts.add(out.size());
    int reserved = Math.max(MIN_RESERVED, (out.size() / SECTOR + 2) * SECTOR);
    bytes = Arrays.copyOf(out.toByteArray(), reserved);
  }

  int end() {
    return starts.getLast();
  }

  /** Returns the file in its final form, without preallocated space. */
  byte[] closed() {
    return Arrays.copyOf(bytes, end());
  }

  private static byte[] varint(int value) {
    return value < 0x80
        ? new byte[] {(byte) value}
        : new byte[] {(byte) (value | 0x80), (byte) (value >> 7)};
  }

  private static BytesValue zeros(int bytes) {
    return BytesValue.of(UnsafeByteOperations.unsafeWrap(new byte[bytes]));
  }
}
