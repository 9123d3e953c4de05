package org.raftbroker.server.grpc.broker;

import java.util.List;
import org.raftbroker.proto.PublishResult;
import org.raftbroker.server.grpc.call.RequestObserver;

/** The results of messages that are acknowledged together. Read on the call's event loop. */
interface PublishResults {
  /** Returns whether every message has its result. */
  boolean isComplete();

  int messages();

  /** Returns the memory, in bytes, that the errors of rejected messages use. */
  long errorBytes();

  /** Returns the results, and reports them. Call it once, after completion. */
  List<PublishResult> encode(RequestObserver observer, String method);
}
