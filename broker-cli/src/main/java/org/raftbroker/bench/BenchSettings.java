package org.raftbroker.bench;

import io.grpc.ChannelCredentials;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/**
 * The settings that all workloads have in common.
 *
 * @param servers host:port of each target node; the load is spread evenly over them
 * @param credentials the TLS or plaintext credentials for all servers
 * @param clientsPerNode number of clients that initially connect to each node, at least 1
 * @param warmUp how long the load runs before the measurement
 * @param duration how long to measure
 * @param bodyBytes size of each body, at least {@link #MIN_BODY_BYTES}
 * @param subjects number of subjects, which receive messages round-robin; 1 to {@link
 *     #MAX_SUBJECTS}
 * @param ratePerSecond messages to send per second, even if responses are slow (open loop); the
 *     latency is measured from a message's scheduled time. If 0, messages are sent as fast as
 *     {@code outstanding} allows (closed loop)
 * @param timeout the timeout for connecting, for each call, and for draining in-flight calls at the
 *     end
 * @param probeDir the directory in which to measure fsync latency
 */
public record BenchSettings(
    List<String> servers,
    ChannelCredentials credentials,
    int clientsPerNode,
    WarmUp warmUp,
    Duration duration,
    int bodyBytes,
    int subjects,
    double ratePerSecond,
    Duration timeout,
    Path probeDir) {

  /**
   * The minimum body size. A body holds the scheduled send time (8 bytes) and the publisher's
   * number (4 bytes).
   */
  public static final int MIN_BODY_BYTES = 12;

  /**
   * The maximum number of subjects. Limits memory use, because the benchmark tracks every subject's
   * IDs in about 70 bytes.
   */
  public static final int MAX_SUBJECTS = 1_000_000;

  public BenchSettings {
    servers = List.copyOf(servers);
    require(!servers.isEmpty(), "no server specified (--server)");
    require(clientsPerNode >= 1, "clients per node must be at least 1 (--clients)");
    require(
        duration.compareTo(Duration.ofSeconds(1)) >= 0,
        "duration must be at least 1s (--duration)");
    require(
        bodyBytes >= MIN_BODY_BYTES,
        "the body size is " + bodyBytes + " bytes; the minimum is " + MIN_BODY_BYTES + " (--body)");
    require(
        subjects >= 1 && subjects <= MAX_SUBJECTS,
        subjects
            + " subjects requested; the count must be between 1 and "
            + MAX_SUBJECTS
            + " (--subjects)");
    require(ratePerSecond >= 0, "rate must not be negative (--rate)");
  }

  static void require(boolean condition, String message) {
    if (!condition) {
      throw new BenchException(message);
    }
  }
}
