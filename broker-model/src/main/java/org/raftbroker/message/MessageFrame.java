package org.raftbroker.message;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.WireFormat;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Map;
import java.util.TreeMap;
import java.util.zip.CRC32C;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.Progress;
import org.raftbroker.proto.Rollback;

/**
 * Encodes a message in the wire format of {@code MessageResponse}, and decodes individual fields.
 * Written by hand, because every message is encoded on every replica, and the generated builder
 * costs about five times as much. {@code MessageFrameTest} compares it with the generated class.
 */
public final class MessageFrame {
  private MessageFrame() {}

  /**
   * Encodes a message as a frame. The encoding is deterministic across nodes.
   *
   * @param previousId the ID of the previous message on its subject; 0 for the subject's first
   *     message
   */
  public static byte[] encode(
      NewMessage message,
      long id,
      long publishedAtMillis,
      long expiresAtMillis,
      long previousId,
      int checksum) {
    String subject = message.subject().name();
    ByteString body = message.body();
    // Sort the headers to keep the encoding deterministic, because the iteration order of an
    // immutable map differs between processes.
    Map<String, String> headers =
        message.headers().isEmpty() ? Map.of() : new TreeMap<>(message.headers());
    int size =
        CodedOutputStream.computeInt64Size(MessageResponse.ID_FIELD_NUMBER, id)
            + CodedOutputStream.computeStringSize(MessageResponse.SUBJECT_FIELD_NUMBER, subject)
            + CodedOutputStream.computeInt64Size(
                MessageResponse.PUBLISHED_AT_MILLIS_FIELD_NUMBER, publishedAtMillis);
    if (!body.isEmpty()) {
      size += CodedOutputStream.computeBytesSize(MessageResponse.BODY_FIELD_NUMBER, body);
    }
    if (expiresAtMillis != 0) {
      size +=
          CodedOutputStream.computeInt64Size(
              MessageResponse.EXPIRES_AT_MILLIS_FIELD_NUMBER, expiresAtMillis);
    }
    for (Map.Entry<String, String> header : headers.entrySet()) {
      int entry = headerSize(header);
      size +=
          CodedOutputStream.computeTagSize(MessageResponse.HEADERS_FIELD_NUMBER)
              + CodedOutputStream.computeUInt32SizeNoTag(entry)
              + entry;
    }
    if (previousId != 0) {
      size +=
          CodedOutputStream.computeInt64Size(MessageResponse.PREVIOUS_ID_FIELD_NUMBER, previousId);
    }
    if (checksum != 0) {
      size += CodedOutputStream.computeFixed32Size(MessageResponse.CHECKSUM_FIELD_NUMBER, checksum);
    }
    long deliverAtMillis =
        message.deliverAfterMillis() == 0 ? 0 : publishedAtMillis + message.deliverAfterMillis();
    if (deliverAtMillis != 0) {
      size +=
          CodedOutputStream.computeInt64Size(
              MessageResponse.DELIVER_AT_MILLIS_FIELD_NUMBER, deliverAtMillis);
    }
    byte[] frame = new byte[size];
    CodedOutputStream out = CodedOutputStream.newInstance(frame);
    try {
      if (!body.isEmpty()) {
        out.writeBytes(MessageResponse.BODY_FIELD_NUMBER, body);
      }
      out.writeInt64(MessageResponse.ID_FIELD_NUMBER, id);
      out.writeString(MessageResponse.SUBJECT_FIELD_NUMBER, subject);
      out.writeInt64(MessageResponse.PUBLISHED_AT_MILLIS_FIELD_NUMBER, publishedAtMillis);
      if (expiresAtMillis != 0) {
        out.writeInt64(MessageResponse.EXPIRES_AT_MILLIS_FIELD_NUMBER, expiresAtMillis);
      }
      for (Map.Entry<String, String> header : headers.entrySet()) {
        out.writeTag(MessageResponse.HEADERS_FIELD_NUMBER, WireFormat.WIRETYPE_LENGTH_DELIMITED);
        out.writeUInt32NoTag(headerSize(header));
        out.writeString(1, header.getKey());
        out.writeString(2, header.getValue());
      }
      if (previousId != 0) {
        out.writeInt64(MessageResponse.PREVIOUS_ID_FIELD_NUMBER, previousId);
      }
      if (checksum != 0) {
        out.writeFixed32(MessageResponse.CHECKSUM_FIELD_NUMBER, checksum);
      }
      if (deliverAtMillis != 0) {
        out.writeInt64(MessageResponse.DELIVER_AT_MILLIS_FIELD_NUMBER, deliverAtMillis);
      }
      out.checkNoSpaceLeft();
    } catch (IOException e) {
      throw new IllegalStateException("encoded frame size does not match the computed size", e);
    }
    return frame;
  }

  /**
   * Returns the running checksum that the public API defines at {@code MessageResponse.checksum}.
   */
  public static int checksum(int previousChecksum, long id, ByteString body) {
    CRC32C crc = new CRC32C();
    crc.update(ByteBuffer.allocate(12).putInt(previousChecksum).putLong(id).flip());
    ChecksumOutput.update(crc, body);
    return (int) crc.getValue();
  }

