package org.raftbroker.server.grpc.broker;

import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.raftbroker.proto.PublishResult;
import org.raftbroker.server.grpc.call.RequestObserver;

/**
 * The results that a {@link PublishStream} owes its client, in sending order, and the memory that
 * they retain. Confined to the stream's thread, except for {@link #add}.
 */
final class UnsentResults {
  /**
   * Maximum number of results per response (tens of kilobytes); a single larger frame may exceed
   * it.
   */
  private static final int MAX_RESULTS = 4096;

  /** Estimated size of one message's result, which may be an error with a description. */
  private static final long RESULT_BYTES = 512;

  /** The memory that a frame retains per message until its response is sent. */
  private static final long SLOT_BYTES = 24;

  private final Queue<PublishResults> queue = new ConcurrentLinkedQueue<>();
  private int messages;
  private long errorBytes;

  /** Counts a frame's messages, until their results are taken. */
  void expect(PublishFrame frame) {
    messages += frame.messages();
    errorBytes += frame.errorBytes();
  }

  /** Queues an expected frame or a part of it, which need not be complete yet. Thread-safe. */
  void add(PublishResults results) {
    queue.add(results);
  }

  /** Returns the results for one response; empty if the first queued results are incomplete. */
  List<PublishResult> takeCompleted(RequestObserver observer) {
    List<PublishResult> results = new ArrayList<>();
    for (PublishResults next = queue.peek();
        next != null
            && next.isComplete()
            && (results.isEmpty() || results.size() + next.messages() <= MAX_RESULTS);
        next = queue.peek()) {
      queue.remove();
      errorBytes -= next.errorBytes();
      messages -= next.messages();
      results.addAll(next.encode(observer, "PublishStream"));
    }
    return results;
  }

  /** Returns the number of messages whose results have not been taken. */
  int messages() {
    return messages;
  }

  /** Estimates the retained memory, which is higher if completed results cannot be sent. */
  long heapBytes(boolean isClientReading) {
    return errorBytes + messages * (isClientReading ? SLOT_BYTES : RESULT_BYTES);
  }

  void discard() {
    queue.clear();
  }
}
