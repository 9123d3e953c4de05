package org.raftbroker.server.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * {@code docs/reference/configuration.md} must list every key that a node reads, in the order of
 * {@code --show-config}.
 */
class SettingsTableTest {
  private static final Pattern ROW =
      Pattern.compile("\\| `([a-zA-Z]+\\.[a-zA-Z.\\[\\]]+)` \\| (.*?) \\|.*");
  private static final Pattern VALUE = Pattern.compile("`(.+)`");

  @TempDir Path directory;

  @Test
  void documentsEveryKeyAndItsDefault() throws IOException {
    Path file = MinimalConfig.with(directory, "");
    List<Setting> settings = NodeConfig.settings(file, Map.of());

    List<String> rows = new ArrayList<>();
    List<String> documented = new ArrayList<>();
    for (String line : Files.readAllLines(Path.of("../docs/reference/configuration.md"))) {
      Matcher row = ROW.matcher(line);
      if (row.matches()) {
        rows.add(row.group(1));
        Matcher value = VALUE.matcher(row.group(2));
        // Compare only literal defaults; the table describes computed defaults in words.
        if (value.matches()) {
          documented.add(row.group(1) + " = " + value.group(1));
        }
      }
    }

    assertThat(rows)
        .containsExactlyElementsOf(
            settings.stream().map(setting -> setting.key().replace("[0]", "[]")).toList());
    assertThat(settings.stream().map(setting -> setting.key() + " = " + setting.value()))
        .hasSizeGreaterThan(50)
        .containsAll(documented);
  }
}
