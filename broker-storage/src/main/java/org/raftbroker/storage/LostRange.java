package org.raftbroker.storage;

import org.raftbroker.message.Subject;

/** Consecutive messages of one subject that the archive must contain, but does not return. */
public record LostRange(Subject subject, long fromId, long toId) {
  public long messages() {
    return toId - fromId + 1;
  }

  public boolean overlaps(LostRange other) {
    return subject.equals(other.subject) && fromId <= other.toId && other.fromId <= toId;
  }

  @Override
  public String toString() {
    return (fromId == toId ? "message " + fromId : "messages " + fromId + " to " + toId)
        + " of \""
        + subject
        + "\"";
  }
}
