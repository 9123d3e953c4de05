package org.raftbroker.simulation;

import java.util.List;
import java.util.function.Consumer;
import org.raftbroker.simulation.control.ControlPlaneSimulation;

/** The part of the broker that a simulation exercises. */
enum Plane {
  DATA,
  CONTROL;

  /** Simulates one seed on the calling thread, passing each trace line to {@code trace}. */
  Simulation.Result run(long seed, Consumer<String> trace) {
    if (this == DATA) {
      return Simulation.run(seed, trace);
    }
    World world = new World(seed, trace);
    try (ErrorLog log = new ErrorLog()) {
      new ControlPlaneSimulation(world).run();
      Violation.unless(log.errors.isEmpty(), "an error is logged", log.errors);
      return world.result(null);
    } catch (Violation | RuntimeException e) {
      return world.result(e);
    }
  }

  /**
   * Returns the paths that the tests' seeds must take, so that no part of the simulation silently
   * stops running.
   */
  List<Enum<?>> paths() {
    return this == DATA ? List.<Enum<?>>of(DataPath.values()) : ControlPlaneSimulation.paths();
  }
}
