package org.raftbroker.systemtests.comparison;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.raftbroker.systemtests.cluster.DirectoryTree;

/** A contender's running servers, with their instruments. */
record RunningSystem(
    Contender contender, Servers servers, Trials trials, CostMeter meter, Path directory) {

  /** Starts servers with empty disks. {@code memory} applies to each RaftBroker node. */
  static RunningSystem start(Contender contender, Plan plan, Path parent, String memory)
      throws Exception {
    Path directory = Files.createDirectory(parent.resolve(contender.id));
    List<String> prefix = new ArrayList<>(plan.profile().serverPrefix());
    prefix.addAll(List.of("env", "BROKER_MEMORY=" + memory));
    List<Long> otherSystems = childPids();
    Servers servers = contender.start(directory, prefix);
    List<Long> pids = new ArrayList<>(childPids());
    pids.removeAll(otherSystems);
    pids.add(ProcessHandle.current().pid());
    CostMeter meter = new CostMeter(servers.pids(), pids, directory);
    return new RunningSystem(
        contender, servers, new Trials(servers, plan.seconds()), meter, directory);
  }

  private static List<Long> childPids() {
    return ProcessHandle.current().children().map(ProcessHandle::pid).toList();
  }

  /** Returns a trial that also waits for the background work that it causes, and has a cost. */
  Trial metered(Trial trial) {
    return duration -> {
      meter.lap();
      Sample sample = trial.run(duration);
      meter.awaitIdle();
      return sample.withCost(meter.lap());
    };
  }

  /** Stops the servers, and deletes their data and logs. */
  void remove() {
    servers.close();
    DirectoryTree.delete(directory);
  }
}
