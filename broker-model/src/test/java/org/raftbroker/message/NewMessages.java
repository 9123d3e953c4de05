package org.raftbroker.message;

import com.google.protobuf.ByteString;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.NewMessage.Idempotency;

/** Creates single messages without a publisher epoch. */
public final class NewMessages {
  private NewMessages() {}

  /** Creates a message with no precondition and no delivery delay. */
  public static NewMessage of(
      Subject subject,
      ByteString body,
      int expirationSeconds,
      Map<String, String> headers,
      @Nullable Idempotency idempotency) {
    return of(subject, body, expirationSeconds, headers, idempotency, NewMessage.ANY_HEAD, 0);
  }

  public static NewMessage of(
      Subject subject,
      ByteString body,
      int expirationSeconds,
      Map<String, String> headers,
      @Nullable Idempotency idempotency,
      long expectedLastId,
      long deliverAfterMillis) {
    return new NewMessage(
        subject,
        body,
        expirationSeconds,
        headers,
        idempotency,
        expectedLastId,
        deliverAfterMillis,
        List.of(),
        Publisher.NONE);
  }
}
