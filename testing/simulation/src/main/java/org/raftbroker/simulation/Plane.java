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
    try {
      new ControlPlaneSimulation(world).run();
      return new Simulation.Result(seed, world.digest(), null);
    } catch (Violation | RuntimeException e) {
      return new Simulation.Result(seed, world.digest(), e);
    }
  }
}
