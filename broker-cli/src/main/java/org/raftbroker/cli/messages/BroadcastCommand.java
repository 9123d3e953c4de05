package org.raftbroker.cli.messages;

import com.google.protobuf.ByteString;
import java.util.Map;
import java.util.concurrent.Callable;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Servers;
import org.raftbroker.proto.BroadcastResponse;
import org.raftbroker.proto.PublishRequest;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParentCommand;

/** Sends an ephemeral message. */
@Command(
    name = "broadcast",
    description = {
      "Delivers a message to current subscribers only.",
      "Delivery is at most once; nothing is stored. Prints how many subscribers were reached."
    })
public final class BroadcastCommand implements Callable<Integer> {
  @ParentCommand CommandContext parent;

  @Parameters(index = "0", paramLabel = "SUBJECT", description = "The subject to broadcast to.")
  String subject;

  @Parameters(index = "1", paramLabel = "BODY", description = "The body, as UTF-8.")
  String body;

  @Option(
      names = "--header",
      paramLabel = "KEY=VALUE",
      description = "A message header. May be repeated.")
  Map<String, String> headers = Map.of();

  @Override
  public Integer call() throws InterruptedException {
    PublishRequest request =
        PublishRequest.newBuilder()
            .setSubject(subject)
            .setBody(ByteString.copyFromUtf8(body))
            .putAllHeaders(headers)
            .build();
    BroadcastResponse response = Servers.response(parent.servers().client().broadcast(request));
    int reached = response.getReached();
    int unreachable = response.getUnreachableNodes();
    parent.print(Integer.toString(reached), response);
    if (unreachable > 0 && !parent.json()) {
      parent.terminal.note(
          "warning: %s nodes did not respond; their subscribers may have missed the message"
              .formatted(unreachable));
    }
    return ExitCode.OK;
  }
}
