/**
 * The gRPC services of a node: handlers that translate a request, call one method and translate the
 * result; error mapping; and limits. Depends on shards, delivery and peers, but not on the stores
 * or Ratis.
 */
@NullMarked
package org.raftbroker.server.grpc;

import org.jspecify.annotations.NullMarked;
