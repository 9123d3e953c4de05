package org.raftbroker.engine.queue.dispatch;

import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.raftbroker.proto.peer.Attach;
import org.raftbroker.proto.peer.DispatchResponse;
import org.raftbroker.proto.peer.GroupRequest;
import org.raftbroker.proto.peer.GroupResponse;

/** Reaches the dispatchers of other nodes. Any thread; nothing blocks. */
public interface RemoteDispatchers {
  /**
   * Calls {@link Dispatcher#attach} at a member. A broken connection ends the link with a refusal.
   */
  Link attach(String memberId, Attach attach, Consumer<DispatchResponse> frames);

  /** Calls {@link Dispatcher#ask} at a member. Fails if no response arrives in time. */
  CompletableFuture<GroupResponse> askLeader(String memberId, GroupRequest request);
}
