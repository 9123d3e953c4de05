package org.raftbroker.server.grpc.broker;

import com.google.protobuf.ByteString;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.storage.Outcome;

/** Traces messages whose headers request tracing. Called on any thread, so it must not block. */
public interface MessageTracer {
  /** A no-op tracer. */
  MessageTracer NONE = new MessageTracer() {};

  /**
   * Messages that are being published to one shard.
   *
   * @param arrivedNanos the arrival time, from {@link System#nanoTime}
   * @param submittedNanos the time at which the validated messages were submitted to the shard
   */
  record Publish(
      int shard,
      String clientAddress,
      List<NewMessage> messages,
      long arrivedNanos,
      long submittedNanos) {}

  /** Returns whether the tracer wants to receive {@link #onResponse} for this message. */
  default boolean follows(NewMessage message) {
    return false;
  }

  /**
   * Called when the messages have been committed and applied, or when publishing has failed. On
   * failure, the outcome is null.
   */
  default void onResponse(
      Publish publish, @Nullable Outcome outcome, @Nullable Throwable failure) {}

  /** Reports a publish's outcome if any of its messages is followed, and then completes with it. */
  default CompletableFuture<Outcome> trace(
      int shard,
      String clientAddress,
      List<NewMessage> messages,
      long arrivedNanos,
      CompletableFuture<Outcome> outcome) {
    for (NewMessage message : messages) {
      if (follows(message)) {
        Publish publish =
            new Publish(shard, clientAddress, messages, arrivedNanos, System.nanoTime());
        return outcome.whenComplete((result, failure) -> onResponse(publish, result, failure));
      }
    }
    return outcome;
  }

  /** Called when a message is handed to the transport of a subscription. */
  default void onDelivered(StoredMessage message, String clientAddress) {}

  /** One delivery of an encoded message to a worker. */
  record Attempt(String group, String worker, String subject, int number, ByteString frame) {}

  /** Called when a message is handed to the transport of a worker. */
  default void onDelivered(Attempt attempt) {}
}
