package org.raftbroker.server.restore;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.util.Collections;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.engine.TestShard;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogGroupSettings;
import org.raftbroker.raft.apply.RecoveryRules;
import org.raftbroker.raft.command.Command;
import org.raftbroker.storage.rocksdb.RocksShardStore;

final class MetadataPagesTest {
  private static final Subject MAIL = new Subject("mail");
  private static final int REMINDERS = 2_500;

  @Test
  void timersSurviveARecoveryFromTheDatabases(@TempDir Path directory) {
    var settings = LogGroupSettings.newBuilder().addSubjects("mail").setUnordered(true).build();
    Group group = new Group("g", settings, 1, 1, 1, 1, 0, Progress.NONE);
    var reminders =
        Collections.nCopies(
            REMINDERS,
            NewMessages.of(MAIL, ByteString.EMPTY, 0, Map.of(), null, NewMessage.ANY_HEAD, 60_000));
    try (TestShard original = new TestShard(directory.resolve("original"));
        TestShard recovered = new TestShard(directory.resolve("recovered"))) {
      original.apply(new Command.ReplaceGroup("g", Group.NO_REVISION, group));
      original.shard.publish(reminders).join();
      recovered.shard.publish(reminders).join();
      RocksShardStore store = recovered.store();

      MetadataPages.read(
          original.shard.reader(),
          page -> {
            RecoveryRules rules = new RecoveryRules(store.view(), 1, store.appliedIndex() + 1);
            store.write(
                page.getGroupsCount() > 0
                    ? rules.loadHeader(page, 0)
                    : rules.loadRows(page, HashRange.ALL));
          });

      assertThat(store.reader().unsettled(group, MAIL, 1, Integer.MAX_VALUE))
          .hasSize(REMINDERS)
          .isEqualTo(original.shard.reader().unsettled(group, MAIL, 1, Integer.MAX_VALUE));
      assertThat(store.reader().cursor(group, MAIL).timers())
          .isEqualTo(original.shard.reader().cursor(group, MAIL).timers());
    }
  }
}
