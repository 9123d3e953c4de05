package org.raftbroker.server.transport;

/** A call's access to the memory for requests that wait for a rate limit. */
public interface ThrottleMemory {
  /** Counts a request that waits for a rate limit, until the returned task runs. */
  Runnable holdThrottled(long bytes);

  /** Returns whether there is memory for a request to wait for a rate limit. */
  boolean hasRoomToWait(long bytes);

  /** Returns whether a stream may read on while its earlier requests wait for a rate limit. */
  boolean hasRoomToReadAhead();
}
