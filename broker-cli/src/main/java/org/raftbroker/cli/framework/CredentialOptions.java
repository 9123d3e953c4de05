package org.raftbroker.cli.framework;

import com.google.common.base.Suppliers;
import io.grpc.ChannelCredentials;
import io.grpc.CompositeChannelCredentials;
import io.grpc.InsecureChannelCredentials;
import io.grpc.TlsChannelCredentials;
import io.grpc.netty.NettyChannelBuilder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.client.BearerToken;
import picocli.CommandLine.Option;
import picocli.CommandLine.ScopeType;

/** The certificates and the token for a secured cluster. */
public final class CredentialOptions {
  /**
   * How often the token file is reloaded. A subscription can outlive its token, and a benchmark
   * must not read a file for each call.
   */
  private static final Duration REREAD_TOKEN = Duration.ofMillis(10);

  @Option(
      names = "--tls-ca",
      scope = ScopeType.INHERIT,
      paramLabel = "FILE",
      description =
          "Use TLS, and verify servers against these CA certificates (PEM). Default:"
              + " $$BROKERCTL_TLS_CA.",
      defaultValue = "${env:BROKERCTL_TLS_CA}")
  @Nullable Path ca;

  @Option(
      names = "--tls-cert",
      scope = ScopeType.INHERIT,
      paramLabel = "FILE",
      description =
          "The client certificate to present (PEM, with its chain). Default: $$BROKERCTL_TLS_CERT.",
      defaultValue = "${env:BROKERCTL_TLS_CERT}")
  @Nullable Path certificate;

  @Option(
      names = "--tls-key",
      scope = ScopeType.INHERIT,
      paramLabel = "FILE",
      description =
          "The private key of --tls-cert (PEM, PKCS#8, without a password). Default: $$BROKERCTL_TLS_KEY.",
      defaultValue = "${env:BROKERCTL_TLS_KEY}")
  @Nullable Path key;

  // The token is passed in a file, because command-line arguments are visible to other users.
  @Option(
      names = "--token-file",
      scope = ScopeType.INHERIT,
      paramLabel = "FILE",
      description =
          "A file containing an API key or a JWT. Default: the token in $$BROKERCTL_TOKEN.")
  @Nullable Path tokenFile;

  /**
   * Loads the files now, and again on each use. Files that are being replaced are not an error
   * then.
   */
  Supplier<ChannelCredentials> reloading() {
    return new Supplier<>() {
      private ChannelCredentials lastUsable = load();

      @Override
      public synchronized ChannelCredentials get() {
        try {
          lastUsable = load();
        } catch (Failure incomplete) {
          // If the previous credentials are no longer valid, the call reports that.
        }
        return lastUsable;
      }
    };
  }

  public ChannelCredentials load() {
    String token = token();
    if (token.isEmpty() && tokenFile == null) {
      return tls();
    }
    if (!token.matches("[!-~]+")) {
      throw Failure.usage(
          "the token must be an API key or a JWT and must not contain whitespace (--token-file,"
              + " BROKERCTL_TOKEN)");
    }
    if (ca == null) {
      throw Failure.usage("a token can only be sent over TLS; specify --tls-ca");
    }
    return CompositeChannelCredentials.create(
        tls(), new BearerToken(Suppliers.memoizeWithExpiration(this::token, REREAD_TOKEN)));
  }

  private String token() {
    try {
      return tokenFile == null
          ? System.getenv().getOrDefault("BROKERCTL_TOKEN", "")
          : Files.readString(tokenFile).strip();
    } catch (IOException e) {
      throw Failure.usage("cannot read " + tokenFile + " (--token-file)");
    }
  }

  private ChannelCredentials tls() {
    if ((certificate == null) != (key == null)) {
      throw Failure.usage("--tls-cert and --tls-key must be used together");
    }
    if (ca == null) {
      if (certificate != null) {
        throw Failure.usage("--tls-cert requires --tls-ca");
      }
      return InsecureChannelCredentials.create();
    }
    TlsChannelCredentials.Builder tls = TlsChannelCredentials.newBuilder();
    try {
      tls.trustManager(ca.toFile());
    } catch (IOException e) {
      throw Failure.usage("cannot read " + ca + " (--tls-ca)");
    }
    requireUsable(tls.build(), ca + " contains no usable certificates (--tls-ca)");
    if (certificate != null && key != null) {
      String pair = certificate + " and " + key;
      try {
        tls.keyManager(certificate.toFile(), key.toFile());
      } catch (IOException e) {
        throw Failure.usage("cannot read " + pair + " (--tls-cert, --tls-key)");
      }
      requireUsable(
          tls.build(),
          pair + " are not a certificate and its PKCS#8 key in PEM (--tls-cert, --tls-key)");
    }
    return tls.build();
  }

  /** Loads the files now, so that errors appear before the first connection. */
  private static void requireUsable(ChannelCredentials credentials, String otherwise) {
    try {
      var _ = NettyChannelBuilder.forTarget("127.0.0.1:1", credentials);
    } catch (IllegalArgumentException e) {
      throw Failure.usage(otherwise);
    }
  }
}
