package org.raftbroker.bench;

import io.grpc.ChannelCredentials;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/**
 * The settings that all workloads have in common.
 *
 * @param servers host:port of each node to load; the load is spread evenly over them
 * @param credentials for all servers, with or without TLS
 * @param clientsPerNode how many clients start at each node, at least 1
 * @param warmUp load before the measurement
 * @param duration how long to measure
 * @param bodyBytes size of each body, at least {@link #MIN_BODY_BYTES}
 * @param subjects number of subjects, which get the messages in turn; 1 to {@link #MAX_SUBJECTS}
 * @param ratePerSecond messages to send each second, even if answers are slow (open loop); the
 *     latency counts from a message's planned time. 0: as many as {@code outstanding} allows
 *     (closed loop)
 * @param timeout longest wait for a connection, for the answer to a call and for the last answers
 * @param probeDir where to measure the machine's fsync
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

  /** For the planned send time (8 bytes) and the publisher's number (4 bytes). */
  public static final int MIN_BODY_BYTES = 12;

  /** Each subject has a ledger of its ids in memory; this limits their number. */
  public static final int MAX_SUBJECTS = 10_000;

  public BenchSettings {
    servers = List.copyOf(servers);
    require(!servers.isEmpty(), "no server to load (--server)");
    require(clientsPerNode >= 1, "clients per node must be at least 1 (--clients)");
    require(
        duration.compareTo(Duration.ofSeconds(1)) >= 0,
        "duration must be at least 1s (--duration)");
    require(
        bodyBytes >= MIN_BODY_BYTES,
        "body of " + bodyBytes + " bytes, at least " + MIN_BODY_BYTES + " are needed (--body)");
    require(
        subjects >= 1 && subjects <= MAX_SUBJECTS,
        subjects + " subjects, allowed are 1 to " + MAX_SUBJECTS + " (--subjects)");
    require(ratePerSecond >= 0, "rate must not be negative (--rate)");
  }

  static void require(boolean condition, String message) {
    if (!condition) {
      throw new BenchException(message);
    }
  }
}
