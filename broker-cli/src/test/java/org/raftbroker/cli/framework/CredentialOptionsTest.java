package org.raftbroker.cli.framework;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class CredentialOptionsTest {
  /** Regression test: a subscription exited if a file was missing during a failover. */
  @Test
  void keepsTheLastUsableCredentialsWhileAFileIsMissing(@TempDir Path directory) {
    CredentialOptions options = new CredentialOptions();
    var credentials = options.reloading();
    var usable = credentials.get();

    options.tokenFile = directory.resolve("missing");

    assertThat(credentials.get()).isSameAs(usable);
  }
}
