package org.raftbroker.systemtests.comparison;

import java.time.Duration;

/** A repeatable run of one benchmark on one system. */
interface Trial {
  /** Measures for about the given time. */
  Sample run(Duration duration) throws Exception;
}