  /** Returns the body without copying it. */
  public static ByteBuffer body(byte[] frame) {
    CodedInputStream in = CodedInputStream.newInstance(frame);
    try {
      int length = seek(in, MessageResponse.BODY_FIELD_NUMBER) ? in.readRawVarint32() : 0;
      return ByteBuffer.wrap(frame, in.getTotalBytesRead(), length).slice();
    } catch (IOException e) {
      throw notAMessage(e);
    }
  }

  /** Returns the message's ID, or 0 if the message is not stored in the log. */
  public static long id(byte[] frame) {
    return int64(frame, MessageResponse.ID_FIELD_NUMBER);
  }

  public static long publishedAtMillis(byte[] frame) {
    return int64(frame, MessageResponse.PUBLISHED_AT_MILLIS_FIELD_NUMBER);
  }

  /** Returns the message's expiration time, or 0 if it never expires. */
  public static long expiresAtMillis(byte[] frame) {
    return int64(frame, MessageResponse.EXPIRES_AT_MILLIS_FIELD_NUMBER);
  }

  /**
   * Returns the earliest time at which groups may deliver the message, or 0 if it is not delayed.
   */
  public static long deliverAtMillis(byte[] frame) {
    return int64(frame, MessageResponse.DELIVER_AT_MILLIS_FIELD_NUMBER);
  }

  /** Encodes the progress frame that reports a rollback to a subject's subscriber. */
  public static byte[] rollback(long headId, long recoveryPointMillis) {
    Rollback rollback = Rollback.newBuilder().setRecoveryPointMillis(recoveryPointMillis).build();
    return MessageResponse.newBuilder()
        .setProgress(Progress.newBuilder().setHeadId(headId).setRollback(rollback))
        .build()
        .toByteArray();
  }

  /** Returns a copy of a frame that includes a pattern subscription's position. */
  public static byte[] withPosition(ByteString frame, ByteString position) {
    int field = MessageResponse.POSITION_FIELD_NUMBER;
    byte[] copy = new byte[frame.size() + CodedOutputStream.computeBytesSize(field, position)];
    CodedOutputStream out = CodedOutputStream.newInstance(copy);
    try {
      out.writeRawBytes(frame);
      out.writeBytes(field, position);
    } catch (IOException e) {
      throw new IllegalStateException("encoded frame size does not match the computed size", e);
    }
    return copy;
  }

  /** Returns all fields of a frame. */
  public static MessageResponse decode(byte[] frame) {
    try {
      return MessageResponse.parseFrom(frame);
    } catch (IOException e) {
      throw notAMessage(e);
    }
  }

  /** Returns the ID of the preceding message on the same subject, or 0 if there is none. */
  public static long previousId(byte[] frame) {
    return int64(frame, MessageResponse.PREVIOUS_ID_FIELD_NUMBER);
  }

  /** Returns the running checksum of the subject after this message. */
  public static int checksum(byte[] frame) {
    CodedInputStream in = CodedInputStream.newInstance(frame);
    try {
      return seek(in, MessageResponse.CHECKSUM_FIELD_NUMBER) ? in.readFixed32() : 0;
    } catch (IOException e) {
      throw notAMessage(e);
    }
  }

  /** Returns the headers of the message, or empty if it has none. */
  public static Map<String, String> headers(byte[] frame) {
    CodedInputStream in = CodedInputStream.newInstance(frame);
    try {
      if (!seek(in, MessageResponse.HEADERS_FIELD_NUMBER)) {
        return Map.of();
      }
      Map<String, String> headers = new TreeMap<>();
      do {
        int outer = in.pushLimit(in.readRawVarint32());
        in.readTag();
        String key = in.readString();
        in.readTag();
        headers.put(key, in.readString());
        in.popLimit(outer);
      } while (WireFormat.getTagFieldNumber(in.readTag()) == MessageResponse.HEADERS_FIELD_NUMBER);
      return headers;
    } catch (IOException e) {
      throw notAMessage(e);
    }
  }

  private static int headerSize(Map.Entry<String, String> header) {
    return CodedOutputStream.computeStringSize(1, header.getKey())
        + CodedOutputStream.computeStringSize(2, header.getValue());
  }

  private static long int64(byte[] frame, int field) {
    CodedInputStream in = CodedInputStream.newInstance(frame);
    try {
      return seek(in, field) ? in.readInt64() : 0;
    } catch (IOException e) {
      throw notAMessage(e);
    }
  }

  /**
   * Advances the stream to a field's value, assuming ascending field numbers. Returns false if the
   * field is absent.
   */
  private static boolean seek(CodedInputStream in, int field) throws IOException {
    for (int tag = in.readTag(); tag != 0; tag = in.readTag()) {
      int number = WireFormat.getTagFieldNumber(tag);
      if (number >= field) {
        return number == field;
      }
      in.skipField(tag);
    }
    return false;
  }

  private static IllegalStateException notAMessage(IOException e) {
    return new IllegalStateException("a stored message is not a MessageResponse", e);
  }
}
