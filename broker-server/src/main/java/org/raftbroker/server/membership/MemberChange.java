package org.raftbroker.server.membership;

import org.jspecify.annotations.Nullable;

/**
 * A membership change and the member's new state. For a member that was removed from the member
 * list, this is its last known state.
 */
public record MemberChange(Kind kind, MemberView now) {
  public enum Kind {
    /** The member has come up. */
    JOINED("joined"),
    /** The member's addresses or disk have changed; its presence has not. */
    UPDATED("changed"),
    /**
     * The member has failed, has stopped, or has not been seen yet. Its presence distinguishes
     * these cases.
     */
    DOWN("is down"),
    LEFT("left permanently"),
    /**
     * The member is no longer listed, because it was down for too long or was removed from the
     * cluster.
     */
    FORGOTTEN("forgotten");

    private final String text;

    Kind(String text) {
      this.text = text;
    }

    @Override
    public String toString() {
      return text;
    }
  }

  /**
   * Returns the change between two views of a member, or null if nothing changed. A null view means
   * that the member is unknown.
   */
  static @Nullable MemberChange between(@Nullable MemberView before, @Nullable MemberView now) {
    if (now == null) {
      return before == null ? null : new MemberChange(Kind.FORGOTTEN, before);
    }
    if (before != null && before.presence() == now.presence()) {
      return before.equals(now) ? null : new MemberChange(Kind.UPDATED, now);
    }
    Kind kind =
        switch (now.presence()) {
          case UP -> Kind.JOINED;
          case UNSEEN, FAILED, STOPPED -> Kind.DOWN;
          case LEFT -> Kind.LEFT;
        };
    return new MemberChange(kind, now);
  }
}
