package org.raftbroker.raft.ratis;

import static org.awaitility.Awaitility.await;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import java.util.zip.GZIPInputStream;
import java.util.zip.GZIPOutputStream;
import org.raftbroker.cluster.address.AddressBook;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.config.Address;
import org.raftbroker.localservers.PortBlock;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.ForwardingPeers;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.consensus.RaftConfig;
import org.raftbroker.raft.health.DiskConfig;
import org.raftbroker.raft.replica.DataDirectory;
import org.raftbroker.raft.write.CommitObserver;
import org.raftbroker.raft.write.GroupCommitConfig;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.time.Scheduler;
import org.raftbroker.time.SystemScheduler;
import org.raftbroker.tls.NodeCredentials;

/**
 * A running single-shard node on a golden data directory. The text form of a directory has one line
 * per file: its name, and its gzipped, Base64-encoded content.
 */
final class GoldenDirectory implements CommitObserver, AutoCloseable {
  private static final Pattern DISPOSABLE =
      Pattern.compile("lock|probe|ballast|in_use.lock|LOCK|LOG.*|OPTIONS.*");

  private final AtomicLong stampMillis = new AtomicLong(1);
  private final Scheduler scheduler = SystemScheduler.create("timer", 1);
  private final RatisNode ratis;
  final ReplicatedShard shard;

  /**
   * Starts the node, and waits until it has applied its log. An empty directory bootstraps a
   * cluster.
   */
  GoldenDirectory(Path root, RocksStores stores) throws IOException {
    int port = PortBlock.onePort();
    ForwardingPeers alone =
        (member, number, submissions) -> CompletableFuture.failedFuture(new IOException("alone"));
    Address address = new Address("127.0.0.1", port);
    ratis =
        new RatisNode(
            new RatisNode.Settings(
                "golden",
                new NodeCredentials("golden", "n1", null),
                "n1",
                new AddressBook(
                    new Member("n1", address, address, address), List.of(), System::nanoTime),
                "127.0.0.1",
                port,
                1,
                RaftConfig.DEFAULT,
                GroupCommitConfig.DEFAULT),
            DataDirectory.open(root, "golden", "n1", 1, false, DiskConfig.DEFAULT),
            stores,
            number -> List.of("n1"),
            alone,
            this,
            scheduler,
            () -> 1, // nothing expires
            stampMillis::get,
            null);
    ratis.start(ApplyListener.all());
    if (ratis.isUndecided()) {
      ratis.bootstrap(
          new TreeMap<>(Map.of("n1", "disk")), List.of(List.of("n1")), "", ApplyListener.all());
    }
    shard = ratis.shards().all().get(0);
    await().atMost(Duration.ofMinutes(1)).until(shard.status()::leads);
    shard.writer().writeEmptyEntry().join();
  }

  void commit(List<Entry> entries) {
    for (Entry entry : entries) {
      stampMillis.set(entry.leaderTimeMillis());
      shard.writer().submitForwarded(entry.submissions()).join();
    }
  }

  static List<String> pack(Path root) throws IOException {
    List<String> lines = new ArrayList<>();
    try (Stream<Path> files = Files.walk(root)) {
      for (Path file : files.filter(Files::isRegularFile).sorted().toList()) {
        if (!DISPOSABLE.matcher(file.getFileName().toString()).matches()) {
          ByteArrayOutputStream bytes = new ByteArrayOutputStream();
          try (OutputStream out = new GZIPOutputStream(bytes)) {
            Files.copy(file, out);
          }
          lines.add(
              root.relativize(file)
                  + " "
                  + Base64.getEncoder().encodeToString(bytes.toByteArray()));
        }
      }
    }
    return lines;
  }

  static void unpack(List<String> lines, Path root) throws IOException {
    for (String line : lines) {
      int space = line.indexOf(' ');
      Path file = root.resolve(line.substring(0, space));
      Files.createDirectories(file.getParent());
      byte[] packed = Base64.getDecoder().decode(line.substring(space + 1));
      try (InputStream in = new GZIPInputStream(new ByteArrayInputStream(packed))) {
        Files.copy(in, file);
      }
    }
  }

  @Override
  public void onCommitted(int shard, int messages, int bytes, long nanos) {}

  @Override
  public void onRetry(int shard, String cause) {}

  @Override
  public void close() throws IOException {
    ratis.close();
    scheduler.close();
  }
}
