package org.raftbroker.server.config;

import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import org.raftbroker.config.ConfigSection;

/**
 * A parsed YAML file with its environment variable overrides. Settings are listed in the order in
 * which they were read.
 */
record ConfigFile<T>(T config, List<Setting> settings) {
  /** Maximum configuration file size. It limits memory use if the path points to the wrong file. */
  private static final int MAX_BYTES = 1 << 20;

  /** Reads a whole file. Throws a {@link ConfigException} with all problems, if there are any. */
  static <T> ConfigFile<T> read(
      Path file, Map<String, String> environment, Function<ConfigSection, T> reader) {
    Problems problems = new Problems();
    Optional<Map<KeyPath, YamlNode>> nodes =
        text(file, problems).flatMap(text -> YamlFile.parse(text, problems));
    if (nodes.isEmpty()) {
      // Report only the file error. Continuing would also report every key as missing and every
      // variable as unknown.
      throw new ConfigException(file, problems.lines());
    }
    ConfigReading reading = new ConfigReading(nodes.get(), new Environment(environment), problems);
    T config = reader.apply(new YamlSection(reading, KeyPath.ROOT));
    reading.reportUnknown();
    if (!problems.lines().isEmpty()) {
      throw new ConfigException(file, problems.lines());
    }
    return new ConfigFile<>(config, reading.settings());
  }

  private static Optional<String> text(Path file, Problems problems) {
    if (!Files.exists(file)) {
      problems.add(
          "the file does not exist (resolved to " + file.toAbsolutePath().normalize() + ")");
    } else if (Files.isDirectory(file)) {
      problems.add("this is a directory; specify a configuration file");
    } else {
      try (InputStream in = Files.newInputStream(file)) {
        byte[] bytes = in.readNBytes(MAX_BYTES + 1);
        if (bytes.length <= MAX_BYTES) {
          return Optional.of(decode(bytes));
        }
        problems.add("the file is larger than 1MiB, the limit for a configuration file");
      } catch (CharacterCodingException e) {
        problems.add("the file is not UTF-8 text");
      } catch (AccessDeniedException e) {
        problems.add(
            "the file cannot be read by the user "
                + System.getProperty("user.name")
                + "; change its owner or mode");
      } catch (IOException e) {
        problems.add("the file cannot be read: " + e.getMessage());
      }
    }
    return Optional.empty();
  }

  /**
   * Decodes the file and fails on malformed input, because replacement characters would silently
   * alter names and secrets.
   */
  private static String decode(byte[] bytes) throws CharacterCodingException {
    String text = StandardCharsets.UTF_8.newDecoder().decode(ByteBuffer.wrap(bytes)).toString();
    return text.startsWith("\uFEFF") ? text.substring(1) : text;
  }
}
