package org.raftbroker.raft;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.apply.Applied;
import org.raftbroker.raft.apply.Applier;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.AppendBatch;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.ShardView;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.storage.rocksdb.StoreConfig;

/** A real store to which a test applies entries with the real rules, at a time that it sets. */
public final class TestStore implements AutoCloseable {
  public long nowMillis = 1_800_000_000_000L;

  private final RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
  private final RocksShardStore store;

  public TestStore(Path directory) {
    this(directory, FeatureLevel.supported());
  }

  public TestStore(Path directory, int level) {
    store = stores.open(directory);
    apply(Command.raiseLevel(level));
  }

  /** Returns a command that publishes empty messages. */
  public static AppendBatch publish(Subject subject, int count) {
    return new AppendBatch(
        Collections.nCopies(count, new NewMessage(subject, ByteString.EMPTY, 0, Map.of(), null)));
  }

  public ShardReader reader() {
    return store.reader();
  }

  public ShardView view() {
    return store.view();
  }

  public long appliedIndex() {
    return store.appliedIndex();
  }

  /** Applies the commands as one entry. */
  public Applied apply(Command... commands) {
    return apply(
        Stream.of(commands)
            .map(command -> new Submission(Submission.NO_ORIGIN, 0, command))
            .toList());
  }

  public Applied apply(List<Submission> submissions) {
    Applied applied =
        Applier.apply(view(), new Entry(1, appliedIndex() + 1, nowMillis, submissions));
    store.write(applied.changes());
    return applied;
  }

  @Override
  public void close() {
    store.close();
    stores.close();
  }
}
