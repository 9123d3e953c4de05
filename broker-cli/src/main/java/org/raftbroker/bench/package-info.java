/**
 * A load generator. It uses the normal Java client and no server internals. It also verifies
 * correctness: IDs have no gaps, and no delivery is missing. Start with {@code Workloads}. A {@code
 * Caller} makes one client's calls, a {@code Meter} records the outcomes, and {@code Measurement}
 * summarizes them in a {@code BenchResult}. The comparison with other brokers uses the same {@code
 * PublishLoad} and {@code Meter}.
 */
@NullMarked
package org.raftbroker.bench;

import org.jspecify.annotations.NullMarked;
