package org.raftbroker.server.config;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.regex.Pattern;
import org.raftbroker.config.ConfigSection;
import org.raftbroker.config.Units;

/** A section of a YAML file, including the environment variables that override it. */
record YamlSection(ConfigReading reading, KeyPath path) implements ConfigSection {
  /** Matches unescaped passwords too, but not a port that is followed by a parameter with "@". */
  private static final Pattern URL_WITH_PASSWORD =
      Pattern.compile("://[^/?#:\\[]*:(?!\\d+[/?,]).*@");

  @Override
  public ConfigSection section(String key) {
    return section(path.key(key), "a section: indented keys below it");
  }

  @Override
  public List<ConfigSection> sections(String key) {
    KeyPath list = path.key(key);
    reading.know(
        new KnownKey(
            list, YamlNode.Kind.LIST, "a list of sections, each beginning with \"- \"", ""));
    List<ConfigSection> sections = new ArrayList<>();
    // Continue past the file's last item, because environment variables can append list items.
    for (KeyPath item = list.item(0); reading.has(item); item = list.item(sections.size())) {
      sections.add(section(item, "a section: keys with values"));
    }
    return sections;
  }

  private YamlSection section(KeyPath at, String allowed) {
    reading.know(new KnownKey(at, YamlNode.Kind.SECTION, allowed, ""));
    return new YamlSection(reading, at);
  }

  @Override
  public String text(String key, String ifAbsent) {
    String text = value(key, ifAbsent, "text", Function.identity(), Optional::of);
    if (!path.key(key).isSecret() && URL_WITH_PASSWORD.matcher(text).find()) {
      problem(key, "must not contain USER:PASSWORD@, because URLs appear in logs and errors");
      return ifAbsent;
    }
    return text;
  }

  @Override
  public boolean flag(String key, boolean ifAbsent) {
    return value(
        key,
        ifAbsent,
        "true or false",
        value -> Boolean.toString(value),
        text ->
            switch (text) {
              case "true" -> Optional.of(true);
              case "false" -> Optional.of(false);
              default -> Optional.empty();
            });
  }

  @Override
  public int count(String key, int ifAbsent, int min, int max) {
    return value(
        key,
        ifAbsent,
        "a whole number from " + min + " to " + max,
        value -> Integer.toString(value),
        text -> wholeNumber(text).filter(value -> value >= min && value <= max));
  }

  @Override
  public long bytes(String key, long ifAbsent, long min, long max) {
    return value(
        key,
        ifAbsent,
        "a size from %s to %s, such as 65536, 64KiB or 4MiB"
            .formatted(Units.format(min), Units.format(max)),
        value -> Units.format(value),
        text -> Units.bytes(text).filter(value -> value >= min && value <= max));
  }

  @Override
  public Duration duration(String key, Duration ifAbsent, Duration min, Duration max) {
    return value(
        key,
        ifAbsent,
        "a duration from %s to %s, such as 250ms, 10s or 5m"
            .formatted(Units.format(min), Units.format(max)),
        Units::format,
        text ->
            Units.duration(text)
                .filter(value -> value.compareTo(min) >= 0 && value.compareTo(max) <= 0));
  }

  @Override
  public void problem(String key, String what) {
    reading.problem(path.key(key), what);
  }

  private <T> T value(
      String key,
      T ifAbsent,
      String allowed,
      Function<T, String> format,
      Function<String, Optional<T>> parse) {
    KnownKey known =
        new KnownKey(path.key(key), YamlNode.Kind.VALUE, allowed, format.apply(ifAbsent));
    Optional<ConfigReading.Found> found = reading.find(known);
    Optional<T> value = found.flatMap(at -> parse.apply(at.text()));
    if (found.isPresent() && value.isEmpty()) {
      reading.problem(known.path(), known.wanted());
    }
    T inEffect = value.orElse(ifAbsent);
    reading.settle(known, format.apply(inEffect));
    return inEffect;
  }

  private static Optional<Integer> wholeNumber(String text) {
    try {
      return Optional.of(Integer.parseInt(text));
    } catch (NumberFormatException e) {
      return Optional.empty(); // the caller reports the error and the allowed values
    }
  }
}
