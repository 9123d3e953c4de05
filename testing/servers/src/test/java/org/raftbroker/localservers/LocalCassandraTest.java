package org.raftbroker.localservers;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests only failures. Successful startup is covered by the tests that use Cassandra. */
final class LocalCassandraTest {
  @TempDir Path directory;

  @Test
  void reportsPortInUse() throws IOException {
    try (ServerSocket taken = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      CassandraSettings settings =
          new CassandraSettings(directory, taken.getLocalPort(), 7000, false);

      assertThatThrownBy(() -> LocalCassandra.start(settings))
          .isInstanceOf(IllegalStateException.class)
          .hasMessageContaining("port " + taken.getLocalPort() + " of 127.0.0.1");
    }
  }

  @Test
  @Tag("slow")
  void startupFailureIncludesTheLogTail() throws IOException {
    Files.writeString(directory.resolve("data"), "where its directory should be");

    assertThatThrownBy(() -> LocalCassandra.start(CassandraSettings.onFreePorts(directory)))
        .isInstanceOf(IllegalStateException.class)
        .hasMessageContaining("exited with code")
        .hasMessageContaining("the end of " + directory.resolve("cassandra.log"));
  }
}
