package org.raftbroker.storage;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import org.raftbroker.config.ConfigSection;
import org.raftbroker.config.Secret;

/**
 * A database password: either the setting {@code password}, or the contents of {@code
 * passwordFile}.
 */
public record Password(Secret text, @Nullable Path file) {
  public static final Password NONE = of("");

  public static Password of(String text) {
    return new Password(new Secret(text), null);
  }

  public static Password read(ConfigSection yaml) {
    String text = yaml.text("password", "");
    Path file = yaml.path("passwordFile");
    if (file != null && !text.isEmpty()) {
      yaml.problem("passwordFile", "cannot be combined with password; remove one of them");
    }
    return new Password(new Secret(text), file);
  }

  /**
   * Returns the current password. Reads the file each time, so that a rotation needs no restart,
   * and ignores its final line break.
   *
   * @throws ArchiveException if the file cannot be read
   */
  public String current() {
    try {
      return file == null ? text.reveal() : Files.readString(file).replaceFirst("\\R\\z", "");
    } catch (IOException e) {
      throw new ArchiveException("cannot read passwordFile " + file + ": " + e, e);
    }
  }

  @Override
  public String toString() {
    return Secret.HIDDEN;
  }
}
