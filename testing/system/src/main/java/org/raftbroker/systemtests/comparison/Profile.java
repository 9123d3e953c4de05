package org.raftbroker.systemtests.comparison;

import java.util.List;
import java.util.Locale;

/** The disk and network conditions, which are the same for every system. */
public enum Profile {
  CLOUD("**Cloud:** 2 ms added to each fsync, and 1 ms to each round trip between servers."),
  LOCAL("**Local:** the machine's own disk and loopback network.");

  private static final String FSYNC_MICROS = "2000";
  private static final String ROUND_TRIP_MICROS = "1000";

  /** An arbitrary group ID, which distinguishes the servers' connections from the clients'. */
  private static final String SERVER_GROUP = "64054";

  final String description;

  Profile(String description) {
    this.description = description;
  }

  /** Returns the command prefix of the process that starts the servers and generates the load. */
  List<String> loadPrefix() {
    return this == LOCAL
        ? List.of()
        : List.of(
            Programs.path("cloud/run").toString(), SERVER_GROUP, FSYNC_MICROS, ROUND_TRIP_MICROS);
  }

  /** Returns the command prefix of a server. */
  List<String> serverPrefix() {
    return this == LOCAL ? List.of() : List.of("setpriv", "--regid", SERVER_GROUP, "--keep-groups");
  }

  @Override
  public String toString() {
    return name().toLowerCase(Locale.ROOT);
  }
}
