package org.raftbroker.bench;

/** The way in which messages are published. */
public enum PublishMode {
  /** Uses the client's streaming publisher, which batches without adding delay. */
  STREAM,
  /** Uses one unary call per message. */
  UNARY
}
