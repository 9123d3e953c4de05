package org.raftbroker.systemtests.runner;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArraySet;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.awaitility.core.ConditionTimeoutException;
import org.raftbroker.systemtests.cluster.CpuPriority;
import org.raftbroker.systemtests.cluster.ServerProgram;

/** Runs the real {@code bin/brokerctl} as an operator would. Thread-safe. */
final class Brokerctl {
  /** A longer timeout than the default, because a cold JVM's TLS handshake is slow under load. */
  private static final Duration CALL_TIMEOUT = Duration.ofMinutes(1);

  private static final String CLIENT = "application";
  private static final String PROXY = "envoy";

  private final List<String> connection = new ArrayList<>();

  record Result(int exitCode, String output) {
    boolean succeeded() {
      return exitCode == 0;
    }
  }

  /** Connects to the nodes directly, with a node's certificate if the cluster is secured. */
  Brokerctl(List<String> addresses, Optional<Path> certificates) {
    connection.add("--server=" + String.join(",", addresses));
    certificates
        .map(all -> all.resolve("nodes/n1"))
        .ifPresent(own ->
            connection.addAll(
                List.of(
                    "--tls-ca=" + own.resolve("ca.crt"),
                    "--tls-cert=" + own.resolve("tls.crt"),
                    "--tls-key=" + own.resolve("tls.key"))));
  }

  /** Creates certificates for the maximum number of nodes, the proxies and the client. */
  static void createCertificates(Path directory) throws IOException, InterruptedException {
    require(
        List.of(
            "certs",
            directory.toString(),
            "--cluster=systemtests",
            "--node=n1",
            "--node=n2",
            "--node=n3",
            "--node=n4",
            "--node=n5",
            "--node=n6",
            "--client=" + CLIENT,
            "--proxy=" + PROXY));
  }

  static Path clientCertificates(Path directory) {
    return directory.resolve("clients").resolve(CLIENT);
  }

  static Path proxyCertificates(Path directory) {
    return directory.resolve("proxies").resolve(PROXY);
  }

  void authorizeClient() throws IOException, InterruptedException {
    run(
        "permissions",
        "grant",
        "cert:" + CLIENT,
        "publish,subscribe,fetch,reserve,consume,administer",
        ">");
  }

  /** Runs a command that must succeed, and returns its output. */
  String run(String... arguments) throws IOException, InterruptedException {
    return require(withTimeout(arguments));
  }

  private List<String> withTimeout(String... arguments) {
    List<String> all = new ArrayList<>(connected(arguments));
    all.add(0, "--timeout=" + CALL_TIMEOUT.toSeconds() + "s");
    return all;
  }

  /** Starts a command that runs until the caller destroys it. */
  Process start(Path output, String... arguments) throws IOException {
    return start(List.of(), output, withTimeout(arguments));
  }

  private static Process start(List<String> prefix, Path output, List<String> arguments)
      throws IOException {
    ProcessBuilder builder = new ProcessBuilder(new ArrayList<>(prefix));
    builder.command().add(ServerProgram.launcher().resolveSibling("brokerctl").toString());
    builder.command().addAll(arguments);
    return builder.redirectErrorStream(true).redirectOutput(output.toFile()).start();
  }

  Result check() throws IOException, InterruptedException {
    return execute(connected("cluster", "--check"));
  }

  /** Fails with all problems seen while waiting, because the last one may hide the first. */
  void awaitHealthy() {
    Set<String> problems = new CopyOnWriteArraySet<>();
    try {
      Wait.until(
          "brokerctl cluster --check succeeds",
          () -> {
            Result result = check();
            problems.add(result.output.substring(result.output.lastIndexOf("\nproblems:") + 1));
            return result.succeeded();
          });
    } catch (ConditionTimeoutException e) {
      throw new IllegalStateException(
          "the cluster stayed unhealthy:\n" + String.join("", problems), e);
    }
  }

  private List<String> connected(String... arguments) {
    return Stream.concat(connection.stream(), Stream.of(arguments)).toList();
  }

  private static String require(List<String> arguments) throws IOException, InterruptedException {
    Result result = execute(arguments);
    if (!result.succeeded()) {
      throw new IllegalStateException(
          "brokerctl exited with code %s: %s%narguments: %s"
              .formatted(result.exitCode, result.output, arguments));
    }
    return result.output;
  }

  private static Result execute(List<String> arguments) throws IOException, InterruptedException {
    Path output = Files.createTempFile("raftbroker-brokerctl", ".log");
    // An operator has CPUs of their own. Beside a busy cluster, the JVM can take minutes to start.
    Process process = start(CpuPriority.highPrefix(), output, arguments);
    try {
      if (!process.waitFor(Wait.WAIT_LIMIT.toSeconds(), TimeUnit.SECONDS)) {
        throw new IllegalStateException(
            "brokerctl %s did not exit: %s"
                .formatted(String.join(" ", arguments), Files.readString(output)));
      }
      return new Result(process.exitValue(), Files.readString(output).strip());
    } finally {
      process.destroyForcibly();
      Files.delete(output);
    }
  }
}
