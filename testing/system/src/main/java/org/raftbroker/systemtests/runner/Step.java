package org.raftbroker.systemtests.runner;

import java.util.Random;

/** A {@link Fault} or an {@link Operation}. */
interface Step {
  /** A sequence of steps that run one at a time. Different lanes may run concurrently. */
  enum Lane {
    /** Broker steps. Only this lane and {@link #EXCLUSIVE} may use the {@code LocalCluster}. */
    BROKERS,
    /** Database and worker faults. */
    BACKGROUND,
    /** Runs alone, so that no other fault can cause the health reports that the step expects. */
    EXCLUSIVE
  }

  /**
   * The implementation of a step. One instance is shared by all clusters in a test run, so it can
   * cycle through variants.
   */
  interface Action {
    /**
     * Performs the step, and returns when everything that it stopped is running again.
     *
     * @return false if the step does not apply, for example if the cluster is already upgraded
     * @throws Exception if the cluster does not recover; this ends the run
     */
    boolean run(Testbed testbed, Random random) throws Exception;
  }

  Lane lane();

  Action newAction();
}
