package org.raftbroker.server.access;

import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.policy.Policy;
import org.raftbroker.engine.policy.PolicyChange;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.proto.admin.AccessPolicy;
import org.raftbroker.proto.admin.ChangeAccessRequest;
import org.raftbroker.server.cluster.MapEditor;

/** Provides the access policy from this node's latest cluster map. Thread-safe and non-blocking. */
public final class CurrentPolicy {
  public static final String UNREADABLE =
      "the access policy has fields that this version does not recognize, so this node"
          + " denies all requests; run a newer version";

  private static final Policy ALLOWS_NOTHING = new Policy(AccessPolicy.getDefaultInstance());

  private final MapEditor editor;
  private volatile Policy policy = ALLOWS_NOTHING;
  private volatile boolean unreadable;
  private volatile boolean isLoaded;
  private volatile @Nullable CompletableFuture<?> confirmation;

  public CurrentPolicy(MapEditor editor) {
    this.editor = editor;
    editor.current().watch(map -> follow(Policy.decode(map.accessPolicy())));
  }

  /**
   * Uses the policy of a leaderless local replica until the cluster's map is known. It remains
   * unconfirmed.
   */
  public synchronized void preload(AccessPolicy stored) {
    if (!isLoaded) {
      follow(stored);
    }
  }

  public boolean isLoaded() {
    return isLoaded;
  }

  private synchronized void follow(AccessPolicy stored) {
    isLoaded = true;
    unreadable = !Policy.isRecognized(stored);
    policy = unreadable ? ALLOWS_NOTHING : new Policy(stored);
  }

  /** Returns whether the policy was written by a newer broker version; see {@link #UNREADABLE}. */
  public boolean isUnreadable() {
    return unreadable;
  }

  public Policy get() {
    return policy;
  }

  /**
   * Runs a task after each policy change, before other nodes learn that this node has applied the
   * change.
   */
  void watch(Runnable task) {
    editor.current().watch(map -> task.run());
  }

  /**
   * Returns whether the policy is confirmed to include all changes made before this process
   * started. During log replay, a node sees old policies that may contain revoked keys.
   */
  public boolean isConfirmed() {
    CompletableFuture<?> last = confirmation;
    return last != null && last.isDone() && !last.isCompletedExceptionally();
  }

  /**
   * Tries to confirm that the policy is up to date, unless a confirmation has succeeded or is in
   * progress. Not thread-safe.
   */
  public void confirm() {
    CompletableFuture<?> last = confirmation;
    if (editor.current().isKnown() && (last == null || last.isCompletedExceptionally())) {
      confirmation = editor.change(map -> map);
    }
  }

  /** Changes the policy, and returns a version of the cluster map that includes the change. */
  public CompletableFuture<Long> change(ChangeAccessRequest change) {
    if (!editor.current().isKnown()) {
      throw unknown();
    }
    return editor
        .changeLinearizably(map ->
            map.withAccessPolicy(
                PolicyChange.apply(Policy.decode(map.accessPolicy()), change).toByteString()))
        .thenApply(changed -> editor.current().get().version());
  }

  static BrokerException unknown() {
    return new BrokerException(
        Reason.ACCESS_UNAVAILABLE,
        "this node has not loaded the access policy since startup; retry later or on another node");
  }
}
