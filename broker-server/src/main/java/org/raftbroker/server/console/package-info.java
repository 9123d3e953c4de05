/**
 * The console: a web UI and its JSON API. It is a normal gRPC client of its own node, without
 * special privileges. Depends on HTTP and the public API, but not on shards, stores or delivery.
 */
@NullMarked
package org.raftbroker.server.console;

import org.jspecify.annotations.NullMarked;
