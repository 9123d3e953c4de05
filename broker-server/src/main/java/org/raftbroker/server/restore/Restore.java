package org.raftbroker.server.restore;

import java.io.IOException;
import java.time.Duration;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.function.LongSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.backup.BackupException;
import org.raftbroker.proto.cluster.RecoveryPlan;
import org.raftbroker.raft.replica.DataDirectory;
import org.raftbroker.storage.rocksdb.RocksStores;

/**
 * Lets the initial members of a new cluster agree on one recovery plan, and stages the recovered
 * replicas. Blocking methods must not be called concurrently; the other methods are thread-safe.
 */
public final class Restore {
  /** The pause after a failure, so that an unusable source is not read continuously. */
  private static final Duration PAUSE = Duration.ofSeconds(10);

  private final ClusterRecovery recovery;
  private final DataDirectory data;
  private final RocksStores stores;
  private final LongSupplier nanoClock;
  private volatile @Nullable RecoveryPlan proposed;
  private @Nullable BackupException failure;
  private long failedNanos;
  private boolean hasUsedDatabases;
  private String staged = "";
  private List<List<String>> stagedVoters = List.of();

  private interface Step {
    void run() throws IOException;
  }

  public Restore(
      ClusterRecovery recovery, DataDirectory data, RocksStores stores, LongSupplier nanoClock) {
    this.recovery = recovery;
    this.data = data;
    this.stores = stores;
    this.nanoClock = nanoClock;
  }

  /**
   * Returns each shard's initial voters. Unless the plan is empty, {@link #stage} must be called
   * first.
   */
  public List<List<String>> initialVoters(String plan) {
    return plan.isEmpty() ? recovery.firstMap.placements() : stagedVoters;
  }

  /** Returns the plan that this node proposes, as text; empty if it restores nothing. */
  public String proposal() {
    RecoveryPlan plan = proposed;
    if (plan == null) {
      return recovery.config.hasSource() ? "not chosen yet" : "";
    }
    return RecoveryPlans.encode(plan);
  }

  /**
   * Describes the progress of the running restore for operators, or returns null if there is none.
   */
  public @Nullable String progress() {
    return recovery.progress();
  }

  /** Returns whether the catalog already contains another cluster's data. Blocks. */
  public boolean hasUsedDatabases() {
    hasUsedDatabases = hasUsedDatabases || recovery.hasUsedDatabases();
    return hasUsedDatabases;
  }

  /**
   * Makes a plan, or adopts an earlier plan that was made from the same settings. Blocks.
   *
   * @param others the proposals of the other initial members
   */
  public void propose(Collection<String> others) throws IOException {
    if (!recovery.config.hasSource()) {
      return;
    }
    if (proposed == null) {
      attempt(() -> {
        recovery.requireOriginalStopped();
        proposed = recovery.planForEmptyNodes();
      });
    }
    RecoveryPlan own = Objects.requireNonNull(proposed);
    proposed =
        Stream.concat(
                Stream.of(own),
                others.stream().flatMap(text -> RecoveryPlans.decode(text).stream()))
            .filter(plan -> plan.getSettings().equals(own.getSettings()))
            .min(
                Comparator.comparingLong(RecoveryPlan::getTimeMillis)
                    .thenComparing(RecoveryPlans::encode))
            .orElseThrow();
  }

  /**
   * Stages the plan on which the initial members have agreed. Blocks, perhaps for hours.
   *
   * @return false if the plan was already staged
   */
  public boolean stage(String agreed) throws IOException {
    if (agreed.equals(staged)) {
      return false;
    }
    RecoveryPlan plan =
        RecoveryPlans.decode(agreed)
            .orElseThrow(() ->
                new BackupException(
                    "the other nodes have restored \""
                        + agreed
                        + "\" with another version; start this node with an empty directory to"
                        + " join them"));
    if (!plan.getSettings().equals(recovery.config.summary())) {
      throw new BackupException(
          ("the other nodes have the restore settings {%s}, but this node has {%s}; use the same"
                  + " settings on this node, or empty the data directories of all nodes")
              .formatted(plan.getSettings(), recovery.config.summary()));
    }
    staged = "";
    attempt(() ->
        stagedVoters =
            RecoveryPlans.clusterMap(
                    plan, recovery.stage(plan, data, stores), recovery.firstMap.replicas())
                .placements());
    staged = agreed;
    return true;
  }

  private void attempt(Step step) throws IOException {
    if (failure != null && nanoClock.getAsLong() - failedNanos < PAUSE.toNanos()) {
      throw failure;
    }
    try {
      step.run();
    } catch (IOException | RuntimeException e) {
      String why =
          e instanceof IOException io
              ? BackupException.text(io)
              : Objects.requireNonNullElse(e.getMessage(), e.toString());
      failure = new BackupException("cannot restore: " + why);
      failedNanos = nanoClock.getAsLong();
      throw failure;
    }
  }
}
