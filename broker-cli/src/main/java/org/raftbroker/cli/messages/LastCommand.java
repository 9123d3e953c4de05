package org.raftbroker.cli.messages;

import java.util.concurrent.Callable;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.Servers;
import org.raftbroker.proto.MessageResponse;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParentCommand;

/** Prints a subject's last message. */
@Command(name = "last", description = "Prints the last message of a subject.")
public final class LastCommand implements Callable<Integer> {
  @ParentCommand CommandContext parent;

  @Parameters(paramLabel = "SUBJECT", description = "The message's subject.")
  String subject;

  @Option(names = "--raw", description = "Write only the raw body, without a trailing newline.")
  boolean raw;

  @Override
  public Integer call() throws InterruptedException {
    MessageResponse last =
        Servers.response(parent.servers().client().last(subject))
            .orElseThrow(() ->
                new Failure(
                    "NOT_FOUND",
                    "",
                    "\""
                        + subject
                        + "\" has no messages, or its last message has expired or was removed",
                    ExitCode.NOT_FOUND));
    parent.print(last, raw, false, false);
    return ExitCode.OK;
  }
}
