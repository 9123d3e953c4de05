package org.raftbroker.cli.bench;

import java.util.List;
import org.raftbroker.bench.BenchResult;
import org.raftbroker.bench.PublishMode;
import org.raftbroker.bench.Workloads;
import org.raftbroker.cli.framework.Choice;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.ExitCode;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParentCommand;

/** Benchmarks a cluster. Each workload is a subcommand. */
@Command(
    name = "bench",
    description = {
      "Benchmarks a cluster with the Java client.",
      "Uses new subjects, spreads the load across all --server nodes, and verifies"
          + " the results. Exits with 1 if IDs are wrong or out of order.",
      "Progress goes to standard error, the result to standard output."
    })
public final class BenchCommand {
  @ParentCommand CommandContext parent;

  public static final class Modes extends Choice<PublishMode> {
    public Modes() {
      super(List.of(PublishMode.values()));
    }
  }

  @Command(description = "Publishes as fast as the nodes acknowledge.")
  int publish(
      @Mixin BenchOptions options,
      @Option(
              names = "--outstanding",
              paramLabel = "N",
              defaultValue = "512",
              description = "Maximum in-flight messages across all clients. Default: 512.")
          int outstanding,
      @Option(
              names = "--mode",
              paramLabel = "stream|unary",
              completionCandidates = Modes.class,
              defaultValue = "stream",
              description = "Use the streaming publisher, or one RPC per message. Default: stream.")
          PublishMode mode) {
    return show(workloads(options).publish(mode, outstanding));
  }

  @Command(description = "Fetches stored messages by random IDs.")
  int fetch(
      @Mixin BenchOptions options,
      @Option(
              names = "--outstanding",
              paramLabel = "N",
              defaultValue = "64",
              description = "Maximum in-flight fetches across all clients. Default: 64.")
          int outstanding,
      @Option(
              names = "--messages",
              paramLabel = "N",
              defaultValue = "100000",
              description = "Number of messages to publish first. Default: 100000.")
          int messages) {
    return show(workloads(options).fetch(outstanding, messages));
  }

  @Command(description = "Reads whole subjects from the earliest message.")
  int subscribe(
      @Mixin BenchOptions options,
      @Option(
              names = "--subscribers",
              paramLabel = "N",
              defaultValue = "1",
              description = "Number of concurrent subscribers. Default: 1.")
          int subscribers,
      @Option(
              names = "--messages",
              paramLabel = "N",
              defaultValue = "500000",
              description = "Number of messages to publish first. Default: 500000.")
          int messages,
      @Option(names = "--single", description = "Use Subscribe instead of SubscribeBatches.")
          boolean single) {
    return show(workloads(options).subscribe(subscribers, messages, !single));
  }

  @Command(
      description =
          "Publishes to many subscribers; a message counts once every subscriber has received it.")
  int fanout(
      @Mixin BenchOptions options,
      @Option(
              names = "--subscribers",
              paramLabel = "N",
              defaultValue = "100",
              description = "Number of subscribers across all clients. Default: 100.")
          int subscribers,
      @Option(
              names = "--publishers",
              paramLabel = "N",
              defaultValue = "1",
              description = "Number of publishers, each with its own stream. Default: 1.")
          int publishers,
      @Option(
              names = "--outstanding",
              paramLabel = "N",
              defaultValue = "256",
              description =
                  "Maximum published messages that have not yet reached every"
                      + " subscriber, across all publishers. Default: 256.")
          int outstanding) {
    return show(workloads(options).fanout(subscribers, publishers, outstanding));
  }

  private Workloads workloads(BenchOptions options) {
    return new Workloads(options.settings(parent), parent.terminal.err());
  }

  private int show(BenchResult result) {
    parent.terminal.out().print(parent.json() ? result.json() + "\n" : result.text());
    return result.verified() ? ExitCode.OK : ExitCode.REJECTED;
  }
}
