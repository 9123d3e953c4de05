package org.raftbroker.engine.retention;

import java.util.List;
import java.util.concurrent.TimeUnit;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.admin.SetRetentionResponse;
import org.raftbroker.retention.Retention;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.RetentionPlan;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.SubjectState;
import org.raftbroker.time.Scheduler;

/** Estimates how much data a retention policy would remove from one shard. Reads from disk. */
public record RetentionPreview(ShardReader reader, RetentionPolicy policy, long nowMillis) {
  private static final long MAX_NANOS = TimeUnit.SECONDS.toNanos(2);

  /**
   * Computes the estimate. Blocks for up to about two seconds, as measured by the clock of {@code
   * threads}.
   */
  public SetRetentionResponse run(Scheduler threads) {
    long beginNanos = threads.nanoTime();
    Retention retention = reader.retention().with(policy);
    SetRetentionResponse.Builder sum = SetRetentionResponse.newBuilder();
    SubjectWalk walk = new SubjectWalk(reader, List.of(policy));
    while (walk.hasNext() && threads.nanoTime() - beginNanos < MAX_NANOS) {
      for (KnownSubject known : walk.next()) {
        if (policy.equals(retention.policy(known.subject()))) {
          add(sum, known);
        }
      }
    }
    return sum.setPartial(walk.hasNext()).build();
  }

  private void add(SetRetentionResponse.Builder sum, KnownSubject known) {
    SubjectState state = known.state();
    RetentionPlan plan =
        RetentionPlan.of(known, policy, reader, reader.archive(), reader.retention(), nowMillis);
    SubjectSettings limits = known.settings().orElse(policy.limits());
    // The subject's counters still include expired messages that were deleted from the store.
    long messages =
        reader.archive().open()
            ? state.kept().messages()
            : Math.min(state.kept().messages(), state.stored().messages());
    long averageBytes =
        (state.stored().bytes() + state.archived().bytes())
            / Math.max(1, state.stored().messages() + state.archived().messages());
    long upToId = plan.upToId();
    if (limits.maxAgeSeconds() > 0 && upToId < state.lastId()) {
      long oldestMillis = nowMillis - TimeUnit.SECONDS.toMillis(limits.maxAgeSeconds());
      if (state.createdAtMillis() < oldestMillis) {
        upToId = Math.max(upToId, reader.firstIdAtOrAfter(known.subject(), oldestMillis) - 1);
      }
    }
    long left = Math.min(messages, state.lastId() - upToId);
    left = limits.maxMessages() == 0 ? left : Math.min(left, limits.maxMessages());
    left =
        limits.maxBytes() == 0
            ? left
            : Math.min(left, limits.maxBytes() / Math.max(1, averageBytes));
    sum.setSubjects(sum.getSubjects() + (state.isDeleted() ? 0 : 1))
        .setRemovedMessages(sum.getRemovedMessages() + messages - left)
        .setRemovedBytes(sum.getRemovedBytes() + (messages - left) * averageBytes)
        .setForgottenSubjects(sum.getForgottenSubjects() + (plan.forgets() ? 1 : 0));
  }
}
