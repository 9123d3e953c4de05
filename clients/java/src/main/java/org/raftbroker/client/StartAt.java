package org.raftbroker.client;

import com.google.protobuf.ByteString;
import java.time.Instant;
import org.raftbroker.proto.SubscribeRequest;

/** The start position of a subscription, represented as a request with no other fields set. */
public record StartAt(SubscribeRequest request) {
  /** Starts with the first message published after the subscription is established. */
  public static StartAt newMessages() {
    return new StartAt(SubscribeRequest.getDefaultInstance());
  }

  /** Starts with the earliest message that still exists. */
  public static StartAt earliest() {
    return new StartAt(SubscribeRequest.newBuilder().setFromEarliest(true).build());
  }

  /**
   * Starts with the first message whose ID is at least {@code id}. Not supported for patterns.
   *
   * @param id at least 1; may be an ID that has not been assigned yet
   */
  public static StartAt id(long id) {
    return new StartAt(SubscribeRequest.newBuilder().setFromId(id).build());
  }

  /** Resumes a pattern subscription after the message or progress frame with the given position. */
  public static StartAt position(ByteString position) {
    return new StartAt(SubscribeRequest.newBuilder().setFromPosition(position).build());
  }

  /** Starts with the first message accepted at or after this time. */
  public static StartAt time(Instant time) {
    long millis = time.toEpochMilli();
    return new StartAt(SubscribeRequest.newBuilder().setFromTimeMillis(millis).build());
  }
}
