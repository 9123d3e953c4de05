package org.raftbroker.storage;

/** Indicates that the archive has a row for a message, but not its whole frame. */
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
