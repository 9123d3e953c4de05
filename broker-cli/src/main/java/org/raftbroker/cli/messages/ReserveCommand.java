package org.raftbroker.cli.messages;

import java.util.concurrent.Callable;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.Json;
import org.raftbroker.cli.framework.Servers;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParentCommand;

/** Reserves message IDs in a subject without publishing messages. */
@Command(
    name = "reserve",
    aliases = "incidx", // the RPC's name in the API
    description = "Reserves the next IDs of a subject and prints the last reserved ID.")
public final class ReserveCommand implements Callable<Integer> {
  @ParentCommand CommandContext parent;

  @Parameters(paramLabel = "SUBJECT", description = "The subject in which to reserve IDs.")
  String subject;

  @Option(
      names = "--count",
      paramLabel = "N",
      defaultValue = "1",
      description = "Number of IDs, 1 to 1,000,000. Default: 1.")
  int count;

  @Override
  public Integer call() throws InterruptedException {
    if (count < 1) {
      throw Failure.usage("--count is " + count + "; the minimum is 1");
    }
    long last = Servers.response(parent.servers().client().reserve(subject, count));
    parent.print(
        Long.toString(last),
        Json.object("subject", subject, "firstId", last - count + 1, "newIdx", last));
    return ExitCode.OK;
  }
}
