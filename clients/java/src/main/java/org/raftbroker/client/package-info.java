/**
 * The Java client. {@link org.raftbroker.client.BrokerClient} creates {@link
 * org.raftbroker.client.Publisher}s and {@link org.raftbroker.client.Subscription}s. The client
 * adds failover to the generated gRPC code: when a node fails, it continues on another node,
 * without losing or duplicating messages. It uses the protobuf types of the public API and has no
 * dependency on server code.
 */
@NullMarked
package org.raftbroker.client;

import org.jspecify.annotations.NullMarked;
