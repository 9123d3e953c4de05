package org.raftbroker.cli.messages;

import java.time.Duration;
import java.time.Instant;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.Json;
import org.raftbroker.cli.framework.StartAtConverter;
import org.raftbroker.cli.framework.Terminal;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.client.StartAt;
import org.raftbroker.client.Subscription;
import org.raftbroker.client.SubscriptionListener;
import org.raftbroker.client.SubscriptionOptions;
import org.raftbroker.proto.MessageResponse;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParentCommand;

/** Prints messages as they arrive. */
@Command(
    name = "subscribe",
    description = {
      "Prints the messages of a subject, in order.",
      "With a pattern, it prints all matching subjects, each in order. In text"
          + " output, a line then begins with the subject and a tab, except with --raw.",
      "Runs until --count or Ctrl-C. If the node fails, it switches to the next"
          + " --server and resumes after the last message."
    })
public final class SubscribeCommand implements Callable<Integer> {
  @ParentCommand CommandContext parent;

  @Parameters(
      paramLabel = "SUBJECT",
      description =
          "A subject, or a pattern: * matches one token, > matches all remaining"
              + " tokens. Quote it for the shell: 'orders.>'.")
  String subject;

  @Option(
      names = "--from",
      paramLabel = "START",
      defaultValue = "new",
      converter = StartAtConverter.class,
      description =
          "Start position: new; earliest; an ID (42, id:42); a time"
              + " (2026-01-31T12:00:00Z, 2026-01-31, Unix milliseconds as @1769860800000); a"
              + " relative time (10m). Patterns do not accept IDs; resume with position:P,"
              + " where P is a position printed by --output json. Default: new.")
  StartAt from;

  @Option(
      names = "--count",
      paramLabel = "N",
      description = "Exit after N messages. Default: no limit.")
  long count = Long.MAX_VALUE;

  @Option(
      names = "--progress",
      description =
          "Also print the ID up to which all messages have been delivered, at least every 10s.")
  boolean progress;

  @Option(
      names = "--with-ids",
      description = "In text output, print the ID and a tab before each body (0: a broadcast).")
  boolean withIds;

  @Option(
      names = "--raw",
      description = "In text output, write the raw message bodies without newlines.")
  boolean raw;

  @Option(names = "--no-reconnect", description = "Exit when the connection is lost.")
  boolean noReconnect;

  @Option(
      names = "--reconnect-for",
      paramLabel = "DURATION",
      defaultValue = "60s",
      description = "How long to keep trying to reconnect. Default: 60s.")
  Duration reconnectFor;

  @Option(
      names = {"-q", "--quiet"},
      description = "Do not print connection status to standard error.")
  boolean quiet;

  @Override
  public Integer call() throws InterruptedException {
    if (count < 1) {
      throw Failure.usage("--count is " + count + "; the minimum is 1");
    }
    Terminal terminal = parent.terminal;
    boolean withSubjects = isPattern(subject) && !raw;
    SubscriptionOptions options =
        SubscriptionOptions.of(subject)
            .startingAt(from)
            // Always request progress frames: a progress frame means that no more messages are
            // waiting, so the output is flushed.
            .withProgress()
            .resumingFor(noReconnect ? Duration.ZERO : reconnectFor)
            .listenedToBy(new Notes());
    try (Subscription subscription = parent.servers().client().subscribe(options)) {
      long printed = 0;
      while (printed < count) {
        // No message is waiting, so flush the output instead of delaying it until the next message.
        if (!subscription.ready() && !terminal.flush()) {
          return ExitCode.OK;
        }
        MessageResponse frame = subscription.next();
        if (frame.hasProgress()) {
          showProgress(frame);
        } else {
          parent.print(frame, raw, withSubjects, withIds);
          printed++;
        }
      }
      return ExitCode.OK;
    }
  }

  static boolean isPattern(String subject) {
    return Stream.of(subject.split("\\.", -1)).anyMatch(Set.of("*", ">")::contains);
  }

  private void showProgress(MessageResponse frame) {
    if (!progress) {
      return;
    }
    long headId = frame.getProgress().getHeadId();
    if (parent.json()) {
      parent.terminal.line(Json.line(frame));
    } else if (isPattern(subject)) {
      parent.terminal.note(
          "progress: resume with --from " + StartAtConverter.text(frame.getPosition()));
    } else {
      // Print progress to standard error, because in text format standard output contains only
      // message bodies.
      parent.terminal.note("progress: everything up to id " + headId + " was delivered");
    }
  }

  private final class Notes implements SubscriptionListener {
    @Override
    public void opened(String node) {
      note("subscribed to " + subject + " at " + node);
    }

    @Override
    public void caughtUp() {
      if (progress) {
        note("caught up");
      }
    }

    @Override
    public void lost(String node, BrokerClientException why) {
      note("lost " + node + ": " + Failure.of(why).text());
    }

    @Override
    public void resumed(String node, long fromId) {
      note("resumed at " + node + " " + position(fromId));
    }

    @Override
    public void headBehind(String subscribed, long headId, long position) {
      parent.terminal.note(
          "warning: the head of %s is %s, so messages up to %s are skipped;"
                  .formatted(subscribed, headId, position)
              + " subscribe again if the cluster was replaced");
    }

    @Override
    public void rolledBack(String subscribed, Instant recoveryPoint) {
      // Data loss is reported even with --quiet.
      parent.terminal.note(
          "warning: history was rolled back to "
              + recoveryPoint
              + ", so later messages received from "
              + subscribed
              + " are lost");
    }

    private String position(long fromId) {
      if (fromId > 0) {
        return "from id " + fromId;
      }
      if (isPattern(subject)) {
        return "from its position";
      }
      return from.equals(StartAt.newMessages())
          ? "from new messages; the connection was lost before the first message or"
              + " progress update, so messages published meanwhile may be missed"
          : "from the same start";
    }

    private void note(String line) {
      if (!quiet) {
        parent.terminal.note(line);
      }
    }
  }
}
