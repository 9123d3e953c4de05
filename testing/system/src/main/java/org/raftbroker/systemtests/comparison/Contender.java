package org.raftbroker.systemtests.comparison;

import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import org.raftbroker.systemtests.cluster.EnvoyProcess;
import org.raftbroker.systemtests.cluster.ServerProgram;
import org.raftbroker.systemtests.runner.Deployment;

/** A broker system to benchmark, with its settings. */
public enum Contender {
  RAFTBROKER("raftbroker", "RaftBroker", "default settings", "fsynced by a majority"),
  PREVIOUS("previous", "RaftBroker", "default settings", "fsynced by a majority"),
  NATS("nats", "NATS JetStream", "`sync_interval: always`", "fsynced by a majority"),
  NATS_DEFAULT(
      "nats-default", "NATS JetStream", "default settings", "in the page cache of a majority"),
  PRODUCTION(
      "production", "RaftBroker", "mTLS, Envoy, Cassandra and PostgreSQL", "fsynced by a majority"),
  TIER("tier", "RaftBroker", "database tier", "fsynced by a majority"),
  PREVIOUS_TIER("previous-tier", "RaftBroker", "database tier", "fsynced by a majority");

  /** The system's name on the command line. */
  public final String id;

  final String system;
  final String settings;

  /** Describes how durably a message is stored when it is acknowledged. */
  final String acknowledged;

  Contender(String id, String system, String settings, String acknowledged) {
    this.id = id;
    this.system = system;
    this.settings = settings;
    this.acknowledged = acknowledged;
  }

  public static Contender of(String id) {
    return Arrays.stream(values())
        .filter(contender -> contender.id.equals(id))
        .findFirst()
        .orElseThrow(() ->
            new IllegalArgumentException(
                "unknown system \"%s\"; known: %s"
                    .formatted(id, Arrays.stream(values()).map(c -> c.id).toList())));
  }

  /**
   * Installs the programs that the system needs. Call this before the first {@link Turn}.
   *
   * @return the missing prerequisite; empty if the system can be measured
   */
  public Optional<String> prepare() throws InterruptedException {
    return switch (this) {
      case RAFTBROKER, PREVIOUS, TIER, PREVIOUS_TIER -> RaftBrokerServers.prepare(launcher());
      case PRODUCTION ->
          EnvoyProcess.program().isEmpty()
              ? Optional.of("Envoy")
              : RaftBrokerServers.prepare(launcher());
      case NATS, NATS_DEFAULT -> NatsServers.prepare();
    };
  }

  /** Returns whether messages leave the brokers' disks as soon as they are in Cassandra. */
  boolean evictsAtOnce() {
    return this == TIER || this == PREVIOUS_TIER;
  }

  private Path launcher() {
    return this == PREVIOUS || this == PREVIOUS_TIER
        ? ServerProgram.previousRelease()
        : ServerProgram.launcher();
  }

  /** Starts three servers with empty disks, prepending {@code prefix} to their command lines. */
  Servers start(Path directory, List<String> prefix) throws Exception {
    return switch (this) {
      case RAFTBROKER, PREVIOUS -> RaftBrokerServers.embedded(launcher(), directory, prefix);
      case PRODUCTION -> RaftBrokerServers.of(Deployment.production(directory, prefix));
      case TIER, PREVIOUS_TIER ->
          RaftBrokerServers.of(Deployment.evictingAtOnce(launcher(), directory, prefix));
      case NATS -> new NatsServers(directory, prefix, "sync_interval: always");
      case NATS_DEFAULT -> new NatsServers(directory, prefix, "");
    };
  }

  @Override
  public String toString() {
    return id;
  }
}
