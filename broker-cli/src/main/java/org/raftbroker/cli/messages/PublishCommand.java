package org.raftbroker.cli.messages;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.Json;
import org.raftbroker.cli.framework.Servers;
import org.raftbroker.client.Publisher;
import org.raftbroker.proto.PublishRequest;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParentCommand;

/** Publishes one message, or one for each line of standard input. */
@Command(
    name = "publish",
    description = {
      "Publishes a message and prints its ID.",
      "The ID is printed once a majority of the replicas have the message on disk.",
      "If BODY is -, publishes each line of standard input as a message, in order,"
          + " and prints one ID per line in the same order."
    })
public final class PublishCommand implements Callable<Integer> {
  @ParentCommand CommandContext parent;

  @Parameters(index = "0", paramLabel = "SUBJECT", description = "The subject to publish to.")
  String subject;

  @Parameters(
      index = "1",
      arity = "0..1",
      paramLabel = "BODY",
      description = "The body, as UTF-8; - reads lines from standard input.")
  @Nullable String body;

  @Option(
      names = "--file",
      paramLabel = "FILE",
      description = "Publish the contents of a file as one message, instead of BODY.")
  @Nullable Path file;

  @Option(
      names = "--expires",
      paramLabel = "DURATION",
      description =
          "How long the message stays readable, such as 30s or 7d. Default: no expiration.")
  @Nullable Duration expires;

  @Option(
      names = "--header",
      paramLabel = "KEY=VALUE",
      description = "A message header. May be repeated.")
  Map<String, String> headers = Map.of();

  @Option(
      names = "--idempotency-key",
      paramLabel = "KEY",
      description = {
        "Publishing again with the same key returns the original ID. Default: a"
            + " generated key, so that retries within --timeout are deduplicated.",
        "If BODY is -, line N uses KEY-N, so the command can be rerun after a failure"
            + " without publishing duplicates."
      })
  @Nullable String key;

  @Option(
      names = "--expected-last-id",
      paramLabel = "ID",
      description =
          "Publish only if this is the subject's highest ID; 0 requires this to be"
              + " its first message.")
  @Nullable Long expectedLastId;

  @Option(
      names = "--deliver-after",
      paramLabel = "DURATION",
      description =
          "Delay delivery to groups by this duration, such as 5m; at most 366d."
              + " Subscribers receive the message immediately.")
  Duration deliverAfter = Duration.ZERO;

  @Override
  public Integer call() throws InterruptedException, IOException {
    if ((body == null) == (file == null)) {
      throw Failure.usage("specify either BODY or --file");
    }
    if ("-".equals(body)) {
      if (expectedLastId != null) {
        throw Failure.usage(
            "--expected-last-id applies to a single message; specify BODY or --file, not -");
      }
      try (Publisher publisher = parent.servers().publishing().publisher().stopOnTimeout()) {
        return new LinePublisher(parent, template(), key).run(publisher);
      }
    }
    PublishRequest request =
        template()
            .setBody(file == null ? ByteString.copyFromUtf8(String.valueOf(body)) : read(file))
            .setIdempotencyKey(key == null ? "" : key)
            .build();
    long id = Servers.response(parent.servers().publishing().publish(request));
    parent.print(Long.toString(id), Json.object("subject", subject, "id", id));
    return ExitCode.OK;
  }

  private PublishRequest.Builder template() {
    PublishRequest.Builder template =
        PublishRequest.newBuilder()
            .setSubject(subject)
            .putAllHeaders(headers)
            .setDeliverAfterMillis(deliverAfter.toMillis());
    if (expectedLastId != null) {
      template.setExpectedLastId(expectedLastId);
    }
    if (expires != null) {
      long seconds = expires.plusMillis(999).toSeconds(); // rounded up
      if (seconds < 1 || seconds > Integer.MAX_VALUE) {
        throw Failure.usage("--expires must be between 1s and " + Integer.MAX_VALUE + "s");
      }
      template.setExpirationSeconds((int) seconds);
    }
    return template;
  }

  private static ByteString read(Path file) {
    try {
      return ByteString.copyFrom(Files.readAllBytes(file));
    } catch (IOException e) {
      throw Failure.usage("cannot read " + file + ": " + e.getMessage() + " (--file)");
    }
  }
}
