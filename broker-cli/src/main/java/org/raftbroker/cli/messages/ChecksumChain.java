package org.raftbroker.cli.messages;

import com.google.gson.JsonPrimitive;
import com.google.protobuf.ByteString;
import java.nio.ByteBuffer;
import java.util.Locale;
import java.util.Map;
import java.util.function.LongPredicate;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cli.framework.Json;
import org.raftbroker.proto.MessageResponse;

/**
 * Verifies that none of a subject's messages is missing or altered. Each message refers to its
 * predecessor, and its checksum covers all earlier messages. Verification restarts after expired or
 * removed messages, whose bodies are no longer available, and these gaps are counted. Not
 * thread-safe.
 */
public final class ChecksumChain {
  private long messages;

  /** The number of reserved IDs (IDs without a message) between the verified messages. */
  private long reserved;

  /** The number of gaps in the chain caused by expired or removed messages. */
  private int gaps;

  private long firstId;
  private long lastId;
  private int lastChecksum;

  /**
   * Adds the next message. Returns a description of the problem, or null if the message is valid.
   *
   * @param gone asks a node whether a message that was not delivered has expired or was removed
   */
  @Nullable String add(MessageResponse message, LongPredicate gone) {
    long id = message.getId();
    long previousId = message.getPreviousId();
    if (id <= lastId) {
      return "id " + id + " came after id " + lastId;
    }
    if (previousId >= id || previousId < 0) {
      return "id " + id + " references " + previousId + " as its predecessor";
    }
    if (previousId < lastId) {
      return "id "
          + id
          + " references "
          + previousId
          + " as its predecessor, but follows "
          + lastId;
    }
    boolean follows = previousId == lastId;
    if (!follows && !gone.test(previousId)) {
      return "id " + previousId + " is missing before id " + id + ", neither expired nor removed";
    }
    // After expired or removed messages, the previous checksum is unknown, so start from this
    // message's checksum.
    if (follows && message.getChecksum() != checksum(lastChecksum, id, message.getBody())) {
      return "id " + id + " or a message before it was altered: its checksum does not match";
    }
    reserved += id - previousId - 1;
    gaps += follows ? 0 : 1;
    messages++;
    firstId = messages == 1 ? id : firstId;
    lastId = id;
    lastChecksum = message.getChecksum();
    return null;
  }

  /** Returns the running checksum of a subject, as {@code MessageResponse.checksum} defines it. */
  public static int checksum(int previousChecksum, long id, ByteString body) {
    CRC32C crc = new CRC32C();
    crc.update(
        ByteBuffer.allocate(Integer.BYTES + Long.BYTES)
            .putInt(previousChecksum)
            .putLong(id)
            .flip());
    for (ByteBuffer part : body.asReadOnlyByteBufferList()) {
      crc.update(part);
    }
    return (int) crc.getValue();
  }

  long lastId() {
    return lastId;
  }

  int lastChecksum() {
    return lastChecksum;
  }

  String text() {
    if (messages == 0) {
      return "no messages";
    }
    return String.format(
        Locale.ROOT,
        "%d messages, ids %d to %d, %d ids reserved, checksum %08x%s",
        messages,
        firstId,
        lastId,
        reserved,
        lastChecksum,
        gaps == 0 ? "" : ", interrupted " + gaps + " times by expired or removed messages");
  }

  Map<String, Object> json() {
    return Json.object(
        "messages",
        messages,
        "firstId",
        firstId,
        "lastId",
        lastId,
        "reservedIds",
        reserved,
        "gaps",
        gaps,
        // Written as a JSON number, like a message's checksum, because it has only 32 bits.
        "checksum",
        new JsonPrimitive(Integer.toUnsignedLong(lastChecksum)));
  }
}
