package org.raftbroker.server.cluster;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.SortedMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.bootstrap.Bootstrap;
import org.raftbroker.cluster.bootstrap.Bootstrap.Begin;
import org.raftbroker.cluster.bootstrap.Bootstrap.Decision;
import org.raftbroker.cluster.bootstrap.Bootstrap.Join;
import org.raftbroker.cluster.bootstrap.Bootstrap.Wait;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.message.Failures;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.proto.cluster.BootstrapResponse;
import org.raftbroker.time.BackgroundTask;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Joins this node to the cluster. If the disk is empty, first determines whether the cluster
 * already exists. Then registers the node's addresses, disk and version in the cluster map. Steps
 * run one at a time; any thread may query the progress.
 */
public final class ClusterJoin {
  private static final Logger log = LoggerFactory.getLogger(ClusterJoin.class);

  private static final Duration PERIOD = Duration.ofMillis(250);
  private static final long CHANGE_SECONDS = 15;

  /**
   * The timeout for one iteration of the join task, which may restore a whole backup. The node is
   * not ready during the restore.
   */
  private static final Duration RESTORE_TIMEOUT = Duration.ofDays(1);

  private final Disk disk;
  private final ClusterMember self;
  private final ZoneRecorder zone;
  private final Supplier<BootstrapResponse> ownResponse;
  private final ClusterDiscovery discovery;
  private final MapEditor editor;
  private final CompletableFuture<String> tooOld = new CompletableFuture<>();

  private volatile @Nullable String waitsFor = "the node has just started";
  private boolean registered;
  private boolean replaced;
  private volatile boolean removed;
  private volatile boolean bootstrappedEmpty;

  public interface Disk {
    /** Returns whether this disk is not part of a cluster yet. */
    boolean isUndecided();

    boolean isEmpty();

    /** Chooses the backup to restore, if any, given the choices of the other initial members. */
    void chooseRestorePoint(List<String> others) throws IOException;

    /**
     * Restores the initial replicas, which may take hours; returns false if they are already
     * restored.
     */
    boolean restore(String point) throws IOException;

    /** Returns whether the configured databases contain data from a previous cluster. */
    boolean hasUsedDatabases();

    /**
     * Applies the forced recovery recorded on this disk to the cluster map, if the map predates
     * that recovery.
     */
    ClusterMap afterRecovery(ClusterMap map);

    void bootstrap(SortedMap<String, String> firstDisks, String restorePoint) throws IOException;

    /** Joins an existing cluster with an empty disk. */
    void join() throws IOException;

    /** Returns the cluster's ID; empty while it is unknown. */
    String clusterId();

    /**
     * Records the cluster ID and feature level from a cluster map in which this node is registered.
     */
    void belongsTo(ClusterMap map) throws IOException;
  }

  /**
   * Creates the task without starting it. {@code ownResponse} supplies this node's response to the
   * other initial members.
   */
  public ClusterJoin(
      Disk disk,
      ClusterMember self,
      ZoneRecorder zone,
      Supplier<BootstrapResponse> ownResponse,
      ClusterDiscovery discovery,
      MapEditor editor) {
    this.disk = disk;
    this.self = self;
    this.zone = zone;
    this.ownResponse = ownResponse;
    this.discovery = discovery;
    this.editor = editor;
  }

  public void start(Scheduler maintenance) {
    BackgroundTask task = maintenance.tasks().register("cluster-join").withTimeout(RESTORE_TIMEOUT);
    maintenance.every(Duration.ZERO, PERIOD, () -> task.run(this::step));
  }

  /**
   * Returns a human-readable reason why this node has not joined the cluster, or null if nothing
   * prevents it from joining.
   */
  public @Nullable String waitsFor() {
    return waitsFor;
  }

  /** Returns whether this process bootstrapped an empty cluster, and is still its only member. */
  public boolean isAloneInNewCluster() {
    return bootstrappedEmpty && editor.current().map().members().size() == 1;
  }

  /** Returns whether this node was a member and has been removed from the cluster. */
  public boolean wasRemoved() {
    return removed;
  }

  /** Runs the next iteration of the join task immediately. Thread-safe; may block. */
  public synchronized void step() throws IOException, InterruptedException {
    try {
      if (disk.isUndecided()) {
        decide();
      } else if (!registered) {
        register();
      } else if (editor.current().map().member(self.id()) == null) {
        removed = true;
        wait("this node was removed from the cluster; stop it, or restart it to add it again");
      } else {
        disk.belongsTo(editor.current().map()); // the feature level may have increased
        waitsFor = null;
      }
    } catch (IOException | RuntimeException e) {
      waitsFor = String.valueOf(e.getMessage());
      throw e;
    }
  }

  private void wait(String why) {
    // Log only when the problem itself changes, not when only the numbers in its message change.
    String before = waitsFor;
    if (before == null || !withoutNumbers(why).equals(withoutNumbers(before))) {
      log.atInfo().addKeyValue("why", why).log("this node is not in the cluster");
    }
    waitsFor = why;
  }

  private static String withoutNumbers(String text) {
    return text.replaceAll("[0-9]", "");
  }

