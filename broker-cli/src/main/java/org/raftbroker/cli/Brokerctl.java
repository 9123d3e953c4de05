package org.raftbroker.cli;

import java.io.IOException;
import java.io.PrintWriter;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.logging.Level;
import java.util.logging.Logger;
import java.util.stream.Stream;
import org.raftbroker.backup.BackupException;
import org.raftbroker.bench.BenchException;
import org.raftbroker.bench.PublishMode;
import org.raftbroker.cli.backup.BackupCommand;
import org.raftbroker.cli.bench.BenchCommand;
import org.raftbroker.cli.cluster.ClusterCommand;
import org.raftbroker.cli.cluster.StorageCommand;
import org.raftbroker.cli.cluster.TopCommand;
import org.raftbroker.cli.dev.DevCommand;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.DurationConverter;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.Output;
import org.raftbroker.cli.framework.Terminal;
import org.raftbroker.cli.groups.ConsumeCommand;
import org.raftbroker.cli.groups.DeadLettersCommand;
import org.raftbroker.cli.groups.GroupsCommand;
import org.raftbroker.cli.messages.AppendCommand;
import org.raftbroker.cli.messages.BroadcastCommand;
import org.raftbroker.cli.messages.FetchCommand;
import org.raftbroker.cli.messages.LastCommand;
import org.raftbroker.cli.messages.PublishCommand;
import org.raftbroker.cli.messages.ReadCommand;
import org.raftbroker.cli.messages.ReserveCommand;
import org.raftbroker.cli.messages.SubscribeCommand;
import org.raftbroker.cli.messages.VerifyCommand;
import org.raftbroker.cli.security.CanICommand;
import org.raftbroker.cli.security.CertsCommand;
import org.raftbroker.cli.security.KeysCommand;
import org.raftbroker.cli.security.PermissionsCommand;
import org.raftbroker.cli.security.TenantsCommand;
import org.raftbroker.cli.subjects.RetentionCommand;
import org.raftbroker.cli.subjects.SubjectsCommand;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.config.EditDistance;
import picocli.AutoComplete;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.IVersionProvider;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.ParentCommand;
import picocli.CommandLine.ScopeType;
import picocli.CommandLine.UnmatchedArgumentException;

/**
 * The command-line tool. It parses the arguments, runs a command and exits with the command's exit
 * code.
 */
@Command(
    name = "brokerctl",
    description = "Publishes and reads messages, and manages a RaftBroker cluster.",
    mixinStandardHelpOptions = true,
    scope = ScopeType.INHERIT,
    versionProvider = Brokerctl.Version.class,
    sortOptions = false,
    usageHelpAutoWidth = true,
    synopsisSubcommandLabel = "COMMAND",
    exitCodeListHeading = "%nExit codes:%n",
    exitCodeList = {
      "0:success",
      "1:the server rejected the request, a check failed, or the output could not be written",
      "2:usage error",
      "3:no server available, or the request timed out (safe to retry if the command says so)",
      "4:no such message, subject, policy, group or member",
      "130:interrupted"
    })
public final class Brokerctl extends CommandContext {
  private static final List<Class<?>> COMMANDS =
      List.of(
          PublishCommand.class,
          AppendCommand.class,
          SubscribeCommand.class,
          ReadCommand.class,
          ConsumeCommand.class,
          FetchCommand.class,
          LastCommand.class,
          BroadcastCommand.class,
          ReserveCommand.class,
          SubjectsCommand.class,
          RetentionCommand.class,
          GroupsCommand.class,
          DeadLettersCommand.class,
          ClusterCommand.class,
          TopCommand.class,
          BackupCommand.class,
          StorageCommand.class,
          CertsCommand.class,
          KeysCommand.class,
          PermissionsCommand.class,
          CanICommand.class,
          TenantsCommand.class,
          VerifyCommand.class,
          BenchCommand.class,
          DevCommand.class,
          CompletionCommand.class);

  private static final char REPLACEMENT_CHARACTER = 0xFFFD;

  private static final Duration FLUSH_ON_INTERRUPT = Duration.ofMillis(500);

  /**
   * Holds a strong reference, because an unreferenced JDK logger can be garbage collected and lose
   * its level.
   */
  private static final Logger ROOT_LOGGER = Logger.getLogger("");

  Brokerctl(Terminal terminal) {
    super(terminal);
  }

  @Override
  public int runNested(Terminal nested, String... args) {
    return run(nested, args);
  }

