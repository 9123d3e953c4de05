package org.raftbroker.localservers;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.Base64;
import java.util.List;
import java.util.stream.Stream;

/**
 * A Serf agent on this machine, with the configuration of the chart's sidecar.
 *
 * @param contactPorts the gossip ports of the agents to join
 */
public record LocalSerf(String name, int gossipPort, int rpcPort, List<Integer> contactPorts) {
  /** Creates the agents' common keyring unless it exists, and returns the agent's arguments. */
  public List<String> configure(Path repository, Path keyring) throws IOException {
    if (!Files.exists(keyring)) {
      byte[] key = new byte[32];
      new SecureRandom().nextBytes(key);
      // A temporary file is readable only by its owner.
      Path draft = Files.createTempFile(Files.createDirectories(keyring.getParent()), null, null);
      Files.move(
          Files.writeString(draft, "[\"" + Base64.getEncoder().encodeToString(key) + "\"]\n"),
          keyring);
    }
    return Stream.concat(
            Stream.of(
                "agent",
                "-node=" + name,
                "-bind=127.0.0.1:" + gossipPort,
                "-rpc-addr=127.0.0.1:" + rpcPort,
                "-config-file=" + repository.resolve("deploy/helm/serf.json"),
                "-keyring-file=" + keyring,
                "-profile=local"),
            contactPorts.stream().map(port -> "-retry-join=127.0.0.1:" + port))
        .toList();
  }
}
