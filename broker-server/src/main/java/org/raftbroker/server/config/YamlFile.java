package org.raftbroker.server.config;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import org.snakeyaml.engine.v2.exceptions.Mark;
import org.snakeyaml.engine.v2.exceptions.MarkedYamlEngineException;
import org.snakeyaml.engine.v2.exceptions.ReaderException;
import tools.jackson.core.JacksonException;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonToken;
import tools.jackson.core.ObjectReadContext;
import tools.jackson.dataformat.yaml.YAMLFactory;
import tools.jackson.dataformat.yaml.YAMLParser;

/**
 * Parses YAML text into one node for each path. It uses the token stream, because a parsed tree
 * loses line numbers, duplicate keys and aliases, which error messages need.
 */
record YamlFile(YAMLParser parser, Problems problems, Map<KeyPath, YamlNode> nodes) {
  private static final YAMLFactory YAML = new YAMLFactory();

  /**
   * Parses one document. Returns its nodes in pre-order, or empty if the document is not a mapping.
   */
  static Optional<Map<KeyPath, YamlNode>> parse(String text, Problems problems) {
    try (JsonParser parser = YAML.createParser(ObjectReadContext.empty(), text)) {
      return new YamlFile((YAMLParser) parser, problems, new LinkedHashMap<>()).document();
    } catch (JacksonException e) {
      problems.add(describe(e, text));
      return Optional.empty();
    }
  }

  private Optional<Map<KeyPath, YamlNode>> document() {
    if (parser.nextToken() == null) {
      problems.add("the file is empty; it needs at least the sections cluster and node");
      return Optional.empty();
    }
    YamlNode root = read(KeyPath.ROOT, line());
    if (parser.nextToken() != null) {
      problems.add(
          "line " + line() + ": found a second YAML document; the file must have only one");
    }
    if (root.kind() == YamlNode.Kind.SECTION) {
      return Optional.of(nodes);
    }
    problems.add(
        "line "
            + root.line()
            + ": the file is "
            + root.kind()
            + "; it must be a map of sections, such as \"cluster:\" with indented keys below");
    return Optional.empty();
  }

  /** Adds the node for the current token and all its descendants, and returns that node. */
  private YamlNode read(KeyPath path, int line) {
    YamlNode node = node(path, line);
    YamlNode first = nodes.putIfAbsent(path, node);
    if (first != null) {
      problems.add(
          path,
          "line %s: %s appears twice, first on line %s; remove one"
              .formatted(line, path, first.line()));
      parser.skipChildren();
    } else if (node.kind() == YamlNode.Kind.SECTION) {
      while (parser.nextToken() != JsonToken.END_OBJECT) {
        KeyPath key = path.key(parser.currentName());
        int keyLine = line();
        parser.nextToken();
        read(key, keyLine);
      }
    } else if (node.kind() == YamlNode.Kind.LIST) {
      for (int i = 0; parser.nextToken() != JsonToken.END_ARRAY; i++) {
        read(path.item(i), line());
      }
    }
    return node;
  }

  private YamlNode node(KeyPath path, int line) {
    JsonToken token = parser.currentToken();
    if (token == JsonToken.START_OBJECT) {
      return new YamlNode(YamlNode.Kind.SECTION, "", line);
    }
    if (token == JsonToken.START_ARRAY) {
      return new YamlNode(YamlNode.Kind.LIST, "", line);
    }
    if (parser.isCurrentAlias()) {
      problems.add(
          path,
          String.format(
              "line %s: %s begins with *, which denotes an alias in YAML; quote it, or"
                  + " write the value out",
              line, path));
      return new YamlNode(YamlNode.Kind.NOTHING, "", line);
    }
    return token == JsonToken.VALUE_NULL
        ? new YamlNode(YamlNode.Kind.NOTHING, "", line)
        : new YamlNode(YamlNode.Kind.VALUE, parser.getString(), line);
  }

  private int line() {
    return parser.currentTokenLocation().getLineNr();
  }

  /**
   * Describes a parse error. Omits the parser's source excerpt, because it may contain a secret.
   */
  private static String describe(JacksonException failure, String text) {
    if (failure.getCause() instanceof MarkedYamlEngineException cause) {
      Optional<Mark> mark = cause.getProblemMark().or(cause::getContextMark);
      String where =
          mark.map(at -> "line " + (at.getLine() + 1) + ", column " + (at.getColumn() + 1) + ": ")
              .orElse("");
      String context = cause.getContext() == null ? "" : " (" + cause.getContext() + ")";
      return where + "invalid YAML: " + cause.getProblem() + context;
    }
    if (failure.getCause() instanceof ReaderException cause) {
      int at = text.offsetByCodePoints(0, cause.getPosition());
      return "line "
          + (1 + text.substring(0, at).chars().filter(c -> c == '\n').count())
          + String.format(": invalid YAML: character U+%04X is not allowed", cause.getCodePoint());
    }
    return "line "
        + failure.getLocation().getLineNr()
        + ": invalid YAML: "
        + failure.getOriginalMessage().lines().findFirst().orElse("unreadable");
  }
}
