/** The {@code Broker} service: publishing, fetching, subscribing and consuming. */
@NullMarked
package org.raftbroker.server.grpc.broker;

import org.jspecify.annotations.NullMarked;
