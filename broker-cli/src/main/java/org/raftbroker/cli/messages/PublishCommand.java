package org.raftbroker.cli.messages;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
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
import picocli.CommandLine.Mixin;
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
      names = "--idempotency-key",
      paramLabel = "KEY",
      description = {
        "Publishing again with the same key returns the original ID. Default: a"
            + " generated key, so that retries within --timeout are deduplicated.",
        "If BODY is -, line N uses KEY-N, so the command can be rerun after a failure"
            + " without publishing duplicates."
      })
  @Nullable String key;

  @Mixin MessageOptions options = new MessageOptions();

  @Override
  public Integer call() throws InterruptedException, IOException {
    if ((body == null) == (file == null)) {
      throw Failure.usage("specify either BODY or --file");
    }
    if ("-".equals(body)) {
      if (options.expectedLastId != null) {
        throw Failure.usage(
            "--expected-last-id applies to a single message; specify BODY or --file, or use 'append'");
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
    return options.request().setSubject(subject).putAllHeaders(options.headers);
  }

  private static ByteString read(Path file) {
    try {
      return ByteString.copyFrom(Files.readAllBytes(file));
    } catch (IOException e) {
      throw Failure.usage("cannot read " + file + ": " + e.getMessage() + " (--file)");
    }
  }
}
