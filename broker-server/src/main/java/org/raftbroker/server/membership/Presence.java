package org.raftbroker.server.membership;

/** Whether a member is up, and if not, why. */
public enum Presence {
  UP("up"),
  /** Known from the configuration or the cluster map, but not seen since this node started. */
  UNSEEN("not seen yet"),
  /** Disappeared without notice: the member crashed, or is unreachable and may still be running. */
  FAILED("failed"),
  /** Shut down gracefully and is expected back, for example after a restart or an upgrade. */
  STOPPED("stopped"),
  /** Down, and not in the cluster map. Until the map is known: reported as having left. */
  LEFT("left");

  private final String text;

  Presence(String text) {
    this.text = text;
  }

  /** Returns whether the member is down but may return. */
  public boolean isDown() {
    return this == UNSEEN || this == FAILED || this == STOPPED;
  }

  @Override
  public String toString() {
    return text;
  }

  /**
   * Returns whether a new report replaces this presence. The newer report normally wins. However, a
   * member that announced its shutdown is not marked as failed when it then disappears.
   */
  boolean yieldsTo(Presence news) {
    return switch (news) {
      case UP, LEFT -> this != news;
      case STOPPED -> this != STOPPED && this != LEFT;
      case FAILED -> this == UP || this == UNSEEN;
      case UNSEEN -> false;
    };
  }
}
