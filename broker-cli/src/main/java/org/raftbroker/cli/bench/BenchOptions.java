package org.raftbroker.cli.bench;

import java.nio.file.Path;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import org.raftbroker.bench.BenchSettings;
import org.raftbroker.bench.WarmUp;
import org.raftbroker.cli.framework.CommandContext;
import picocli.CommandLine.Option;

/** The options common to all workloads. */
final class BenchOptions {
  @Option(
      names = "--warm-up",
      paramLabel = "DURATION",
      description =
          "Warm-up time. Default: until throughput stops rising (40 seconds to 3"
              + " minutes), because code is several times slower before JIT compilation.")
  @Nullable Duration warmUp;

  @Option(
      names = "--duration",
      paramLabel = "DURATION",
      defaultValue = "30s",
      description = "How long to measure. Default: 30s.")
  Duration duration;

  @Option(
      names = "--body",
      paramLabel = "BYTES",
      defaultValue = "256",
      description = "Message body size. Default: 256.")
  int bodyBytes;

  @Option(
      names = "--subjects",
      paramLabel = "N",
      defaultValue = "1",
      description = "Publish round-robin to N new subjects. Default: 1.")
  int subjects;

  @Option(
      names = "--rate",
      paramLabel = "N",
      defaultValue = "0",
      description =
          "Send N messages per second, even if responses are slow (open loop);"
              + " latency is measured from the scheduled send time. Default: as many as"
              + " --outstanding allows.")
  double rate;

  @Option(
      names = "--clients",
      paramLabel = "N",
      defaultValue = "1",
      description = "Clients per --server node, each with its own connections. Default: 1.")
  int clients;

  @Option(
      names = "--probe-dir",
      paramLabel = "DIR",
      description =
          "Directory in which to measure local fsync latency. Default: the temporary directory.")
  @Nullable Path probeDir;

  BenchSettings settings(CommandContext brokerctl) {
    return new BenchSettings(
        brokerctl.addresses,
        brokerctl.credentials.load(),
        clients,
        warmUp == null ? WarmUp.UNTIL_STEADY : WarmUp.of(warmUp),
        duration,
        bodyBytes,
        subjects,
        rate,
        brokerctl.timeout,
        probeDir == null ? Path.of(System.getProperty("java.io.tmpdir")) : probeDir);
  }
}
