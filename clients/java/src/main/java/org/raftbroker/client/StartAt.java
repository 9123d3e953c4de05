package org.raftbroker.client;

import com.google.protobuf.ByteString;
import java.time.Instant;
import org.raftbroker.proto.SubscribeRequest;

/** Where a subscription starts, as a request that has nothing else. */
public record StartAt(SubscribeRequest request) {
  /** Starts with the first message published after the subscription is in place. */
  public static StartAt newMessages() {
    return new StartAt(SubscribeRequest.getDefaultInstance());
  }

  /** Starts with the earliest message that still exists. */
  public static StartAt earliest() {
    return new StartAt(SubscribeRequest.newBuilder().setFromEarliest(true).build());
  }

  /**
   * Starts with the first message whose id is at least this one. Not for a pattern.
   *
   * @param id at least 1; may be an id that is not published yet
   */
  public static StartAt id(long id) {
    return new StartAt(SubscribeRequest.newBuilder().setFromId(id).build());
  }

  /** Resumes a pattern after the message or progress frame that had this position. */
  public static StartAt position(ByteString position) {
    return new StartAt(SubscribeRequest.newBuilder().setFromPosition(position).build());
  }

  /** Starts with the first message accepted at or after this time. */
  public static StartAt time(Instant time) {
    long millis = time.toEpochMilli();
    return new StartAt(SubscribeRequest.newBuilder().setFromTimeMillis(millis).build());
  }
}
