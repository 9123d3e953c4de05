package org.raftbroker.systemtests.operations;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.raftbroker.localservers.LocalSerf;
import org.raftbroker.localservers.PortBlock;
import org.raftbroker.systemtests.Command;
import org.raftbroker.systemtests.support.Program;
import org.raftbroker.systemtests.support.Repository;

/** Real Serf agents on this machine that form one cluster; numbered from 1. Not thread-safe. */
final class SerfAgents implements AutoCloseable {
  private final PortBlock ports = PortBlock.reserve();
  private final List<Program> agents = new ArrayList<>();
  private final Path logs;

  private SerfAgents(Path logs) {
    this.logs = logs;
  }

  static void requireOrSkip() {
    Program.requireOrSkip("apt-get install serf", "serf");
  }

  static SerfAgents start(int count, Path logs) throws IOException {
    SerfAgents agents = new SerfAgents(logs);
    for (int n = 1; n <= count; n++) {
      agents.start(n);
    }
    return agents;
  }

  private void start(int n) throws IOException {
    var agent =
        new LocalSerf(
            "machine" + n, ports.port(2 * n - 1), ports.port(2 * n), List.of(ports.port(1)));
    agents.add(
        Program.start(
            logs.resolve("serf" + n + ".log"),
            "serf",
            agent.configure(Repository.ROOT, logs.resolve("keyring.json"))));
  }

  String rpc(int n) {
    return "127.0.0.1:" + ports.port(2 * n);
  }

  String members(int n) throws IOException {
    Process process = new ProcessBuilder("serf", "members", "-rpc-addr=" + rpc(n)).start();
    return new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
  }

  void leave(int n) {
    Command.run(List.of("serf", "leave", "-rpc-addr=" + rpc(n)));
  }

  void kill(int n) {
    agents.get(n - 1).close();
  }

  @Override
  public void close() {
    agents.forEach(Program::close);
    ports.close();
  }
}
