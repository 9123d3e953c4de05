/** The {@code Admin} service, with one class per managed resource. */
@NullMarked
package org.raftbroker.server.grpc.admin;

import org.jspecify.annotations.NullMarked;
