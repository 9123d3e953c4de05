package org.raftbroker.systemtests.docs;

import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.raftbroker.systemtests.support.Shell;

/** A documented command and its expected standard output, in which "…" matches any text. */
record Example(String command, String output) {
  private static final Pattern COMMAND = Pattern.compile("(?m)^\\$ (.*)\n((?:(?!\\$ ).*\n)*)");

  /** Returns the examples in the page's {@code console} blocks. Fails if it has none. */
  static List<Example> allIn(String page) {
    List<Example> examples =
        COMMAND
            .matcher(code("console", page))
            .results()
            .map(found -> new Example(found.group(1), found.group(2).strip()))
            .toList();
    assertThat(examples).as("examples in:%n%s", page).isNotEmpty();
    return examples;
  }

  /** Returns the concatenated contents of a page's code blocks in the given language. */
  static String code(String language, String page) {
    return Pattern.compile("(?s)```" + language + "\n(.*?)```")
        .matcher(page)
        .results()
        .map(block -> block.group(1))
        .collect(joining());
  }

  /** Runs the command, which must succeed. Ignores standard error, whose notes depend on timing. */
  void check(Path directory) throws IOException, InterruptedException {
    Path script =
        Files.writeString(
            directory.resolve("example"), "cd \"$1\"\nexec </dev/null >printed\n" + command);

    Shell.run("bash -e -o pipefail '%s' '%s'".formatted(script, directory));

    String printed = Files.readString(directory.resolve("printed")).strip();
    assertThat(printed).as("output of %s", command).matches(pattern());
  }

  private Pattern pattern() {
    return Pattern.compile(
        Stream.of(output.split("…", -1)).map(Pattern::quote).collect(joining(".*")),
        Pattern.DOTALL);
  }
}
