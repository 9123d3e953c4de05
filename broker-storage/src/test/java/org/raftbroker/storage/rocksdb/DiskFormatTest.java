package org.raftbroker.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import java.util.HexFormat;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.proto.log.LogGroupSettings;
import org.raftbroker.proto.log.LogProto;

/**
 * Pins the values of rows that resemble API messages. If these bytes must change, add a feature
 * level.
 */
final class DiskFormatTest {
  private static final ByteString BODY = ByteString.copyFromUtf8("b");

  @Test
  void logFormatImportsNoApiTypes() {
    assertThat(LogProto.getDescriptor().getDependencies()).isEmpty();
  }

  @Test
  void groupEncodingIsStable() {
    LogGroupSettings settings =
        LogGroupSettings.newBuilder()
            .addSubjects("a.>")
            .setUnordered(false)
            .setMaxBatchSize(3)
            .setLeaseMillis(4)
            .setMaxAttempts(5)
            .setRetryMinMillis(6)
            .setRetryMaxMillis(7)
            .setStopOnDeadLetter(true)
            .setFairnessDepth(9)
            .setPaused(false)
            .build();

    assertBytes(
        new Group("g", settings, 1, 2, 3, 4, 5, new Progress(9, 10, 11, 12, 6, "a"))
            .toProto()
            .toByteArray(),
        "0a016712170a03612e3e1000180320042805300638074001480950001901"
            + "000000000000002102000000000000002903000000000000003004380540064809500a580b600c6a0161");
  }

  @Test
  void deadLetterEncodingIsStable() {
    LogDeadLetter letter =
        LogDeadLetter.newBuilder()
            .setSubject("a")
            .setId(2)
            .setAttempts(3)
            .setReason("r")
            .setWorker("w")
            .setPublishedAtMillis(6)
            .setDeadLetteredAtMillis(7)
            .setBody(BODY)
            .putHeaders("k", "v")
            .build();

    assertBytes(letter.toByteArray(), "0a0161100218032201722a0177300638074201624a060a016b120176");
  }

  /** Messages are stored in wire format, so that reads need no re-encoding. */
  @Test
  void messageEncodingIsStable() {
    NewMessage message = NewMessages.of(new Subject("a"), BODY, 0, Map.of("k", "v"), null, 0, 6);

    assertBytes(
        MessageFrame.encode(message, 2, 4, 5, 1, 8),
        "0a016210021a01612004280532060a016b12017638014508000000500a");
  }

  private static void assertBytes(byte[] value, String hex) {
    assertThat(HexFormat.of().formatHex(value)).isEqualTo(hex);
  }
}
