/**
 * A node's metrics, in Prometheus format. Depends on the observer interfaces that it implements and
 * on the state that it reports, but not on the HTTP port.
 */
@NullMarked
package org.raftbroker.server.metrics;

import org.jspecify.annotations.NullMarked;
