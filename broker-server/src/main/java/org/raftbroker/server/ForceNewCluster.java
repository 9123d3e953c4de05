package org.raftbroker.server;

import java.io.IOException;
import java.io.PrintStream;
import java.util.List;
import org.raftbroker.raft.ratis.Survivor;
import org.raftbroker.server.config.NodeConfig;

/** The option {@code --force-new-cluster}: says what may be lost, and records the request. */
final class ForceNewCluster {
  private static final String CONSEQUENCES =
      """

      This node would begin a new cluster, alone:
      - What the other nodes acknowledged after these times is lost: messages, settlements, and
        changes of groups, keys and permissions.
      - Ids jump, so that none is given twice. Groups are paused.
      - The other disks are refused for ever. If their nodes still have a majority, they continue
        as a second cluster; stop them first.
      - Until other nodes have joined with empty directories, everything has one copy.
      """;

  private ForceNewCluster() {}

  static Survivor survivor(NodeConfig config) {
    return new Survivor(
        config.node().dataDir(), config.cluster().name(), config.cluster().shards());
  }

  /**
   * Prints the consequences, and requests the new cluster if they are accepted.
   *
   * @throws IOException if this node cannot begin one; the message says what to do
   */
  static void run(NodeConfig config, boolean accepted, PrintStream out) throws IOException {
    if (config.archive().enabled()) {
      throw new IOException(
          "the archive may have later ids than this node; start all nodes with empty directories"
              + " and --recover-from-archive instead");
    }
    List<String> ends = survivor(config).describe();
    ends.forEach(out::println);
    out.println(CONSEQUENCES);
    if (accepted) {
      survivor(config).request();
      out.printf(
          "Start or restart this node within %s minutes.%n", Survivor.REQUEST_LIFE.toMinutes());
    } else {
      out.println("Nothing was changed. To accept this, add --yes.");
    }
  }
}
