package org.raftbroker.spring;

import org.raftbroker.client.ClientEvent;
import org.raftbroker.client.MessageHandler;

/** Records client and listener metrics. Hides Micrometer, which is an optional dependency. */
interface Meters {
  Meters NONE = new Meters() {};

  default void record(ClientEvent event) {}

  default MessageHandler timed(String group, MessageHandler handler) {
    return handler;
  }
}
