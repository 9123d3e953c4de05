/**
 * Traces individual messages for an OpenTelemetry collector. The only package that depends on
 * OpenTelemetry; it receives the messages through {@code MessageTracer}.
 */
@NullMarked
package org.raftbroker.server.tracing;

import org.jspecify.annotations.NullMarked;
