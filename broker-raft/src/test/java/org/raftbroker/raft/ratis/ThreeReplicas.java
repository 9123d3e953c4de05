package org.raftbroker.raft.ratis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.ReentrantLock;
import org.apache.ratis.server.raftlog.RaftLog;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.address.AddressBook;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.config.Address;
import org.raftbroker.localservers.PortBlock;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.Peers;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.SharedArchive;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.SplitShard;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.consensus.RaftConfig;
import org.raftbroker.raft.consensus.ReplicaStatus;
import org.raftbroker.raft.health.DiskConfig;
import org.raftbroker.raft.read.ShardQueries;
import org.raftbroker.raft.replica.ClusterId;
import org.raftbroker.raft.replica.DataDirectory;
import org.raftbroker.raft.write.CommitObserver;
import org.raftbroker.raft.write.GroupCommitConfig;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.storage.rocksdb.StoreConfig;
import org.raftbroker.time.SystemScheduler;
import org.raftbroker.tls.NodeCredentials;

/**
 * Replicas on three nodes in one process, and on up to two nodes that join later: real Ratis
 * servers over loopback sockets, with real stores. Only forwarded submissions bypass the network,
 * although they are still encoded and decoded.
 */
final class ThreeReplicas implements AutoCloseable {
  static final Duration TIMEOUT = Duration.ofSeconds(30);
  static final List<String> IDS = List.of("n1", "n2", "n3");
  private static final SortedMap<String, String> FIRST_DISKS = new TreeMap<>(Map.of("n1", "d1"));
  private static final List<String> ALL_IDS = List.of("n1", "n2", "n3", "n4", "n5");

  private final Path root;
  private final int shards;
  private final RaftConfig raft;
  private final StoreConfig store;
  private final @Nullable SharedArchive archive;
  private final Map<String, String> addressById = new TreeMap<>();
  private final Map<String, Node> nodeById = new ConcurrentSkipListMap<>();
  private final Set<String> bootstrapped = new HashSet<>();
  private @Nullable ClusterMap map;

  /** Nodes that do not respond to peer calls, except for Raft RPCs. */
  final Set<String> unreachable = ConcurrentHashMap.newKeySet();

  ThreeReplicas(Path root, int shards, RaftConfig raft) throws IOException {
    this(root, shards, raft, null);
  }

  ThreeReplicas(Path root, int shards, RaftConfig raft, @Nullable SharedArchive archive)
      throws IOException {
    this(root, shards, raft, StoreConfig.DEFAULT, archive);
  }

  ThreeReplicas(
      Path root, int shards, RaftConfig raft, StoreConfig store, @Nullable SharedArchive archive)
      throws IOException {
    this.store = store;
    this.archive = archive;
    this.root = root;
    this.shards = shards;
    this.raft = raft;
    for (String id : ALL_IDS) {
      addressById.put(id, "127.0.0.1:" + PortBlock.onePort());
    }
    for (String id : IDS) {
      start(id);
    }
    for (int shard = 0; shard < shards; shard++) {
      awaitLeader(shard);
      if (archive == null) { // an archive must be opened before the level is raised
        propose(shard, Command.raiseLevel(FeatureLevel.supported()));
      }
    }
  }

  void start(String id) throws IOException {
    nodeById.put(id, new Node(id));
  }

  /** Sets the placement of replicas on all nodes, including those that start later. */
  void place(List<List<String>> placements) {
    SortedMap<String, ClusterMember> members = new TreeMap<>();
    addressById.forEach((id, address) ->
        members.put(
            id, new ClusterMember(id, address, address, address, "", ClusterMember.State.ACTIVE)));
    map =
        ClusterMap.of(placements.get(0).size(), placements.size(), members.values())
            .withPlacements(placements)
            .withId(ClusterId.of(FIRST_DISKS));
    running().forEach(node -> node.follow(map));
  }

  /** Commits the split of a range, regardless of which replicas are up. */
  void proposeSplit(HashRange range) {
    Map<String, String> voters = new TreeMap<>(addressById);
    voters.keySet().retainAll(IDS);
    propose(range.number(), new SplitShard(range, voters));
  }

