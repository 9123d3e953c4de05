package org.raftbroker.systemtests.runner;

import java.util.Random;

/** A {@link Fault} or an {@link Operation}. */
interface Step {
  /** Steps of different lanes may overlap; the steps of one lane run in sequence. */
  enum Lane {
    /** Only this lane and {@link #EXCLUSIVE} may use the testbed's {@code LocalCluster}. */
    BROKERS,
    /** Databases and workers. */
    BACKGROUND,
    /** Overlaps with nothing, so that only this step can cause the health reports it expects. */
    EXCLUSIVE
  }

  /**
   * The implementation of a step. An instance serves all clusters of a run, so it can cycle through
   * variants.
   */
  interface Action {
    /**
     * Performs the step, and returns when everything that it stopped is running again.
     *
     * @return false if the step no longer applies, such as a second upgrade
     * @throws Exception if the cluster does not recover; this ends the run
     */
    boolean run(Testbed testbed, Random random) throws Exception;
  }

  Lane lane();

  Action newAction();
}
