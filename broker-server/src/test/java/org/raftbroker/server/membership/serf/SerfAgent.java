package org.raftbroker.server.membership.serf;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.raftbroker.config.Address;
import org.raftbroker.localservers.PortBlock;

/** A real Serf agent on this machine, which a test can restart on the same ports. */
final class SerfAgent {
  static final String AUTH_KEY = "rpc-for-tests";

  private final String name;
  private final int gossipPort;
  private final Address rpc;
  private final Path log;
  private final Path config;
  private @Nullable Process process;

  SerfAgent(String name, Path logs) {
    this.name = name;
    this.gossipPort = PortBlock.onePort();
    this.rpc = new Address("127.0.0.1", PortBlock.onePort());
    this.log = logs.resolve(name + ".log");
    this.config = logs.resolve(name + ".json");
  }

  Address rpc() {
    return rpc;
  }

  boolean isRunning() {
    return process != null && process.isAlive();
  }

  /**
   * Starts the agent.
   *
   * @param contact the agent to join, or null for the first agent
   */
  void start(@Nullable SerfAgent contact) {
    List<String> command =
        new ArrayList<>(
            List.of(
                "serf",
                "agent",
                "-node=" + name,
                "-bind=127.0.0.1:" + gossipPort,
                "-rpc-addr=" + rpc,
                "-config-file=" + config,
                "-profile=local"));
    if (contact != null) {
      command.add("-retry-join=127.0.0.1:" + contact.gossipPort);
      command.add("-retry-interval=500ms"); // the contact may still be starting
    }
    try {
      Files.writeString(config, "{\"rpc_auth\": \"" + AUTH_KEY + "\"}");
      process =
          new ProcessBuilder(command)
              .redirectErrorStream(true)
              .redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()))
              .start();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Sends SIGKILL, and returns when the agent has exited. */
  void kill() {
    Process victim = process;
    if (victim == null) {
      return;
    }
    try {
      if (!victim.destroyForcibly().waitFor(20, TimeUnit.SECONDS)) {
        throw new IllegalStateException("agent " + name + " does not die");
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IllegalStateException(e);
    }
  }
}
