package org.raftbroker.engine.queue.dispatch;

import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.raftbroker.proto.peer.Attach;
import org.raftbroker.proto.peer.DispatchResponse;
import org.raftbroker.proto.peer.GroupRequest;
import org.raftbroker.proto.peer.GroupResponse;

/** A client for the dispatchers on other nodes. Thread-safe and non-blocking. */
public interface RemoteDispatchers {
  /**
   * Calls {@link Dispatcher#attach} on a member. A broken connection ends the link with an error.
   */
  Link attach(String memberId, Attach attach, Consumer<DispatchResponse> frames);

  /** Calls {@link Dispatcher#ask} on a member. Fails if no response arrives in time. */
  CompletableFuture<GroupResponse> askLeader(String memberId, GroupRequest request);
}
