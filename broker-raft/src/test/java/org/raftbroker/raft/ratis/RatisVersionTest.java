package org.raftbroker.raft.ratis;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Properties;
import org.apache.ratis.server.RaftServer;
import org.junit.jupiter.api.Test;

/** Blocks a Ratis upgrade until our overrides of its internals have been reviewed. */
class RatisVersionTest {
  private static final String POM = "/META-INF/maven/org.apache.ratis/ratis-server/pom.properties";

  @Test
  void ratisVersionMatchesReviewedVersion() throws IOException {
    Properties pom = new Properties();
    try (InputStream in = RaftServer.class.getResourceAsStream(POM)) {
      pom.load(in);
    }
    String version = pom.getProperty("version");

    assertThat(Files.readString(Path.of("../docs/design/ratis.md")))
        .withFailMessage(
            "Ratis is now %s, and we override its internals; follow \"Upgrade Ratis\" in docs/design/ratis.md",
            version)
        .contains("**" + version + "**");
  }
}
