/**
 * Supplements another membership provider with information from the Kubernetes API server:
 * contacts, and which of the missing members were removed by a scale-down. The only package that
 * uses the Kubernetes API. All access is read-only.
 */
@NullMarked
package org.raftbroker.server.membership.kubernetes;

import org.jspecify.annotations.NullMarked;