  /** Like {@link #proposeSplit}, but also waits until the running nodes have applied the split. */
  void split(HashRange range) {
    proposeSplit(range);
    for (Node node : running()) {
      await()
          .atMost(TIMEOUT)
          .until(() -> node.ratis.shards().layout().count() > range.child().number());
    }
  }

  private Member member(String id) {
    Address address = Address.parse(Objects.requireNonNull(addressById.get(id)));
    return new Member(id, address, address, address);
  }

  /** Waits until exactly these nodes have a voting replica of a shard. */
  void awaitVoters(int shard, String... ids) {
    await()
        .atMost(TIMEOUT)
        .untilAsserted(() -> {
          assertThat(running().get(0).ratis.settledVoters(shard)).containsExactlyInAnyOrder(ids);
          assertThat(
                  running().stream()
                      .filter(n ->
                          n.shard(shard).status().replica().role() != ReplicaStatus.Role.ABSENT)
                      .map(n -> n.id))
              .containsExactlyInAnyOrder(ids);
        });
  }

  /** Stops a node without handing over leadership. */
  void stop(String id) throws IOException {
    Node node = nodeById.remove(id);
    if (node != null) {
      node.close();
    }
  }

  Node node(String id) {
    Node node = nodeById.get(id);
    if (node == null) {
      throw new IllegalStateException(id + " is not running");
    }
    return node;
  }

  List<Node> running() {
    return List.copyOf(nodeById.values());
  }

  /** Waits until a node leads the shard, and returns its ID. */
  String awaitLeader(int shard) {
    return await()
        .atMost(TIMEOUT)
        .until(
            () ->
                nodeById.values().stream()
                    .filter(
                        n -> n.shard(shard).status().replica().role() == ReplicaStatus.Role.LEADER)
                    .map(n -> n.id)
                    .findFirst()
                    .orElse(""),
            id -> !id.isEmpty());
  }

  /**
   * Commits a command that only a leader may propose. If the leader changes meanwhile, the new
   * leader proposes it again, as a real node would.
   */
  void propose(int shard, Command command) {
    await()
        .atMost(TIMEOUT)
        .pollDelay(Duration.ZERO)
        .ignoreExceptionsInstanceOf(CompletionException.class)
        .untilAsserted(
            () -> node(awaitLeader(shard)).shard(shard).writer().propose(command).join());
  }

  /** Waits until every running node has applied a subject's messages up to {@code head}. */
  void awaitSameHead(Subject subject, long head) {
    for (Node node : running()) {
      await()
          .atMost(TIMEOUT)
          .ignoreExceptions()
          .until(() -> node.ratis.shards().of(subject).reads().localHead(subject) == head);
    }
  }

  /** Closes all nodes at the same time, because Ratis takes a second or more to close. */
  @Override
  public void close() {
    List<CompletableFuture<Void>> closing = new ArrayList<>();
    for (Node node : running()) {
      closing.add(
          CompletableFuture.runAsync(
              () -> {
                try {
                  node.close();
                } catch (IOException e) {
                  throw new UncheckedIOException(e);
                }
              },
              task -> new Thread(task, "close-" + node.id).start()));
    }
    nodeById.clear();
    closing.forEach(CompletableFuture::join);
  }

  final class Node implements ApplyListener, CommitObserver {
    final String id;
    final RocksStores stores = new RocksStores(store, shards);
    final RatisNode ratis;
    final AddressBook addresses;
    final ConcurrentLinkedQueue<Long> appliedIds = new ConcurrentLinkedQueue<>();
    final AtomicInteger skipsAhead = new AtomicInteger();

    /** Tests hold this lock to block the node's replicas from applying entries. */
    final ReentrantLock applying = new ReentrantLock();

    volatile boolean failsToApply;