  private void decide() throws IOException, InterruptedException {
    List<String> firstMembers = ownResponse.get().getFirstMembersList();
    if (!firstMembers.contains(self.id())) {
      disk.join();
      log.atInfo().log("this node is not one of the initial members; joining the cluster");
      return;
    }
    switch (decide(firstMembers)) {
      case Begin begin -> {
        if (!begin.restorePoint().isEmpty() && disk.restore(begin.restorePoint())) {
          return; // the next step decides again, because a disk may have been replaced meanwhile
        }
        disk.bootstrap(begin.firstDisks(), begin.restorePoint());
        bootstrappedEmpty = begin.restorePoint().isEmpty();
        log.atInfo()
            .addKeyValue("firstMembers", begin.firstDisks().keySet())
            .log("bootstrapping a new cluster with this node as an initial member");
      }
      case Join join -> {
        log.atWarn()
            .addKeyValue("why", join.why())
            .log("joining an existing cluster with an empty disk");
        disk.join();
      }
      case Wait wait -> wait(wait.why());
    }
  }

  /**
   * Makes the bootstrap decision, using a restore point that did not change while the other members
   * were queried. This ensures that all members bootstrap from the same restore point.
   */
  private Decision decide(List<String> firstMembers) throws IOException, InterruptedException {
    BootstrapResponse own = ownResponse.get();
    Bootstrap.Discovery found = discovery.search();
    SortedMap<String, @Nullable BootstrapResponse> responses = discovery.ask(firstMembers);
    List<BootstrapResponse> given =
        responses.values().stream().flatMap(Stream::ofNullable).toList();
    // Choose a backup only for a new cluster. A joining node does not need the backup, which may
    // have been deleted long ago.
    boolean isNew =
        found.withData().isEmpty() && given.stream().noneMatch(BootstrapResponse::getBootstrapped);
    if (isNew) {
      disk.chooseRestorePoint(given.stream().map(BootstrapResponse::getRestorePoint).toList());
    }
    if (!own.equals(ownResponse.get())) {
      return new Wait("the initial members are agreeing on a recovery plan");
    }
    Decision decision = Bootstrap.decide(own, responses, found);
    return isNew
            && decision instanceof Begin begin
            && begin.restorePoint().isEmpty()
            && disk.hasUsedDatabases()
        ? new Wait(
            "all disks are empty, but the catalog has an earlier cluster; to recover it,"
                + " restart the nodes with --recover-from-archive or restore.from; to start"
                + " empty, use a different postgres.schema and cassandra.keyspace")
        : decision;
  }

  /**
   * Registers this node in the cluster map. The cluster ID is written to an empty disk only
   * afterwards: registration requires a quorum, which proves that the map did not come from a
   * leftover node of a previous cluster.
   */
  private void register() throws IOException, InterruptedException {
    CurrentMap current = editor.current();
    if (!current.isKnown()) {
      wait(
          "no reachable node knows the cluster map yet; if this persists, check that"
              + " cluster.members lists a running member");
      return;
    }
    if (!current.map().levels().isSupported()) {
      reject(current.map());
      return;
    }
    boolean hasData = !disk.isEmpty();
    Predicate<ClusterMap> replacesDisk = map -> hasData && !expectedDisk(map).equals(self.disk());
    if (replaced && replacesDisk.test(current.map())) {
      return;
    }
    try {
      // Only a successful write proves that a map is current. A restarted node's map may predate
      // this disk, or the disk that replaced it.
      ClusterMap latest =
          editor
              .change(map -> replacesDisk.test(map) ? map : withSelf(disk.afterRecovery(map)))
              .get(CHANGE_SECONDS, TimeUnit.SECONDS);
      replaced = replacesDisk.test(latest);
      if (replaced) {
        wait(
            String.format(
                "another disk has replaced this one since it was last used (the cluster"
                    + " expects disk %s, but this disk is %s); stop this node, or start it with an"
                    + " empty directory (node.dataDir)",
                expectedDisk(latest), self.disk()));
        return;
      }
      disk.belongsTo(latest);
      registered = true;
      waitsFor = null;
    } catch (ExecutionException | TimeoutException e) {
      wait(
          "the cluster map cannot be changed now: "
              + rootMessage(e)
              + (disk.clusterId().isEmpty()
                  ? "; if a new cluster has replaced the one that this node found, restart the node"
                  : ""));
    }
  }

  private String expectedDisk(ClusterMap map) {
    ClusterMember known = map.member(self.id());
    return known == null || known.disk().isEmpty() ? self.disk() : known.disk();
  }

  private static String rootMessage(Throwable failure) {
    Throwable root = Failures.root(failure);
    return root instanceof TimeoutException
        ? "request timed out"
        : String.valueOf(root.getMessage());
  }

  /**
   * Handles the case where this node's version is too old for the cluster. If the node has cluster
   * data, it must stop, because it could otherwise vote, become leader and stall the upgrade.
   */
  private void reject(ClusterMap map) throws IOException {
    String why = FeatureLevel.tooHigh("the cluster", map.levels().target());
    wait(why);
    if (map.id().equals(disk.clusterId())) {
      disk.belongsTo(map);
      tooOld.complete(why);
    }
  }

  /**
   * Returns a future that completes with an error message if this node's version is too old for the
   * cluster.
   */
  public CompletableFuture<String> tooOld() {
    return tooOld;
  }

  private ClusterMap withSelf(ClusterMap map) {
    return Bootstrap.register(map, self.withZone(zone.zoneIn(map)), disk.clusterId());
  }
}
