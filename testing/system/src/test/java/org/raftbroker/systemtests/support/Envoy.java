package org.raftbroker.systemtests.support;

import io.grpc.ManagedChannel;
import io.grpc.netty.NettyChannelBuilder;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Instant;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.systemtests.cluster.EnvoyProcess;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;

/** An {@link EnvoyProcess} for tests: it has its own CA and logs all calls. Not thread-safe. */
public final class Envoy implements AutoCloseable {
  /** The limit on publish calls, as written in limits.yaml. */
  public static final String PUBLISH_LIMIT =
      "&publish {tokens_per_fill: 12000, fill_interval: 1s, max_tokens: 12000}";

  /** The log sampling rate for successful calls, as written in clients.yaml. */
  static final String ONLY_FAILURES_LOGGED = "percent_sampled: {numerator: 0}";

  /** The allowed CORS origins, as written in clients.yaml. */
  public static final String NO_ORIGINS = "allow_origin_string_match: []";

  private final Certificates certificates = new Certificates();
  private final Path directory;
  private final Path log;
  private final EnvoyProcess envoy;

  /** How Envoy is deployed relative to the nodes. */
  public record Place(String bootstrap, int node) {
    public static final Place BESIDE_NODE_1 = beside(1);
    public static final Place IN_FRONT_OF_ALL = new Place("front.yaml", 1);

    public static Place beside(int node) {
      return new Place("sidecar.yaml", node);
    }
  }

  private Envoy(
      Path program,
      Place place,
      LocalCluster cluster,
      Map<String, String> changes,
      Path dir,
      Path log)
      throws IOException {
    this.directory = Files.createDirectories(dir.toAbsolutePath());
    this.log = log;
    certificates.writeServers(directory.resolve("tls"));
    Map<String, String> replacements = new LinkedHashMap<>(changes);
    replacements.putIfAbsent(ONLY_FAILURES_LOGGED, "percent_sampled: {numerator: 100}");
    envoy =
        EnvoyProcess.start(
            program, place.bootstrap, cluster, place.node, replacements, directory, log);
  }

  /**
   * Returns the Envoy binary; the first call may have to download it. Skips the test, with a
   * message, if there is none for this machine.
   */
  public static Path programOrSkip() {
    Optional<Path> found = EnvoyProcess.program();
    Program.skipUnless(found.isPresent(), "envoy (deploy/envoy-binary says why there is none)");
    return found.get();
  }

  /** Returns the replacement for {@link #PUBLISH_LIMIT}. */
  public static String publishLimit(int perSecond) {
    return "&publish {tokens_per_fill: %d, fill_interval: 1s, max_tokens: %d}"
        .formatted(perSecond, perSecond);
  }

  /** Returns the replacement for {@link #NO_ORIGINS}. */
  public static String onlyOrigin(String origin) {
    return "allow_origin_string_match: [{exact: \"" + origin + "\"}]";
  }

  /**
   * Starts an Envoy, and waits until it accepts clients.
   *
   * @param changes string replacements for the configuration files
   * @param directory the configuration directory
   */
  public static Envoy start(
      Path program,
      Place place,
      LocalCluster cluster,
      Map<String, String> changes,
      Path directory,
      Path log) {
    try {
      return new Envoy(program, place, cluster, changes, directory, log);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Returns Envoy's client-facing URI. Clients must trust {@link #certificates}. */
  public URI uri(String path) {
    return URI.create("https://127.0.0.1:" + envoy.port() + path);
  }

  public Certificates certificates() {
    return certificates;
  }

  public NodeClient clientWithCertificate(String name) {
    return client(name, name, "127.0.0.1");
  }

  /** Returns a client that connects from the given source address, without a certificate. */
  public NodeClient clientAt(String address) {
    return client(address, null, address);
  }

  private NodeClient client(String name, @Nullable String certificate, String address) {
    ManagedChannel channel =
        NettyChannelBuilder.forAddress("127.0.0.1", envoy.port())
            .sslContext(certificates.ofClient(certificate))
            .localSocketPicker(NodeClient.source(address))
            .build();
    return NodeClient.over(name, channel);
  }

  /** Edits the limits file while Envoy is running, as an operator would. */
  public void changeLimits(Map<String, String> texts) {
    change("limits.yaml", texts);
  }

  /** Edits a reloadable file. */
  public void change(String file, Map<String, String> texts) {
    Path limits = directory.resolve(file);
    try {
      String text = Files.readString(limits);
      for (Map.Entry<String, String> change : texts.entrySet()) {
        if (!text.contains(change.getKey())) {
          throw new IllegalStateException(limits + " does not have " + change.getKey());
        }
        text = text.replace(change.getKey(), change.getValue());
      }
      Path next = Files.writeString(directory.resolve(file + ".next"), text);
      Files.move(next, limits, StandardCopyOption.ATOMIC_MOVE);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  public double metric(String series) {
    return envoy.metric(series);
  }

  /**
   * An Envoy access log entry.
   *
   * @param at start of the call, on Envoy's clock
   * @param client the client's address and port
   * @param certificate name in the client's certificate; empty if there is no certificate
   * @param status the gRPC status name
   */
  public record Call(Instant at, String method, String client, String certificate, String status) {
    private static Call parse(String line) {
      return new Call(
          Instant.parse(value(line, "time")),
          value(line, "method"),
          value(line, "client"),
          value(line, "certificate"),
          value(line, "grpc_status"));
    }

    private static String value(String line, String key) {
      String name = "\"" + key + "\":\"";
      int begin = line.indexOf(name) + name.length();
      return line.contains(name) ? line.substring(begin, line.indexOf('"', begin)) : "";
    }
  }

  /** Returns the logged calls, in the order in which they ended. */
  public List<Call> calls() {
    try (Stream<String> lines = Files.lines(log)) {
      return lines
          .filter(line -> line.startsWith("{") && line.endsWith("}"))
          .map(Call::parse)
          .toList();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  @Override
  public void close() {
    envoy.close();
  }
}
