package org.raftbroker.systemtests.comparison;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Stream;

/** Processes that are killed when this object is closed, or when this JVM exits. */
final class ServerProcesses implements AutoCloseable {
  // Thread-safe because the shutdown hook also reads it.
  private final List<Process> processes = new CopyOnWriteArrayList<>();
  private final Thread endWithThisJvm = new Thread(this::kill);

  private final List<String> prefix;

  ServerProcesses(List<String> prefix) {
    this.prefix = prefix;
    Runtime.getRuntime().addShutdownHook(endWithThisJvm);
  }

  void start(Path log, List<String> command) throws IOException {
    processes.add(
        new ProcessBuilder(Stream.concat(prefix.stream(), command.stream()).toList())
            .redirectErrorStream(true)
            .redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()))
            .start());
  }

  List<Long> pids() {
    return processes.stream().map(Process::pid).toList();
  }

  private void kill() {
    processes.forEach(Process::destroyForcibly);
    processes.forEach(process -> process.onExit().join());
  }

  @Override
  public void close() {
    kill();
    Runtime.getRuntime().removeShutdownHook(endWithThisJvm);
  }
}
