/**
 * Measures RaftBroker and other brokers for {@code ./dev compare}. A {@code Contender} starts three
 * servers ({@code Servers}), a {@code Load} publishes through the system's own client, a {@code
 * Schedule} warms up and alternates the systems for each {@code Benchmark}, and a {@code Turn}
 * holds the results. {@code Results} computes the medians across measurements, which {@code Table},
 * {@code Chart} and {@code SustainedChart} display.
 */
@NullMarked
package org.raftbroker.systemtests.comparison;

import org.jspecify.annotations.NullMarked;