  /** Runs a command and exits with its exit code. */
  public static void main(String[] args) {
    Locale.setDefault(Locale.ROOT); // scripts parse the output

    // Disable library logging, which would repeat this tool's error messages with stack traces.
    ROOT_LOGGER.setLevel(Level.OFF);
    System.setProperty("slf4j.internal.verbosity", "ERROR"); // SLF4J deliberately has no provider
    Terminal terminal = Terminal.ofProcess();
    CountDownLatch done = new CountDownLatch(1);
    Thread main = Thread.currentThread();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> finish(main, done, terminal)));
    int exitCode = run(terminal, args);
    done.countDown();
    System.exit(exitCode);
  }

  /** Runs one command in this process and returns its exit code. */
  static int run(Terminal terminal, String... args) {
    for (int i = 0; i < args.length; i++) {
      // Reject arguments in which the JVM replaced undecodable bytes, because the command would not
      // use the bytes that the user passed.
      if (args[i].indexOf(REPLACEMENT_CHARACTER) >= 0) {
        String text = "argument %d is not valid UTF-8; pass a binary body with --file";
        terminal.note(Failure.usage(text.formatted(i + 1)).line());
        return ExitCode.USAGE;
      }
    }
    Brokerctl brokerctl = new Brokerctl(terminal);
    int exitCode = commandLine(brokerctl, args).execute(withHelpAsOption(args));
    brokerctl.closeServers();
    terminal.flush();
    Optional<IOException> loss = terminal.out().loss();
    loss.ifPresent(e -> terminal.note("error: OUTPUT the output is incomplete: " + e.getMessage()));
    return loss.isPresent() && exitCode == ExitCode.OK ? ExitCode.REJECTED : exitCode;
  }

  /**
   * Turns {@code help subjects list} into {@code subjects list --help}, and an empty command line
   * into a help request.
   */
  private static String[] withHelpAsOption(String... args) {
    return args.length == 0 || args[0].equals("help")
        ? Stream.concat(Stream.of(args).skip(1), Stream.of("--help")).toArray(String[]::new)
        : args;
  }

  /**
   * Returns only the subcommands that these arguments may need, because loading all subcommands
   * takes 0.2 s.
   */
  private static List<Class<?>> commandsFor(String... args) {
    int first = 0;
    while (first < args.length && args[first].matches("--(server|output|timeout|tls-|token-).*")) {
      first += args[first].contains("=") ? 1 : 2;
    }
    for (Class<?> command : COMMANDS) {
      if (first < args.length && command.getAnnotation(Command.class).name().equals(args[first])) {
        return List.of(command);
      }
    }
    return COMMANDS;
  }

  static CommandLine commandLine(Brokerctl root, String... args) {
    CommandLine commandLine = new CommandLine(root);
    commandsFor(args).forEach(commandLine::addSubcommand);
    commandLine.setExpandAtFiles(false); // a body or a subject may begin with @
    commandLine.registerConverter(Duration.class, new DurationConverter());
    commandLine.registerConverter(Output.class, new Output.Names());
    commandLine.registerConverter(PublishMode.class, new BenchCommand.Modes());
    commandLine.setOut(new PrintWriter(root.terminal.out(), true, StandardCharsets.UTF_8));
    commandLine.setErr(new PrintWriter(root.terminal.err(), true, StandardCharsets.UTF_8));
    commandLine.setParameterExceptionHandler((e, given) -> usage(root.terminal, e));
    commandLine.setExecutionExceptionHandler((e, line, result) -> failed(root.terminal, e));
    return commandLine;
  }

  @Command(
      name = "completion",
      description = "Prints the completion script for bash and zsh: source <(brokerctl completion)")
  static final class CompletionCommand implements Runnable {
    @ParentCommand Brokerctl parent;

    @Override
    public void run() {
      parent.terminal.out().print(AutoComplete.bash("brokerctl", commandLine(parent)));
    }
  }

  private static int usage(Terminal terminal, ParameterException e) {
    terminal.note(
        "%s\ntry '%s --help'"
            .formatted(
                Failure.usage(plain(String.valueOf(e.getMessage())) + didYouMean(e)).line(),
                e.getCommandLine().getCommandSpec().qualifiedName()));
    return ExitCode.USAGE;
  }

  /** Removes Java type names and argument positions from a parser error message. */
  private static String plain(String message) {
    return message
        .replaceFirst("positional parameter at index \\S+ \\((\\w+)\\)", "$1")
        .replaceFirst("^Unmatched (arguments?) \\w+ index \\d+", "Unknown $1")
        .replaceFirst("is not (an int|a long)$", "is not a whole number, or too large")
        .replaceFirst("is not a double$", "is not a number");
  }

  private static String didYouMean(ParameterException e) {
    if (!(e instanceof UnmatchedArgumentException unmatched)) {
      return "";
    }
    // The parser ranks suggestions only by shared letters. Pick the suggestion with the smallest
    // edit distance instead.
    String typed = unmatched.getUnmatched().get(0).replaceFirst("=.*", "");
    return unmatched.getSuggestions().stream()
        .min(Comparator.comparingInt(known -> EditDistance.between(typed, known)))
        .map(nearest -> "; did you mean " + nearest + "?")
        .orElse("");
  }

  private static int failed(Terminal terminal, Exception e) throws Exception {
    terminal.flush();
    if (e instanceof InterruptedException || Thread.interrupted()) {
      return ExitCode.INTERRUPTED;
    }
    if (e instanceof BrokerClientException call) {
      return failed(terminal, Failure.of(call));
    }
    if (e instanceof Failure failure) {
      terminal.note(failure.line());
      return failure.exitCode();
    }
    if (e instanceof IOException io) {
      terminal.note(
          "error: "
              + (io instanceof BackupException ? "BACKUP " : "IO ")
              + BackupException.text(io));
      return ExitCode.REJECTED;
    }
    if (e instanceof BenchException) {
      terminal.note("error: BENCH " + e.getMessage());
      return ExitCode.REJECTED;
    }
    throw e;
  }

  /** Gives the command a short grace period after Ctrl-C to finish its output and exit. */
  private static void finish(Thread main, CountDownLatch done, Terminal terminal) {
    if (done.getCount() == 0) {
      return;
    }
    main.interrupt();
    try {
      done.await(FLUSH_ON_INTERRUPT.toMillis(), TimeUnit.MILLISECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    terminal.flush();
  }

  /** The version that the build wrote into the manifest. */
  static final class Version implements IVersionProvider {
    @Override
    public String[] getVersion() {
      String version = Brokerctl.class.getPackage().getImplementationVersion();
      return new String[] {"brokerctl " + (version == null ? "(not packaged)" : version)};
    }
  }
}
