package org.raftbroker.cli.framework;

import java.io.IOException;
import picocli.CommandLine.Option;

/**
 * Confirms a destructive change. An interactive user types the resource name; a script passes
 * --yes.
 */
public final class Confirmation {
  @Option(
      names = "--yes",
      description =
          "Skip the confirmation prompt. Required in non-interactive use, such as scripts.")
  boolean yes;

  /**
   * Returns whether {@link #ask} must be called first. Fails if there is no terminal to prompt on.
   */
  public boolean needed(Terminal terminal) {
    if (!yes && !terminal.interactive()) {
      throw Failure.usage(
          "this operation requires confirmation, but no terminal is attached; add --yes to confirm");
    }
    return !yes;
  }

  /**
   * Shows a warning and asks the user to type the resource name. Fails the command if the input
   * does not match.
   */
  public void ask(Terminal terminal, String kind, String name, String warning) throws IOException {
    terminal.note(warning);
    if (!name.equals(terminal.ask("type the " + kind + "'s name to confirm: "))) {
      throw Failure.usage("the input does not match \"" + name + "\"; nothing was changed");
    }
  }
}
