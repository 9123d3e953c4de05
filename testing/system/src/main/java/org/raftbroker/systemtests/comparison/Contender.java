package org.raftbroker.systemtests.comparison;

import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import org.raftbroker.systemtests.cluster.EnvoyProcess;

/** A broker system to benchmark, with its settings. */
public enum Contender {
  RAFTBROKER("raftbroker", "RaftBroker", "default settings", "fsynced by a majority"),
  NATS("nats", "NATS JetStream", "`sync_interval: always`", "fsynced by a majority"),
  NATS_DEFAULT(
      "nats-default", "NATS JetStream", "default settings", "in the page cache of a majority"),
  KAFKA("kafka", "Kafka", "default settings", "in the page cache of all replicas in sync"),
  PRODUCTION(
      "production", "RaftBroker", "mTLS, Envoy, Cassandra and PostgreSQL", "fsynced by a majority");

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
        .orElseThrow(
            () ->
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
      case RAFTBROKER -> RaftBrokerServers.prepare();
      case PRODUCTION ->
          EnvoyProcess.program().isEmpty() ? Optional.of("Envoy") : RaftBrokerServers.prepare();
      case NATS, NATS_DEFAULT -> NatsServers.prepare();
      case KAFKA -> KafkaServers.prepare();
    };
  }

  /** Returns whether a suite is measured for this system. */
  public boolean runs(Suite suite) {
    return switch (this) {
      case RAFTBROKER, NATS, NATS_DEFAULT -> true;
      case KAFKA -> suite != Suite.CONSUMERS;
      // A short, heavy load would only fill the archive backlog; see testing/databases speed.
      case PRODUCTION -> suite == Suite.LATENCY || suite == Suite.CALLERS;
    };
  }

  /** Starts three servers with empty disks, prepending {@code prefix} to their command lines. */
  Servers start(Path directory, List<String> prefix) throws Exception {
    return switch (this) {
      case RAFTBROKER -> RaftBrokerServers.embedded(directory, prefix);
      case PRODUCTION -> RaftBrokerServers.production(directory, prefix);
      case NATS -> new NatsServers(directory, prefix, "sync_interval: always");
      case NATS_DEFAULT -> new NatsServers(directory, prefix, "");
      case KAFKA -> new KafkaServers(directory, prefix);
    };
  }
}
