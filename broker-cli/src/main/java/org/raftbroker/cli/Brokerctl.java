package org.raftbroker.cli;

import com.google.protobuf.Message;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Comparator;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.logging.Level;
import java.util.logging.Logger;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.backup.BackupException;
import org.raftbroker.bench.BenchException;
import org.raftbroker.bench.PublishMode;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.config.EditDistance;
import org.raftbroker.proto.MessageResponse;
import picocli.AutoComplete;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.IVersionProvider;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.ParentCommand;
import picocli.CommandLine.ScopeType;
import picocli.CommandLine.UnmatchedArgumentException;

/** The command-line tool. It parses the arguments, runs a command and exits with its exit code. */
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
public final class Brokerctl {
  private static final List<Class<?>> COMMANDS =
      List.of(
          PublishCommand.class,
          SubscribeCommand.class,
          ConsumeCommand.class,
          FetchCommand.class,
          BroadcastCommand.class,
          ReserveCommand.class,
          SubjectsCommand.class,
          RetentionCommand.class,
          GroupsCommand.class,
          DeadLettersCommand.class,
          ClusterCommand.class,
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

  private static final int ROWS_AT_A_TIME = 1000;

  private static final Duration FLUSH_ON_INTERRUPT = Duration.ofMillis(500);

  /**
   * Holds a strong reference, because an unreferenced JDK logger can be garbage collected and lose
   * its level.
   */
  private static final Logger ROOT_LOGGER = Logger.getLogger("");

  @Option(
      names = "--server",
      scope = ScopeType.INHERIT,
      split = ",",
      paramLabel = "HOST:PORT",
      defaultValue = "${env:BROKERCTL_SERVER:-127.0.0.1:9091}",
      description =
          "Node to connect to, or a comma-separated list of nodes for failover."
              + " Default: $$BROKERCTL_SERVER or 127.0.0.1:9091.")
  List<String> addresses;

  @Option(
      names = "--output",
      scope = ScopeType.INHERIT,
      paramLabel = "text|json",
      completionCandidates = Output.Names.class,
      defaultValue = "text",
      description =
          "Output format. json prints one value per line, with 64-bit numbers as"
              + " strings and bodies in Base64. Default: text.")
  Output output;

  @Option(
      names = "--timeout",
      scope = ScopeType.INHERIT,
      paramLabel = "DURATION",
      defaultValue = "10s",
      description = "Request timeout, including retries. Default: 10s.")
  Duration timeout;

  @Mixin CredentialOptions credentials;

  final Terminal terminal;

  private @Nullable Servers servers;

  Brokerctl(Terminal terminal) {
    this.terminal = terminal;
  }

  /** Runs a command and exits with its exit code. */
  public static void main(String[] args) {
    // The libraries would log, with stack traces, the same failures that this tool reports.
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
      // The JVM has already replaced undecodable bytes, so the command would use different bytes
      // than the user passed.
      if (args[i].indexOf(REPLACEMENT_CHARACTER) >= 0) {
        String text = "argument %d is not valid UTF-8; pass a binary body with --file";
        terminal.note(Failure.usage(text.formatted(i + 1)).line());
        return ExitCode.USAGE;
      }
    }
    Brokerctl brokerctl = new Brokerctl(terminal);
    int exitCode = commandLine(brokerctl, args).execute(withHelpAsOption(args));
    if (brokerctl.servers != null) {
      brokerctl.servers.close();
    }
    terminal.flush();
    Optional<IOException> loss = terminal.out().loss();
    loss.ifPresent(e -> terminal.note("error: OUTPUT the output is incomplete: " + e.getMessage()));
    return loss.isPresent() && exitCode == ExitCode.OK ? ExitCode.REFUSED : exitCode;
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

  /** Returns the commands that the arguments may need. Loading all commands takes 0.2 s. */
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

  /** Returns the servers to use. They are closed after the command. */
  Servers servers() {
    if (servers == null) {
      servers = new Servers(addresses, timeout, credentials.load());
    }
    return servers;
  }

  boolean json() {
    return output == Output.JSON;
  }

  void print(String text, Map<String, Object> json) {
    terminal.line(json() ? Json.line(json) : text);
  }

  void print(String text, Message json) {
    terminal.line(json() ? Json.line(json) : text);
  }

  /**
   * Prints the items as a table or as JSON. Output is incremental, so the list need not fit in
   * memory.
   */
  <T extends Message> void print(Stream<T> items, String titles, Function<T, List<?>> cells) {
    TextTable table = new TextTable(titles);
    Iterator<T> left = items.iterator();
    do {
      for (int i = 0; i < ROWS_AT_A_TIME && left.hasNext(); i++) {
        if (json()) {
          terminal.line(Json.line(left.next()));
        } else {
          table.row(cells.apply(left.next()).toArray());
        }
      }
      if (!json()) {
        table.take().forEach(terminal::line);
      }
    } while (terminal.flush() && left.hasNext());
  }

  /**
   * Prints a message. In text format, {@code raw} omits the newline. The subject and ID precede the
   * body, separated by tabs.
   */
  void print(MessageResponse message, boolean raw, boolean withSubject, boolean withId) {
    if (json()) {
      terminal.line(Json.line(message));
      return;
    }
    if (withSubject) {
      terminal.out().print(message.getSubject() + "\t");
    }
    if (withId) {
      terminal.out().print(message.getId() + "\t");
    }
    terminal.body(message.getBody(), raw);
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
    // The suggestions are ranked by common letters, so choose the suggestion with the smallest edit
    // distance.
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
      return ExitCode.REFUSED;
    }
    if (e instanceof BenchException) {
      terminal.note("error: BENCH " + e.getMessage());
      return ExitCode.REFUSED;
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
