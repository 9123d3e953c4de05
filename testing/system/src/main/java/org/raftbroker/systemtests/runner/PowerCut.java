package org.raftbroker.systemtests.runner;

import java.util.ArrayList;
import java.util.List;

/**
 * A power failure scenario.
 *
 * @param duringFsync whether the power fails during an fsync
 * @param everywhere whether the power of all other nodes fails at the same time
 */
record PowerCut(PowerCut.Moment moment, boolean duringFsync, boolean everywhere) {

  /** What the node is doing when the power fails. */
  enum Moment {
    SERVING("serving", "/log_", 100),
    SNAPSHOT("taking a snapshot", "/sm/", 5),
    START("starting", "", 20),
    ARRIVAL("getting its replicas, on a new disk", "", 60);

    private final String text;
    final String fsyncedPaths;
    final int fsyncs;

    /**
     * Defines the fsyncs during which the power can fail.
     *
     * @param fsyncedPaths a regular expression for the paths whose fsyncs may be interrupted
     * @param fsyncs the number of upcoming matching fsyncs to choose from
     */
    Moment(String text, String fsyncedPaths, int fsyncs) {
      this.text = text;
      this.fsyncedPaths = fsyncedPaths;
      this.fsyncs = fsyncs;
    }
  }

  static List<PowerCut> all() {
    List<PowerCut> all = new ArrayList<>();
    for (Moment moment : Moment.values()) {
      for (boolean duringFsync : new boolean[] {true, false}) {
        for (boolean everywhere : new boolean[] {true, false}) {
          all.add(new PowerCut(moment, duringFsync, everywhere));
        }
      }
    }
    return all;
  }

  @Override
  public String toString() {
    return moment.text
        + (duringFsync ? ", during an fsync" : "")
        + (everywhere ? "; all nodes fail" : "");
  }
}
