package org.raftbroker.engine.queue;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import org.junit.jupiter.api.Test;
import org.raftbroker.proto.admin.DeadLetter;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.log.LogDeadLetter;

class GroupFormatTest {
  @Test
  void allApiSettingsRoundTripThroughTheLogFormat() {
    GroupSettings settings =
        GroupSettings.newBuilder()
            .addSubjects("jobs.>")
            .setUnordered(true)
            .setMaxBatchSize(3)
            .setLeaseMillis(4)
            .setMaxAttempts(5)
            .setRetryMinMillis(6)
            .setRetryMaxMillis(7)
            .setStopOnDeadLetter(true)
            .setFairnessDepth(9)
            .setPaused(true)
            .build();

    assertThat(settings.getAllFields()).hasSameSizeAs(GroupSettings.getDescriptor().getFields());
    assertThat(GroupFormat.toApi(GroupFormat.toLog(settings))).isEqualTo(settings);
  }

  @Test
  void storedDeadLetterPopulatesAllApiFields() {
    LogDeadLetter stored =
        LogDeadLetter.newBuilder()
            .setSubject("jobs.a")
            .setId(2)
            .setAttempts(3)
            .setReason("reason")
            .setWorker("worker")
            .setPublishedAtMillis(6)
            .setDeadLetteredAtMillis(7)
            .setBody(ByteString.copyFromUtf8("body"))
            .putHeaders("name", "value")
            .build();

    DeadLetter letter = GroupFormat.toApi(stored);

    assertThat(letter.getAllFields()).hasSameSizeAs(DeadLetter.getDescriptor().getFields());
    assertThat(letter.toString()).isEqualTo(stored.toString());
  }
}
