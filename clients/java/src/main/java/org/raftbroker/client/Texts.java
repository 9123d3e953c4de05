package org.raftbroker.client;

import java.util.Map;
import org.raftbroker.client.internal.Message;
import org.raftbroker.proto.PublishRequest;

/**
 * Rejects messages whose strings contain an unpaired surrogate, which protobuf would silently
 * encode as "?".
 */
final class Texts {
  private Texts() {}

  /** Returns the message if it is valid, and otherwise throws {@link IllegalArgumentException}. */
  static PublishRequest checked(PublishRequest message) {
    check("the subject", Message.subjectOf(message));
    check("the idempotency key", message.getIdempotencyKey());
    check(message.getHeadersMap());
    message.getAppend().getMessagesList().forEach(each -> check(each.getHeadersMap()));
    return message;
  }

  private static void check(Map<String, String> headers) {
    headers.forEach((name, value) -> {
      check("a header name", name);
      check("a header value", value);
    });
  }

  private static void check(String what, String text) {
    for (int i = 0; i < text.length(); i = text.offsetByCodePoints(i, 1)) {
      int point = text.codePointAt(i);
      if (point >= Character.MIN_SURROGATE && point <= Character.MAX_SURROGATE) {
        throw new IllegalArgumentException(
            what + " contains a lone surrogate at index " + i + ", which UTF-8 cannot encode");
      }
    }
  }
}
