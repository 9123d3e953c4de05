package org.raftbroker.spring;

import org.raftbroker.client.MessageHandler;

/** Wraps a group's handler. Hides Spring's transactions, which are an optional dependency. */
interface HandlerDecorator {
  MessageHandler decorate(MessageHandler handler);
}
