package org.raftbroker.systemtests.recovery;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.awaitility.Awaitility;
import org.raftbroker.localservers.PortBlock;
import org.raftbroker.systemtests.support.Program;

/** A real S3 server with one bucket, which checks signatures. */
final class SeaweedFs implements AutoCloseable {
  static final String BUCKET = "backups";

  private static final String IDENTITIES =
      """
      {"identities": [
        {"name": "broker", "credentials": [{"accessKey": "broker", "secretKey": "only-for-tests"}],
         "actions": ["Read", "Write", "List"]}]}
      """;

  private final PortBlock ports = PortBlock.reserve();
  private final Program server;

  SeaweedFs(Path directory) throws IOException {
    Path identities = Files.createDirectories(directory).resolve("s3.json");
    server =
        Program.start(
            directory.resolve("weed.log"),
            "weed",
            "server",
            "-dir=" + directory,
            "-ip=127.0.0.1",
            "-ip.bind=127.0.0.1",
            "-master.port=" + ports.port(1),
            "-master.port.grpc=" + ports.port(2),
            "-master.volumeSizeLimitMB=64",
            "-master.telemetry=false",
            "-volume.port=" + ports.port(3),
            "-volume.port.grpc=" + ports.port(4),
            "-volume.max=20",
            "-filer.port=" + ports.port(5),
            "-filer.port.grpc=" + ports.port(6),
            "-s3",
            "-s3.port=" + ports.port(7),
            "-s3.port.grpc=" + ports.port(8),
            "-s3.port.iceberg=0",
            "-s3.config=" + Files.writeString(identities, IDENTITIES));
  }

  /** Waits until the server can store files, and creates the bucket. */
  void awaitReady() {
    Awaitility.await("SeaweedFS serves")
        .atMost(Duration.ofMinutes(2))
        .ignoreExceptionsInstanceOf(IOException.class)
        .until(() -> {
          server.requireRunning();
          return put(5, "/buckets/" + BUCKET + "/ready") == 201 && put(7, "/" + BUCKET) == 403;
        });
  }

  private int put(int port, String path) throws IOException, InterruptedException {
    HttpRequest request =
        HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + ports.port(port) + path))
            .version(HttpClient.Version.HTTP_1_1)
            .PUT(HttpRequest.BodyPublishers.ofString("yes"))
            .build();
    return HttpClient.newHttpClient()
        .send(request, HttpResponse.BodyHandlers.discarding())
        .statusCode();
  }

  int port() {
    return ports.port(7);
  }

  /** Returns a command prefix that gives a command access to the bucket. */
  List<String> commandPrefix() {
    return commandPrefix(port());
  }

  /** Like {@link #commandPrefix()}, but for a proxy's port. */
  static List<String> commandPrefix(int port) {
    List<String> prefix = new ArrayList<>(List.of("env"));
    environment(port).forEach((name, value) -> prefix.add(name + "=" + value));
    return prefix;
  }

  static Map<String, String> environment(int port) {
    return Map.of(
        "AWS_ENDPOINT_URL",
        "http://127.0.0.1:" + port,
        "AWS_ACCESS_KEY_ID",
        "broker",
        "AWS_SECRET_ACCESS_KEY",
        "only-for-tests");
  }

  @Override
  public void close() {
    server.close();
    ports.close();
  }
}
