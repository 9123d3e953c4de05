package org.raftbroker.cli.messages;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.Callable;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.Json;
import org.raftbroker.cli.framework.LineReader;
import org.raftbroker.cli.framework.Servers;
import org.raftbroker.proto.Append;
import org.raftbroker.proto.PublishRequest;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParentCommand;

/** Publishes several messages atomically. */
@Command(
    name = "append",
    description = {
      "Publishes several messages atomically and prints the last ID.",
      "All messages get consecutive IDs, or none is stored."
    })
public final class AppendCommand implements Callable<Integer> {
  // The highest limits of any node. Checked here too, so that endless input cannot fill the memory.
  private static final int MAX_MESSAGES = 1_000;
  private static final int MAX_BYTES = 8 << 20;

  @ParentCommand CommandContext parent;

  @Parameters(index = "0", paramLabel = "SUBJECT", description = "The subject to publish to.")
  String subject;

  @Parameters(
      index = "1..*",
      arity = "1..*",
      paramLabel = "BODY",
      description = "1 to 1000 bodies, as UTF-8; a single - reads lines from standard input.")
  List<String> bodies;

  @Option(
      names = "--idempotency-key",
      paramLabel = "KEY",
      description =
          "Appending again with the same key returns the original ID. Default: a generated key.")
  String key = "";

  @Mixin MessageOptions options = new MessageOptions();

  private long bytes;

  @Override
  public Integer call() throws InterruptedException, IOException {
    Append.Builder append = Append.newBuilder().setSubject(subject);
    if (bodies.equals(List.of("-"))) {
      LineReader lines = new LineReader(parent.terminal.in());
      for (ByteString line = lines.next(); line != null; line = lines.next()) {
        add(append, line);
      }
    } else {
      bodies.forEach(body -> add(append, ByteString.copyFromUtf8(body)));
    }
    PublishRequest request = options.request().setAppend(append).setIdempotencyKey(key).build();
    long id = Servers.response(parent.servers().publishing().publish(request));
    parent.print(Long.toString(id), Json.object("subject", subject, "id", id));
    return ExitCode.OK;
  }

  private void add(Append.Builder append, ByteString body) {
    bytes += body.size();
    if (append.getMessagesCount() == MAX_MESSAGES || bytes > MAX_BYTES) {
      throw Failure.usage(
          "the input exceeds %s messages or %s bytes, which no append can have; nothing was published"
              .formatted(MAX_MESSAGES, MAX_BYTES));
    }
    append.addMessagesBuilder().setBody(body).putAllHeaders(options.headers);
  }
}
