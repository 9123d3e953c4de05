package org.raftbroker.systemtests.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.ResourceLock;
import org.raftbroker.systemtests.support.FixedPorts;
import org.raftbroker.systemtests.support.Program;
import org.raftbroker.systemtests.support.Shell;

/** Unpacks the release tarball and follows its README. */
@Tag("system")
@Tag("slow")
@ResourceLock(FixedPorts.LOCK)
class DistributionTest {
  private static final Pattern COMMANDS = Pattern.compile("```sh\n(.*?)```", Pattern.DOTALL);

  @TempDir Path directory;
  private Path home = Path.of("");

  @BeforeEach
  void unpack() throws Exception {
    home = Files.createDirectory(directory.resolve("with blank"));
    Shell.run(
        "tar -xf deploy/distribution/target/raftbroker-*.tar.gz --strip-components 1 -C '"
            + home
            + "'");
  }

  @Test
  void readmeCommandsWorkAsWritten() throws Exception {
    FixedPorts.requireOrSkip();
    String commands =
        COMMANDS
            .matcher(Files.readString(home.resolve("README.md")))
            .results()
            .map(block -> block.group(1))
            .collect(Collectors.joining());
    Path script = Files.writeString(directory.resolve("readme"), "cd \"$1\"\n" + commands);

    try {
      assertThat(Shell.run("bash -e " + script + " '" + home + "'"))
          .contains("\n1\nhello\n", "stopped n3", "node.dataDir = /var/lib/raftbroker");
      assertThat(home.resolve("data")).doesNotExist();
    } finally {
      Shell.run("bin/brokerctl dev down --dir '" + home.resolve("data") + "'");
    }
  }

  @Test
  void systemdAcceptsTheUnitFile() throws Exception {
    Program.requireOrSkip("apt-get install systemd", "systemd-analyze");
    String unit = Files.readString(home.resolve("conf/raftbroker.service"));
    Path link = Files.createSymbolicLink(directory.resolve("raftbroker"), home);
    Path installed =
        Files.writeString(
            directory.resolve("raftbroker.service"),
            unit.replace("/opt/raftbroker", link.toString()));

    assertThat(Shell.run("systemd-analyze verify " + installed)).doesNotContain("raftbroker");
  }
}
