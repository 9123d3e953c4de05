package org.raftbroker.spring;

import org.raftbroker.client.ClientEvent;
import org.raftbroker.client.MessageHandler;

/** Measures the client and the listeners. It hides Micrometer, which may be missing. */
interface Meters {
  Meters NONE = new Meters() {};

  default void record(ClientEvent event) {}

  default MessageHandler timed(String group, MessageHandler handler) {
    return handler;
  }
}
