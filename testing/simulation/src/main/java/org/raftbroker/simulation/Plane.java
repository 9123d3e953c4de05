package org.raftbroker.simulation;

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
      return new Simulation.Result(seed, world.digest(), null);
    } catch (Violation | RuntimeException e) {
      return new Simulation.Result(seed, world.digest(), e);
    }
  }
}
