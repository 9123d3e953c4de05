package org.raftbroker.systemtests.comparison;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Optional;

/** A broker system to benchmark, with its settings. */
public enum Contender {
  RAFTBROKER("raftbroker", "RaftBroker", "default settings", "fsynced by a majority"),
  NATS("nats", "NATS JetStream", "`sync_interval: always`", "fsynced by a majority"),
  NATS_DEFAULT(
      "nats-default", "NATS JetStream", "default settings", "in the page cache of a majority"),
  KAFKA("kafka", "Kafka", "default settings", "in the page cache of all replicas in sync");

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
      case RAFTBROKER -> Optional.empty();
      case NATS, NATS_DEFAULT -> NatsServers.prepare();
      case KAFKA -> KafkaServers.prepare();
    };
  }

  /** Starts three servers with empty disks. */
  Servers start(Path directory) throws IOException, InterruptedException {
    return switch (this) {
      case RAFTBROKER -> new RaftBrokerServers(directory);
      case NATS -> new NatsServers(directory, "sync_interval: always");
      case NATS_DEFAULT -> new NatsServers(directory, "");
      case KAFKA -> new KafkaServers(directory);
    };
  }
}
