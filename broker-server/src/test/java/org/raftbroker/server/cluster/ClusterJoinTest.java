package org.raftbroker.server.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.engine.TestShard;
import org.raftbroker.raft.command.Command.SingleCommand;

/** Restarts a node whose cluster map predates the replacement of its disk. */
class ClusterJoinTest {
  private static final ClusterMap STALE =
      ClusterMap.of(3, 1, List.of(member("old"))).withId("cluster");

  private final CurrentMap current = new CurrentMap(STALE);
  private TestShard replica;
  private CurrentMap.Versioned latest;

  @BeforeEach
  void replaceDisk(@TempDir Path directory) throws Exception {
    replica = new TestShard(directory);
    MapEditor others = new MapEditor(new CurrentMap(STALE), replica.shard::submit);
    others.change(map -> map).join();
    current.offer(others.current().get().version(), STALE);
    others.change(map -> map.withMember(member("new"))).join();
    latest = others.current().get();
  }

  @AfterEach
  void close() throws Exception {
    replica.close();
  }

  @Test
  void acceptsNewDisk() throws Exception {
    assertThat(restartWith("new").waitsFor()).isNull();
  }

  @Test
  void rejectsReplacedDiskWithoutFurtherWrites() throws Exception {
    ClusterJoin join = restartWith("old");
    long version = current.get().version();
    join.step();

    assertThat(join.waitsFor()).contains("expects disk new, but this disk is old");
    assertThat(current.get()).isEqualTo(new CurrentMap.Versioned(version, latest.map()));
  }

  @SuppressWarnings("NullAway") // a disk with data needs no discovery
  private ClusterJoin restartWith(String diskId) throws Exception {
    // The latest map arrives only after the node has tried to write.
    Function<SingleCommand, CompletableFuture<Long>> submit =
        command -> {
          current.offer(latest.version(), latest.map());
          return replica.shard.submit(command);
        };
    ClusterJoin.Disk disk =
        proxy(
            ClusterJoin.Disk.class,
            (self, method, args) ->
                switch (method.getName()) {
                  case "afterRecovery" -> args[0];
                  case "clusterId" -> STALE.id();
                  default -> false;
                });
    MapEditor editor = new MapEditor(current, submit);
    ZoneRecorder zone = new ZoneRecorder(member(diskId), "", null, editor);
    ClusterJoin join = new ClusterJoin(disk, member(diskId), zone, null, null, editor);
    join.step();
    return join;
  }

  private static <T> T proxy(Class<T> type, InvocationHandler handler) {
    return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
  }

  private static ClusterMember member(String disk) {
    return new ClusterMember("n1", "", "", "", disk, ClusterMember.State.ACTIVE);
  }
}
