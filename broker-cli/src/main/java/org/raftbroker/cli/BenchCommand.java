package org.raftbroker.cli;

import java.util.List;
import org.raftbroker.bench.BenchResult;
import org.raftbroker.bench.PublishMode;
import org.raftbroker.bench.Workloads;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParentCommand;

/** Benchmarks a cluster. Each workload is a subcommand. */
@Command(
    name = "bench",
    description = {
      "Measures a cluster with the client for Java, as a program would use it.",
      "Uses new subjects, spreads the load over all --server, and checks the results: exit code 1"
          + " if ids or their order are wrong.",
      "Progress goes to standard error, the result to standard output."
    })
final class BenchCommand {
  @ParentCommand Brokerctl parent;

  static final class Modes extends Choice<PublishMode> {
    Modes() {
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
              description = "Messages sent and unanswered, over all clients. Default: 512.")
          int outstanding,
      @Option(
              names = "--mode",
              paramLabel = "stream|unary",
              completionCandidates = Modes.class,
              defaultValue = "stream",
              description =
                  "Use the client's publisher, or one call for each message. Default: stream.")
          PublishMode mode) {
    return show(workloads(options).publish(mode, outstanding));
  }

  @Command(description = "Fetches stored messages by random ids.")
  int fetch(
      @Mixin BenchOptions options,
      @Option(
              names = "--outstanding",
              paramLabel = "N",
              defaultValue = "64",
              description = "Fetches sent and unanswered, over all clients. Default: 64.")
          int outstanding,
      @Option(
              names = "--messages",
              paramLabel = "N",
              defaultValue = "100000",
              description = "How many to publish first. Default: 100000.")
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
              description = "Readers at a time. Default: 1.")
          int subscribers,
      @Option(
              names = "--messages",
              paramLabel = "N",
              defaultValue = "500000",
              description = "How many to publish first. Default: 500000.")
          int messages,
      @Option(names = "--single", description = "Use Subscribe instead of SubscribeBatches.")
          boolean single) {
    return show(workloads(options).subscribe(subscribers, messages, !single));
  }

  @Command(
      description = "Publishes to many subscribers; a message counts when all of them have it.")
  int fanout(
      @Mixin BenchOptions options,
      @Option(
              names = "--subscribers",
              paramLabel = "N",
              defaultValue = "100",
              description = "Subscribers, spread over all clients. Default: 100.")
          int subscribers,
      @Option(
              names = "--publishers",
              paramLabel = "N",
              defaultValue = "1",
              description = "Publishers, each with a stream. Default: 1.")
          int publishers,
      @Option(
              names = "--outstanding",
              paramLabel = "N",
              defaultValue = "256",
              description =
                  "Messages published and not yet with every subscriber, over all publishers."
                      + " Default: 256.")
          int outstanding) {
    return show(workloads(options).fanout(subscribers, publishers, outstanding));
  }

  private Workloads workloads(BenchOptions options) {
    return new Workloads(options.settings(parent), parent.terminal.err());
  }

  private int show(BenchResult result) {
    parent.terminal.out().print(parent.json() ? result.json() + "\n" : result.text());
    return result.verified() ? ExitCode.OK : ExitCode.REFUSED;
  }
}
