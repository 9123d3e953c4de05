/**
 * A node's gRPC server. The handlers in its subpackages translate a request, call one method and
 * translate the result. Depends on shards, delivery and peers, but not on the stores or Ratis.
 */
@NullMarked
package org.raftbroker.server.grpc;

import org.jspecify.annotations.NullMarked;
