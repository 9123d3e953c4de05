package org.raftbroker.server.membership.jgroups;

import java.util.Optional;
import org.jgroups.Message;

/**
 * The message that a member sends before it stops or leaves, and its acknowledgement. Each is one
 * byte on the wire.
 */
enum GoodBye {
  STOPPING(1),
  LEAVING(2),
  HEARD(3);

  private final byte code;

  GoodBye(int code) {
    this.code = (byte) code;
  }

  byte[] bytes() {
    return new byte[] {code};
  }

  /** Decodes a message. Returns empty for a value that this version does not know. */
  static Optional<GoodBye> of(Message message) {
    if (message.getLength() > 0) {
      byte code = message.getArray()[message.getOffset()];
      for (GoodBye one : values()) {
        if (one.code == code) {
          return Optional.of(one);
        }
      }
    }
    return Optional.empty();
  }
}
