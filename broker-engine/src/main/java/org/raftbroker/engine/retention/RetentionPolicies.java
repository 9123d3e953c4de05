package org.raftbroker.engine.retention;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static java.util.concurrent.CompletableFuture.failedFuture;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Layout;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Share;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.admin.SetRetentionResponse;
import org.raftbroker.proto.peer.GroupRequest;
import org.raftbroker.proto.peer.GroupResponse;
import org.raftbroker.raft.Shards;
import org.raftbroker.raft.command.Command;
import org.raftbroker.retention.Retention;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.time.BackgroundTask;
import org.raftbroker.time.Scheduler;

/**
 * Manages the cluster's retention policies. A change goes to shard 0 first, and is then copied to
 * the other shards. If a node dies in between, the leader of each shard repairs its copy.
 * Thread-safe and non-blocking. Futures fail with a {@link BrokerException}.
 *
 * @param ask sends a request to a shard leader
 */
public record RetentionPolicies(
    String selfId,
    Shards shards,
    BiFunction<Integer, GroupRequest.Builder, CompletableFuture<GroupResponse>> ask,
    Scheduler scheduler) {

  private static final int MAX_ATTEMPTS = 20;
  private static final Duration REPAIR_PERIOD = Duration.ofSeconds(5);

  /** Returns the cluster's policies, and whether they are paused. */
  public CompletableFuture<Retention> current() {
    return read(0);
  }

  /** Ends the pause that follows a disaster recovery. Idempotent. */
  public CompletableFuture<Void> resume() {
    return change(MAX_ATTEMPTS, Retention::resumed);
  }

  private CompletableFuture<Retention> read(int shard) {
    return ask.apply(shard, GroupRequest.newBuilder().setRetention(true))
        .thenApply(response -> Retention.of(response.getRetention()));
  }

  /**
   * Sets a validated policy; fails with {@link Reason#RETENTION_INVALID} if there are too many
   * policies.
   */
  public CompletableFuture<Void> set(RetentionPolicy policy, Share share) {
    return change(
        MAX_ATTEMPTS,
        before -> {
          Retention after = before.with(policy);
          if (after.policies().size() > Retention.MAX_POLICIES) {
            throw new BrokerException(
                Reason.RETENTION_INVALID,
                ("the cluster has reached the limit of %s retention policies; delete one,"
                        + " or use wider patterns")
                    .formatted(Retention.MAX_POLICIES));
          }
          long used =
              before.policies().stream().filter(one -> share.contains(one.subjects())).count();
          int free = Retention.MAX_POLICIES - before.policies().size();
          if (after.policies().size() > before.policies().size() && Share.isExhausted(used, free)) {
            throw new BrokerException(
                Reason.RETENTION_INVALID,
                "the owner of \"%s\" already has %s retention policies, its full share of the cluster-wide limit of %s; delete a policy, or use wider patterns"
                    .formatted(policy.subjects(), used, Retention.MAX_POLICIES));
          }
          return after;
        });
  }

  /**
   * Deletes the policy for a pattern. Fails with {@link Reason#RETENTION_NOT_FOUND} if there is no
   * such policy.
   */
  public CompletableFuture<Void> delete(SubjectPattern subjects) {
    return change(
        MAX_ATTEMPTS,
        before -> {
          Retention after = before.without(subjects);
          if (after.policies().equals(before.policies())) {
            throw new BrokerException(
                Reason.RETENTION_NOT_FOUND,
                ("no retention policy has the pattern \"%s\"; \"brokerctl retention list\""
                        + " shows the existing policies")
                    .formatted(subjects));
          }
          return after;
        });
  }

  private CompletableFuture<Void> change(int attempts, UnaryOperator<Retention> change) {
    if (attempts == 0) {
      return failedFuture(
          new BrokerException(
              Reason.CONFLICT,
              "the update repeatedly conflicted with concurrent changes to the"
                  + " retention policies; retry later"));
    }
    return read(0)
        .thenApply(change)
        .thenCompose(after ->
            write(0, after)
                .thenCompose(isFirst ->
                    isFirst
                        ? CompletableFuture.allOf(
                            IntStream.range(1, shards.all().size())
                                .mapToObj(shard -> write(shard, after))
                                .toArray(CompletableFuture[]::new))
                        : change(attempts - 1, change)));
  }

  /**
   * Writes the policies to a shard. Returns false if the shard already has this version or a later
   * one.
   */
  private CompletableFuture<Boolean> write(int shard, Retention retention) {
    return shards
        .get(shard)
        .submit(
            Command.replaceRetention(
                retention.version(), retention.policies(), retention.isPaused()))
        .thenApply(done -> done != 0);
  }

  /** Estimates how much data a policy would remove if it were applied now. */
  public CompletableFuture<SetRetentionResponse> preview(RetentionPolicy policy) {
    return shards.withLayout(layout -> preview(policy, layout));
  }

  private CompletableFuture<SetRetentionResponse> preview(RetentionPolicy policy, Layout layout) {
    return IntStream.range(0, layout.count())
        .mapToObj(shard ->
            ask.apply(
                    shard,
                    GroupRequest.newBuilder()
                        .setPreview(policy.toProto())
                        .setModulus(layout.range(shard).modulus()))
                .thenApply(GroupResponse::getPreview))
        .reduce((one, other) -> one.thenCombine(other, RetentionPolicies::sum))
        .orElseThrow();
  }

  private static SetRetentionResponse sum(SetRetentionResponse one, SetRetentionResponse other) {
    return SetRetentionResponse.newBuilder()
        .setSubjects(one.getSubjects() + other.getSubjects())
        .setRemovedMessages(one.getRemovedMessages() + other.getRemovedMessages())
        .setRemovedBytes(one.getRemovedBytes() + other.getRemovedBytes())
        .setForgottenSubjects(one.getForgottenSubjects() + other.getForgottenSubjects())
        .setPartial(one.getPartial() || other.getPartial())
        .build();
  }

  /**
   * Starts a task that reconciles a shard's policies with shard 0 whenever this node leads the
   * shard. The task runs until the scheduler is closed.
   */
  public void startRepairs(int shard) {
    if (shard != 0) {
      repairLater(scheduler.tasks().register("retention-repair", shard), shard);
    }
  }

  private void repairLater(BackgroundTask task, int shard) {
    var _ =
        scheduler
            .after(REPAIR_PERIOD)
            .thenCompose(due ->
                task.track(() ->
                    shard < shards.layout().count()
                            && selfId.equals(shards.get(shard).status().leaderId())
                        ? repair(shard)
                        : completedFuture(false)))
            .whenComplete((repaired, failure) -> repairLater(task, shard));
  }

  private CompletableFuture<Boolean> repair(int shard) {
    return read(shard)
        .thenCompose(copy ->
            read(0)
                .thenCompose(original ->
                    copy.version() < original.version()
                        ? write(shard, original)
                        : completedFuture(false)));
  }
}
