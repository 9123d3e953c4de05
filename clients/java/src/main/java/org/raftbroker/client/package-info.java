/**
 * The Java client. {@link org.raftbroker.client.BrokerClient} creates {@link
 * org.raftbroker.client.Publisher}s and {@link org.raftbroker.client.Subscription}s. It adds
 * failover to the generated gRPC code: it knows all nodes and resumes at another one when a node
 * fails, without losing or repeating messages. It uses the messages of the public contract and
 * depends on nothing of the server.
 */
@NullMarked
package org.raftbroker.client;

import org.jspecify.annotations.NullMarked;
