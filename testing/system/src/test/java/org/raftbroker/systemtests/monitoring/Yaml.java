package org.raftbroker.systemtests.monitoring;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.snakeyaml.engine.v2.api.Load;
import org.snakeyaml.engine.v2.api.LoadSettings;

/**
 * A value in a YAML or JSON document; JSON is also YAML.
 *
 * @param value the parsed value, or null if the value does not exist
 */
public record Yaml(@Nullable Object value) {
  public static Yaml parse(String text) {
    return new Yaml(new Load(LoadSettings.builder().build()).loadFromString(text));
  }

  public static Yaml read(Path file) {
    try {
      return parse(Files.readString(file));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  public boolean isPresent() {
    return value != null;
  }

  /**
   * Returns the value of a key; its {@code value} is null if this is not a mapping, or has no such
   * key.
   */
  public Yaml at(String key) {
    return new Yaml(value instanceof Map<?, ?> map ? map.get(key) : null);
  }

  /** Returns the elements; empty if this is not a sequence. */
  public List<Yaml> items() {
    return value instanceof List<?> list ? list.stream().map(Yaml::new).toList() : List.of();
  }

  /** Returns the keys; empty if this is not a mapping. */
  public List<String> keys() {
    return value instanceof Map<?, ?> map
        ? map.keySet().stream().map(String::valueOf).toList()
        : List.of();
  }

  /** Returns the value as text; empty if it does not exist. */
  public String text() {
    return value == null ? "" : value.toString();
  }

  public int number() {
    if (value instanceof Number number) {
      return number.intValue();
    }
    throw new IllegalStateException(value + " is no number");
  }
}
