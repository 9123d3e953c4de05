/**
 * The HTTP port: metrics, health and readiness, for monitoring. Does not depend on message
 * handling. The console has its own package and is connected through {@link
 * org.raftbroker.server.http.Pages}.
 */
@NullMarked
package org.raftbroker.server.http;

import org.jspecify.annotations.NullMarked;
