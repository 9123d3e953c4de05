package org.raftbroker.server.config;

import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Pattern;

/** The environment variables that override the file, one per key. */
final class Environment {
  /**
   * Matches the variables that Kubernetes sets in every pod for a service whose name starts with
   * "broker". These variables are ignored.
   */
  private static final Pattern SERVICE_LINK =
      Pattern.compile(
          "BROKER_(.*_)?SERVICE_(HOST|PORT(_.*)?)"
              + "|BROKER_(.*_)?PORT(_[0-9]+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)?");

  /**
   * The logging variables and their allowed values. Logging reads them before the configuration is
   * loaded, but they are validated here with the other variables.
   */
  private static final Map<String, List<String>> LOG_VARIABLES =
      Map.of(
          "BROKER_LOG_FORMAT", List.of("text", "json"),
          "BROKER_LOG_LEVEL", List.of("INFO", "DEBUG", "TRACE", "WARN", "ERROR", "OFF"));

  private final TreeMap<String, String> valueByName = new TreeMap<>();
  private final Set<String> used = new HashSet<>();

  Environment(Map<String, String> environment) {
    environment.forEach((name, value) -> {
      // Ignore empty variables, because Compose files and manifests use an empty string for
      // "unset".
      if (name.startsWith(KeyPath.VARIABLE_PREFIX) && !value.isEmpty()) {
        valueByName.put(name, value);
      }
    });
  }

  Optional<String> value(KeyPath path) {
    used.add(path.variable());
    return Optional.ofNullable(valueByName.get(path.variable()));
  }

  /** Returns whether a variable exists for a key below {@code path}. */
  boolean isBelow(KeyPath path) {
    String prefix = path.variable() + "_";
    String next = valueByName.ceilingKey(prefix);
    return next != null && next.startsWith(prefix);
  }

  /** Reports variables that neither the configuration nor logging uses. */
  void reportUnknown(List<KnownKey> known, Problems problems) {
    valueByName.forEach((name, value) -> {
      List<String> logValues = LOG_VARIABLES.get(name);
      if (logValues != null) {
        checkLogVariable(name, value, logValues, problems);
      } else if (!used.contains(name) && !SERVICE_LINK.matcher(name).matches()) {
        problems.add(unknown(name, known));
      }
    });
  }

  private static void checkLogVariable(
      String name, String value, List<String> allowed, Problems problems) {
    // Ignore case only for the log level, because logback.xml compares the format case-sensitively.
    boolean isAllowed =
        allowed.contains(name.endsWith("LEVEL") ? value.toUpperCase(Locale.ROOT) : value);
    if (!isAllowed) {
      problems.add(
          "%s is %s; must be one of %s (default %s)"
              .formatted(
                  name, ValueFormat.quoted(value), String.join(", ", allowed), allowed.get(0)));
    }
  }

  private static String unknown(String name, List<KnownKey> known) {
    for (KnownKey key : known) {
      if (key.path().variable().equals(name)) {
        String example =
            known.stream()
                .filter(candidate -> candidate.kind() == YamlNode.Kind.VALUE)
                .map(candidate -> candidate.path().variable())
                .filter(variable -> variable.startsWith(name + "_"))
                .findFirst()
                .orElse(name + (key.kind() == YamlNode.Kind.LIST ? "_0_ID" : "_..."));
        return "%s cannot be set to a scalar value: %s is %s; set its keys individually, as in %s"
            .formatted(name, key.path(), key.kind(), example);
      }
    }
    List<String> candidates =
        known.stream()
            .filter(key -> key.kind() == YamlNode.Kind.VALUE)
            .map(key -> key.path().variable())
            .toList();
    return "unknown variable "
        + name
        + "; "
        + Suggestions.to(name, candidates)
            .or(() -> Suggestions.to(name, LOG_VARIABLES.keySet()))
            .map(nearest -> "did you mean " + nearest + "?")
            .orElse(
                "every BROKER_ variable must be the path of a key, as BROKER_NODE_DATADIR is"
                    + " for node.dataDir");
  }
}
