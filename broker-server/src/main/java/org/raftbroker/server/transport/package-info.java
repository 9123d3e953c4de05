/**
 * Transport code shared by the gRPC server and the peer connections: the event loops for all
 * traffic, the connection limit, and a marshaller that does not copy bodies. Depends on Netty, gRPC
 * and protobuf, but not on broker code.
 */
@NullMarked
package org.raftbroker.server.transport;

import org.jspecify.annotations.NullMarked;
