package org.raftbroker.engine.quota;

/**
 * A queue of waiting requests. Clients get equal shares of a rate limit, and each client's share is
 * divided equally among its flows.
 *
 * @param flow identifies a stream, or the unary calls of one process
 */
public record Sender(String client, Object flow) {}
