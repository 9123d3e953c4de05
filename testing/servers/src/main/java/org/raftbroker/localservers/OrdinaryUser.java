package org.raftbroker.localservers;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * Runs programs that refuse to run as root. If the user is not root, it runs them unchanged. For
 * root there are two methods:
 *
 * <ol>
 *   <li>{@code unshare -U}: a user namespace, in which root has no privileges. Root still owns the
 *       files, so the directory may be anywhere, even below /root. Containers often forbid this.
 *   <li>{@code runuser -u nobody}: another user, who must own the directory and have access to it.
 * </ol>
 */
enum OrdinaryUser {
  SELF,
  NAMESPACE,
  NOBODY;

  private static final Duration LIMIT = Duration.ofSeconds(30);

  /**
   * Returns the first method that works on this machine.
   *
   * @throws IOException if no method works
   */
  static OrdinaryUser find() throws IOException {
    if (!"root".equals(System.getProperty("user.name"))) {
      return SELF;
    }
    for (OrdinaryUser mode : List.of(NAMESPACE, NOBODY)) {
      if (mode.works()) {
        return mode;
      }
    }
    throw new IOException(
        "PostgreSQL refuses to run as root, and neither \"unshare -U\" nor \"runuser -u nobody\""
            + " works here; start as an ordinary user, or install util-linux");
  }

  private boolean works() {
    try {
      return ShellCommand.run(command(List.of("true")), "", LIMIT).status() == 0;
    } catch (IOException e) {
      return false; // the program is missing; the next method may work
    }
  }

  List<String> command(List<String> command) {
    List<String> prefix =
        switch (this) {
          case SELF -> List.of();
          case NAMESPACE -> List.of("unshare", "-U", "--");
          case NOBODY -> List.of("runuser", "-u", "nobody", "--");
        };
    List<String> all = new ArrayList<>(prefix);
    all.addAll(command);
    return all;
  }

  /**
   * Makes this user the owner of a file, or of a directory with its content.
   *
   * @throws IOException if the user has no access to it
   */
  void own(Path path) throws IOException {
    if (this == SELF) {
      return;
    }
    String owner = this == NOBODY ? "nobody" : "root";
    ShellCommand.require(List.of("chown", "-R", owner, path.toString()), "", LIMIT);
    List<String> probe = command(List.of("test", "-w", path.toString()));
    if (ShellCommand.run(probe, "", LIMIT).status() != 0) {
      throw new IOException(
          "user "
              + owner
              + " cannot write to "
              + path
              + "; choose a directory whose parents all users may enter, or start as an ordinary"
              + " user");
    }
  }
}
