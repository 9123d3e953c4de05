package org.raftbroker.cli.messages;

import java.util.concurrent.Callable;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Servers;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParentCommand;

/** Prints one message. */
@Command(name = "fetch", description = "Prints one message by its ID.")
public final class FetchCommand implements Callable<Integer> {
  @ParentCommand CommandContext parent;

  @Parameters(index = "0", paramLabel = "SUBJECT", description = "The message's subject.")
  String subject;

  @Parameters(index = "1", paramLabel = "ID", description = "The message ID, at least 1.")
  long id;

  @Option(names = "--raw", description = "Write only the raw body, without a trailing newline.")
  boolean raw;

  @Override
  public Integer call() throws InterruptedException {
    parent.print(Servers.response(parent.servers().client().fetch(subject, id)), raw, false, false);
    return ExitCode.OK;
  }
}
