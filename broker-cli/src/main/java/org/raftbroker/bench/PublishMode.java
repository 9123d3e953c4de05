package org.raftbroker.bench;

/** The way in which messages are published. */
public enum PublishMode {
  /** With the client's publisher: one stream, whose batches form without a delay. */
  STREAM,
  /** With one call for each message. */
  UNARY
}
