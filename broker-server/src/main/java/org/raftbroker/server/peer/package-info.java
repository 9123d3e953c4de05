/**
 * Communication with other nodes: connections to them, the submissions that they forward to locally
 * led shards, followed subjects and broadcasts. Depends on shards, delivery, membership and gRPC,
 * but not on the public service.
 */
@NullMarked
package org.raftbroker.server.peer;

import org.jspecify.annotations.NullMarked;
