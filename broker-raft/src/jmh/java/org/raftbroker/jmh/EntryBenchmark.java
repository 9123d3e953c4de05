package org.raftbroker.jmh;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import org.openjdk.jmh.annotations.Benchmark;
import org.openjdk.jmh.annotations.BenchmarkMode;
import org.openjdk.jmh.annotations.Fork;
import org.openjdk.jmh.annotations.Measurement;
import org.openjdk.jmh.annotations.Mode;
import org.openjdk.jmh.annotations.OutputTimeUnit;
import org.openjdk.jmh.annotations.Param;
import org.openjdk.jmh.annotations.Scope;
import org.openjdk.jmh.annotations.Setup;
import org.openjdk.jmh.annotations.State;
import org.openjdk.jmh.annotations.TearDown;
import org.openjdk.jmh.annotations.Warmup;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Publisher;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.apply.Applied;
import org.raftbroker.raft.apply.Applier;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.replica.DurableFiles;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.storage.rocksdb.StoreConfig;

/** Measures the time to encode, decode and apply one log entry of publishes. */
@State(Scope.Thread)
@BenchmarkMode(Mode.AverageTime)
@OutputTimeUnit(TimeUnit.MICROSECONDS)
@Fork(2)
@Warmup(iterations = 3, time = 1)
@Measurement(iterations = 3, time = 1)
public class EntryBenchmark {
  private static final long TERM = 1;
  private static final long ORIGIN = 7;
  private static final long TIME_MILLIS = 1_800_000_000_000L;

  /** The number of messages in the entry. Each has its own subject, which already exists. */
  @Param({"1", "32"})
  public int messages;

  @Param({"256", "16384"})
  public int bodyBytes;

  private Path directory;
  private RocksStores stores;
  private RocksShardStore store;
  private Entry entry;
  private byte[] encoded;

  @Setup
  public void open() throws IOException {
    directory = Files.createTempDirectory("raftbroker-jmh");
    RocksStores.loadLibrary(directory);
    stores = new RocksStores(StoreConfig.DEFAULT, 1);
    store = stores.open(directory.resolve("store"));
    store.write(
        Applier.apply(store.view(), entry(1, Command.raiseLevel(FeatureLevel.supported())))
            .changes());
    store.write(Applier.apply(store.view(), entry(2, batch())).changes());
    entry = entry(3, batch());
    encoded = encode();
    if (apply().changes().messages().size() != messages) {
      throw new IllegalStateException("the entry does not store its " + messages + " messages");
    }
  }

  @Benchmark
  public byte[] encode() {
    return CommandCodec.encodeEntry(entry.leaderTimeMillis(), entry.submissions());
  }

  @Benchmark
  public Entry decode() {
    return CommandCodec.decodeEntry(TERM, entry.logIndex(), ByteBuffer.wrap(encoded));
  }

  /** Does not write the changes, so every call sees the same state. */
  @Benchmark
  public Applied apply() {
    return Applier.apply(store.view(), entry);
  }

  @TearDown
  public void close() throws IOException {
    store.close();
    stores.close();
    DurableFiles.deleteTree(directory);
  }

  private Command batch() {
    Random random = new Random(1);
    List<NewMessage> batch = new ArrayList<>();
    for (int i = 0; i < messages; i++) {
      byte[] body = new byte[bodyBytes];
      random.nextBytes(body);
      batch.add(
          new NewMessage(
              new Subject("orders." + i),
              ByteString.copyFrom(body),
              0,
              Map.of(),
              null,
              NewMessage.ANY_HEAD,
              0,
              List.of(),
              Publisher.NONE));
    }
    return new Command.AppendBatch(batch);
  }

  private static Entry entry(long index, Command command) {
    return new Entry(TERM, index, TIME_MILLIS, List.of(new Submission(ORIGIN, index, command)));
  }
}
