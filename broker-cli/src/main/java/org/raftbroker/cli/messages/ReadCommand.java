package org.raftbroker.cli.messages;

import java.util.Iterator;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.StartAtConverter;
import org.raftbroker.client.ReadOptions;
import org.raftbroker.client.StartAt;
import org.raftbroker.proto.MessageResponse;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParentCommand;

/** Prints the messages that exist now. */
@Command(
    name = "read",
    description = {
      "Prints the messages of a subject or pattern, and exits at the end.",
      "The output is that of 'subscribe'. It includes every message that was acknowledged before the command began."
    })
public final class ReadCommand implements Callable<Integer> {
  /** After this many messages, the command checks whether its output is still being read. */
  private static final int FLUSH_INTERVAL = 100;

  @ParentCommand CommandContext parent;

  @Parameters(paramLabel = "SUBJECT", description = "A subject, or a pattern such as 'orders.>'.")
  String subject;

  @Option(
      names = "--from",
      paramLabel = "START",
      defaultValue = "earliest",
      converter = StartAtConverter.class,
      description = "Start position, as for 'subscribe'. Default: earliest.")
  StartAt from;

  @Option(
      names = "--skip-removed",
      description = "Skip expired and removed messages after the start, instead of failing.")
  boolean skipRemoved;

  @Option(
      names = "--with-ids",
      description = "In text output, print the ID and a tab before each body.")
  boolean withIds;

  @Option(
      names = "--raw",
      description = "In text output, write the raw message bodies without newlines.")
  boolean raw;

  @Override
  public Integer call() throws InterruptedException {
    boolean withSubjects = SubscribeCommand.isPattern(subject) && !raw;
    try (Stream<MessageResponse> messages =
        parent
            .servers()
            .retrying()
            .read(subject, new ReadOptions(from, skipRemoved, lastId -> {}))) {
      Iterator<MessageResponse> left = messages.iterator();
      for (long printed = 1; left.hasNext(); printed++) {
        parent.print(left.next(), raw, withSubjects, withIds);
        if (printed % FLUSH_INTERVAL == 0 && !parent.terminal.flush()) {
          break;
        }
      }
    }
    return ExitCode.OK;
  }
}
