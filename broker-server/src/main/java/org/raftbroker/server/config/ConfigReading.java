package org.raftbroker.server.config;

import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import org.raftbroker.config.Secret;

/**
 * Tracks the requested keys and the validation errors while a file and its environment overrides
 * are read. Shared by all sections of the file. Confined to the reading thread.
 */
final class ConfigReading {
  private static final Pattern MAY_CONTAIN_PASSWORD = Pattern.compile("(?i):.*@|password=");

  private final Map<KeyPath, YamlNode> file;
  private final Environment environment;
  private final Problems problems;
  private final Map<KeyPath, KnownKey> known = new LinkedHashMap<>();
  private final Map<KeyPath, Found> foundByPath = new HashMap<>();
  private final Map<KeyPath, Setting> settings = new LinkedHashMap<>();

  ConfigReading(Map<KeyPath, YamlNode> file, Environment environment, Problems problems) {
    this.file = file;
    this.environment = environment;
    this.problems = problems;
  }

  /** A value, its source line or variable, and its location as shown in error messages. */
  record Found(String source, String where, String text) {}

  /**
   * Returns whether the file has an entry at this path, or an environment variable sets a key under
   * this path.
   */
  boolean has(KeyPath path) {
    return file.containsKey(path) || environment.isBelow(path);
  }

  /**
   * Registers a section or list as known, and reports a problem if the file has a different type at
   * that path.
   */
  void know(KnownKey key) {
    known.put(key.path(), key);
    checkKind(key);
  }

  /** Records a key's effective value. Settings are listed in the order of these calls. */
  void settle(KnownKey key, String value) {
    Found found = foundByPath.get(key.path());
    String shown = value.isEmpty() && found == null ? "(not set)" : value;
    settings.put(
        key.path(),
        new Setting(
            key.path().text(),
            key.path().isSecret() ? Secret.HIDDEN : shown,
            found == null ? "default" : found.source()));
  }

  List<Setting> settings() {
    return List.copyOf(settings.values());
  }

  /**
   * Returns the scalar value of a key. Reports a problem if the key holds a section or a list
   * instead.
   */
  Optional<Found> find(KnownKey key) {
    KeyPath path = key.path();
    known.put(path, key);
    YamlNode node = file.get(path);
    Optional<Found> found =
        environment
            .value(path)
            .map(text -> new Found(path.variable(), path.variable(), text))
            .or(() ->
                node != null && node.kind() == YamlNode.Kind.VALUE
                    ? Optional.of(new Found(line(node), where(path, node), node.text()))
                    : Optional.empty());
    found.ifPresentOrElse(value -> foundByPath.put(path, value), () -> checkKind(key));
    return found;
  }

  private void checkKind(KnownKey key) {
    KeyPath path = key.path();
    YamlNode node = file.get(path);
    if (node != null && node.kind() != key.kind() && node.kind() != YamlNode.Kind.NOTHING) {
      String is =
          node.kind() == YamlNode.Kind.VALUE ? shown(path, node.text()) : node.kind().toString();
      problems.add(path, where(path, node) + " is " + is + "; " + key.wanted());
    }
  }

  void problem(KeyPath path, String what) {
    Found found = foundByPath.get(path);
    if (found != null) {
      problems.add(path, found.where() + " is " + shown(path, found.text()) + "; " + what);
    } else if (!problems.isAbove(path)) {
      problems.add(path, path + ": " + what);
    }
  }

  /** Reports file keys and environment variables that no configuration record has read. */
  void reportUnknown() {
    file.forEach((path, node) -> {
      KeyPath section = path.parent();
      if (section != null && isRead(section) && !known.containsKey(path)) {
        problems.add(unknown(section, path.name(), node));
      }
    });
    environment.reportUnknown(List.copyOf(known.values()), problems);
  }

  /** Returns whether a configuration record has read the contents of this section. */
  private boolean isRead(KeyPath section) {
    KnownKey key = known.get(section);
    YamlNode node = file.get(section);
    return section.equals(KeyPath.ROOT)
        || (key != null && node != null && key.kind() == node.kind());
  }

  private String unknown(KeyPath section, String key, YamlNode node) {
    List<String> siblings =
        known.keySet().stream()
            .filter(path -> section.equals(path.parent()))
            .map(KeyPath::name)
            .toList();
    String remedy =
        Suggestions.to(key, siblings)
            .map(nearest -> "did you mean " + section.key(nearest) + "?")
            .or(() ->
                known.keySet().stream()
                    .filter(path -> Suggestions.isSame(key, path.name()))
                    .findFirst()
                    .map(path -> "did you mean " + path + "?"))
            .orElse(
                "known "
                    + (section.text().isEmpty() ? "sections" : "in " + section)
                    + ": "
                    + String.join(", ", siblings));
    return line(node) + ": unknown key " + section.key(key) + "; " + remedy;
  }

  private static String where(KeyPath path, YamlNode node) {
    return line(node) + ": " + path;
  }

  private static String line(YamlNode node) {
    return "line " + node.line();
  }

  private static String shown(KeyPath path, String value) {
    return path.isSecret() || MAY_CONTAIN_PASSWORD.matcher(value).find()
        ? "not shown"
        : ValueFormat.quoted(value);
  }
}
