package org.raftbroker.raft.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Layout;
import org.raftbroker.message.Reason;
import org.raftbroker.raft.ManualReplica;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.TestStore;
import org.raftbroker.raft.backup.BackupSource.EncodedEntry;
import org.raftbroker.raft.backup.BackupSource.LogPage;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.health.DiskConfig;
import org.raftbroker.raft.replica.DataDirectory;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.time.ManualScheduler;

class BackupSourceTest implements BackupReplica {
  private final ManualScheduler timer = new ManualScheduler();
  private final LogReaders readers = new LogReaders(timer::nanoTime);
  private final Map<Long, Command> log = new HashMap<>();
  private final TestStore store;
  private final DataDirectory data;
  private final ManualReplica replica;
  private final BackupSource source;
  private HashRange range = HashRange.ALL;

  BackupSourceTest(@TempDir Path directory) throws IOException {
    store = new TestStore(directory.resolve("store"));
    data = DataDirectory.open(directory.resolve("data"), "c", "n1", 1, false, DiskConfig.DEFAULT);
    replica = new ManualReplica(0, store, timer, null);
    var shards = new ReplicatedShards(Layout.of(1), number -> replica.shard);
    source =
        new BackupReader(data, store.stores, List.of(this), shards, () -> store.nowMillis, timer);
    LongStream.rangeClosed(2, 4).forEach(index -> log.put(index, Command.expire(1)));
  }

  @AfterEach
  void close() throws IOException {
    store.close();
    data.close();
  }

  @Test
  void onlyTheLastPageIsCompleteAndOnlyUntilItWasRequested() {
    LogPage first = get(logAfter(1));
    assertThat(first.entries()).map(EncodedEntry::index).containsExactly(2L, 3L);
    assertThat(first).isEqualTo(new LogPage(first.entries(), 3, 0, 0));

    replica.caughtUp = new CompletableFuture<>();
    var last = logAfter(3);
    long requestedMillis = store.nowMillis++;
    timer.advance(Duration.ofSeconds(1));
    log.put(5L, Command.expire(1));
    replica.caughtUp.complete(null);

    assertThat(get(last).entries()).map(EncodedEntry::index).containsExactly(4L, 5L);
    assertThat(get(last).completeUntilMillis()).isEqualTo(requestedMillis);
    timer.advance(Duration.ofSeconds(15));
    assertThat(readers.firstNeeded()).isEqualTo(4);
  }

  @Test
  void pageEndsAtASplit() {
    log.put(3L, new Command.SplitShard(range, Map.of()));
    range = range.kept();

    LogPage page = get(logAfter(2));

    assertThat(page).isEqualTo(new LogPage(page.entries().subList(0, 1), 3, 0, 1));
  }

  @Test
  void rejectsAPositionThatTheLogCannotContinue() {
    for (var page : List.of(logAfter(0), logAfter(5), source.log("other", 0, 1, 2))) {
      assertThatThrownBy(() -> get(page)).returns(Reason.LOG_DROPPED, BrokerException::reasonOf);
    }
  }

  @Test
  void checkpointRetainsTheLogAndServesOnlyItsOwnVerifiedFiles() {
    var checkpoint = get(source.checkpoint(0, 1));
    String id = checkpoint.id();

    assertThat(checkpoint.index()).isEqualTo(store.appliedIndex());
    assertThat(readers.firstNeeded()).isEqualTo(checkpoint.index() + 1);
    assertThatThrownBy(() -> get(source.read(id, "../" + id + "/CURRENT", 0)))
        .returns(Reason.CHECKPOINT_NOT_FOUND, BrokerException::reasonOf);
    assertThatThrownBy(() -> checkpoint.files().forEach(f -> get(source.read(id, f.name(), 0))))
        .hasMessageContaining("corrupt");
    assertThat(get(source.checkpoint(0, 1)).files())
        .filteredOn(checkpoint.files()::contains)
        .allMatch(shared -> shared.name().endsWith(".sst"));
  }

  private CompletableFuture<LogPage> logAfter(long index) {
    return source.log(data.clusterId(), 0, 1, index);
  }

  private <T> T get(CompletableFuture<T> result) {
    timer.advance(Duration.ofMillis(100));
    assertThat(result).isDone();
    return result.join();
  }

  /** Returns a log in which two entries fill a page. */
  @Override
  public Log runningLog() {
    return index -> {
      Command command = log.get(index);
      if (command == null) {
        return null;
      }
      byte[] content =
          CommandCodec.encodeEntry(0, List.of(new Submission(Submission.NO_ORIGIN, 0, command)));
      return new LogRecord(new EncodedEntry(1, index, ByteString.copyFrom(content)), 1 << 20);
    };
  }

  @Override
  public long appliedIndex() {
    return Collections.max(log.keySet());
  }

  @Override
  public void verify(Path table) {
    throw new IllegalStateException(table + " is corrupt");
  }

  @Override
  public int number() {
    return 0;
  }

  @Override
  public boolean isIntact() {
    return true;
  }

  @Override
  public boolean isNearlyFull() {
    return false;
  }

  @Override
  public RocksShardStore store() {
    return store.store;
  }

  @Override
  public HashRange range() {
    return range;
  }

  @Override
  public LogReaders logReaders() {
    return readers;
  }
}
