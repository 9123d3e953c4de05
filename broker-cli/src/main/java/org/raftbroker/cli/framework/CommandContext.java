package org.raftbroker.cli.framework;

import com.google.protobuf.Message;
import java.time.Duration;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.MessageResponse;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.ScopeType;

/** The global options, server connections and output that every command uses. */
public abstract class CommandContext {
  private static final int ROWS_AT_A_TIME = 1000;

  @Option(
      names = "--server",
      scope = ScopeType.INHERIT,
      split = ",",
      paramLabel = "HOST:PORT",
      defaultValue = "${env:BROKERCTL_SERVER:-127.0.0.1:9091}",
      description =
          "Node to connect to, or a comma-separated list of nodes for failover."
              + " Default: $$BROKERCTL_SERVER or 127.0.0.1:9091.")
  public List<String> addresses;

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
  public Duration timeout;

  @Mixin public CredentialOptions credentials;

  public final Terminal terminal;

  private @Nullable Servers servers;

  protected CommandContext(Terminal terminal) {
    this.terminal = terminal;
  }

  /** Runs another command in this process, with its own options, and returns its exit code. */
  public abstract int runNested(Terminal nested, String... args);

  protected void closeServers() {
    if (servers != null) {
      servers.close();
    }
  }

  /** Returns the servers to use. They are closed after the command. */
  public Servers servers() {
    if (servers == null) {
      servers = new Servers(addresses, timeout, credentials.reloading());
    }
    return servers;
  }

  public boolean json() {
    return output == Output.JSON;
  }

  public void print(String text, Map<String, Object> json) {
    terminal.line(json() ? Json.line(json) : text);
  }

  public void print(String text, Message json) {
    terminal.line(json() ? Json.line(json) : text);
  }

  /**
   * Prints the items as a table or as JSON. Output is incremental, so the list need not fit in
   * memory.
   */
  public <T extends Message> void print(
      Stream<T> items, String titles, Function<T, List<?>> cells) {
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
  public void print(MessageResponse message, boolean raw, boolean withSubject, boolean withId) {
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
}
