package org.raftbroker.cli.security;

import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import java.nio.charset.StandardCharsets;
import java.security.SecureRandom;
import java.time.Duration;
import java.time.Instant;
import java.util.Base64;
import java.util.List;
import org.raftbroker.cli.framework.Json;
import org.raftbroker.proto.admin.ApiKey;
import org.raftbroker.proto.admin.ChangeAccessRequest;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Manages API keys. */
@Command(name = "keys", description = "Creates, lists and revokes API keys.")
public final class KeysCommand extends PolicyCommand {
  private static final int KEY_BYTES = 32;

  @Command(
      description = {
        "Creates an API key and prints it only once. The cluster stores only its hash.",
        "A new key has no permissions; see 'permissions grant'."
      })
  void create(
      @Parameters(paramLabel = "NAME", description = "The key name. The principal is key:NAME.")
          String name,
      @Option(
              names = "--valid",
              paramLabel = "DURATION",
              defaultValue = "0",
              description = "How long the key is valid. Default: until it is revoked.")
          Duration valid)
      throws InterruptedException {
    byte[] random = new byte[KEY_BYTES];
    new SecureRandom().nextBytes(random);
    String key = "rbk_" + Base64.getUrlEncoder().withoutPadding().encodeToString(random);
    put(
        ChangeAccessRequest.newBuilder()
            .setCreateKey(
                ApiKey.newBuilder()
                    .setName(name)
                    .setSha256(
                        ByteString.copyFrom(
                            Hashing.sha256().hashString(key, StandardCharsets.US_ASCII).asBytes()))
                    .setExpiresAtMillis(
                        valid.isZero() ? 0 : Instant.now().plus(valid).toEpochMilli())));
    parent.print(key, Json.object("principal", "key:" + name, "key", key));
  }

  @Command(description = "Lists the names of the keys.")
  void list() throws InterruptedException {
    parent.print(
        policy().getKeysList().stream(),
        "NAME,EXPIRES",
        key ->
            List.of(
                key.getName(),
                key.getExpiresAtMillis() == 0
                    ? "never"
                    : Instant.ofEpochMilli(key.getExpiresAtMillis())));
  }

  @Command(description = "Revokes a key, removes its permissions and closes its streams.")
  void revoke(@Parameters(paramLabel = "NAME", description = "The name of the key.") String name)
      throws InterruptedException {
    remove(ChangeAccessRequest.newBuilder().setRevokeKey(name));
  }
}