    Node(String id) throws IOException {
      this.id = id;
      Path directory = root.resolve(id);
      String address = String.valueOf(addressById.get(id));
      Peers peers =
          new Peers() {
            @Override
            public CompletableFuture<List<Outcome>> forward(
                String member, int shard, List<Submission> submissions) {
              if (unreachable.contains(member)) {
                return new CompletableFuture<List<Outcome>>().orTimeout(3, TimeUnit.SECONDS);
              }
              Node peer = nodeById.get(member);
              if (peer == null) {
                return CompletableFuture.failedFuture(new IOException(member + " is down"));
              }
              List<Submission> received =
                  CommandCodec.fromProto(CommandCodec.toProto(submissions).getSubmissionsList());
              return peer.ratis.forwardedSubmissions().submit(shard, received);
            }

            @Override
            public ShardQueries replica(String member, int shard) {
              if (unreachable.contains(member)) {
                throw new IllegalStateException(member + " is unreachable");
              }
              return node(member).shard(shard).local();
            }
          };
      this.addresses =
          new AddressBook(
              member(id), IDS.stream().map(ThreeReplicas.this::member).toList(), System::nanoTime);
      this.ratis =
          new RatisNode(
              new RatisNode.Settings(
                  "test",
                  new NodeCredentials("test", id, null),
                  id,
                  addresses,
                  "127.0.0.1",
                  Integer.parseInt(address.substring(address.indexOf(':') + 1)),
                  shards,
                  raft,
                  GroupCommitConfig.DEFAULT),
              DataDirectory.open(
                  directory, "test", id, shards, archive != null, DiskConfig.DEFAULT),
              stores,
              shard -> IDS,
              peers,
              this,
              SystemScheduler.create("timer", 1),
              System::currentTimeMillis,
              System::currentTimeMillis,
              archive);
      ratis.start(this);
      if (ratis.isUndecided() && IDS.contains(id) && !bootstrapped.contains(id)) {
        List<List<String>> everywhere = Collections.nCopies(shards, IDS);
        ratis.bootstrap(FIRST_DISKS, everywhere, "", this);
        bootstrapped.add(id);
      } else if (ratis.isUndecided()) {
        ratis.join();
        ratis.belongsTo(ClusterMap.of(3, shards, List.of()).withId(ClusterId.of(FIRST_DISKS)));
      }
      if (map != null) {
        follow(map);
      }
    }

    void follow(ClusterMap newer) {
      addresses.follow(newer.members().values().stream().map(Member::of).toList());
      ratis.follow(newer);
    }

    ReplicatedShard shard(int number) {
      return ratis.shards().all().get(number);
    }

    /** Returns the first entry that the node can send to another replica. */
    long firstIndex(int shard) {
      RatisReplica replica = ratis.replicas.get(shard);
      RaftLog raftLog = Objects.requireNonNull(replica.group.replicating()).getRaftLog();
      return replica.retained.firstIndex(RatisReplica.logStart(raftLog));
    }

    Outcome publish(Subject subject, String... bodies) {
      List<NewMessage> messages = new ArrayList<>();
      for (String body : bodies) {
        messages.add(message(subject, body));
      }
      return ratis.shards().of(subject).publish(messages).join();
    }

    @Nullable String body(Subject subject, long id) {
      StoredMessage message = ratis.shards().of(subject).reads().fetch(subject, id).join();
      try {
        return org.raftbroker.proto.MessageResponse.parseFrom(message.frame())
            .getBody()
            .toStringUtf8();
      } catch (IOException e) {
        throw new IllegalStateException(e);
      }
    }

    @Override
    public void onApplied(int shard, List<StoredMessage> messages) {
      applying.lock();
      try {
        if (failsToApply) {
          throw new IllegalStateException("injected failure");
        }
        messages.forEach(message -> appliedIds.add(message.id()));
      } finally {
        applying.unlock();
      }
    }

    @Override
    public void onSkippedAhead(int shard) {
      skipsAhead.incrementAndGet();
    }

    @Override
    public void onReplicaChanged(int shard) {}

    @Override
    public void onCommitted(int shard, int messages, int bytes, long nanos) {}

    @Override
    public void onRetry(int shard, String cause) {}

    void close() throws IOException {
      ratis.close();
      stores.close();
    }
  }

  static NewMessage message(Subject subject, String body) {
    return NewMessages.of(subject, ByteString.copyFromUtf8(body), 0, Map.of(), null);
  }
}
