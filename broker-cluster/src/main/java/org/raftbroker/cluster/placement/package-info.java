/**
 * The rules that assign replicas to members, and the placement changes that operators can request.
 */
@NullMarked
package org.raftbroker.cluster.placement;

import org.jspecify.annotations.NullMarked;
