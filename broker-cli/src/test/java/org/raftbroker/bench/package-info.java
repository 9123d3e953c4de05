/** Tests of the load generator's parts. The tests of brokerctl cover whole workloads. */
@NullMarked
package org.raftbroker.bench;

import org.jspecify.annotations.NullMarked;
