package org.raftbroker.storage;

/** Indicates that a message's row exists in the archive, but its frame is missing or incomplete. */
public final class DamagedMessageException extends ArchiveException {
  private static final long serialVersionUID = 1L;

  private final long id;

  public DamagedMessageException(long id, String message) {
    super(message);
    this.id = id;
  }

  public long id() {
    return id;
  }
}
