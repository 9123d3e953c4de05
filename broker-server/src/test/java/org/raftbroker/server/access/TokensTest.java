package org.raftbroker.server.access;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.nimbusds.jose.JOSEException;
import com.nimbusds.jose.JWSAlgorithm;
import com.nimbusds.jose.JWSHeader;
import com.nimbusds.jose.JWSSigner;
import com.nimbusds.jose.crypto.MACSigner;
import com.nimbusds.jose.crypto.RSASSASigner;
import com.nimbusds.jose.jwk.JWKSet;
import com.nimbusds.jose.jwk.RSAKey;
import com.nimbusds.jose.jwk.gen.RSAKeyGenerator;
import com.nimbusds.jwt.JWTClaimsSet;
import com.nimbusds.jwt.PlainJWT;
import com.nimbusds.jwt.SignedJWT;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Date;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.engine.policy.Principal;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;

/** Tests tokens from an issuer whose keys are served by a real HTTP server. */
final class TokensTest {
  private static final String ADDRESS = "127.0.0.1";
  private static final Instant NOW = Instant.parse("2030-01-01T00:00:00Z");

  // Shared, because generating a key takes seconds without the optimizing JIT compiler.
  private static RSAKey key;

  private volatile Instant now = NOW;
  private final AtomicInteger loads = new AtomicInteger();
  private final HttpServer issuer =
      HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
  private final Tokens tokens =
      withKeysAt(URI.create("http://127.0.0.1:" + issuer.getAddress().getPort()));

  TokensTest() throws IOException {
    issuer.createContext(
        "/",
        request -> {
          loads.incrementAndGet();
          request.sendResponseHeaders(200, 0);
          request
              .getResponseBody()
              .write(new JWKSet(key).toString().getBytes(StandardCharsets.UTF_8));
          request.close();
        });
    issuer.start();
  }

  @BeforeAll
  static void generateKey() throws JOSEException {
    key = new RSAKeyGenerator(2048).keyID("k").generate();
  }

  @AfterEach
  void stop() {
    issuer.stop(0);
  }

  @Test
  void extractsPrincipalAndClaims(@TempDir Path directory) throws Exception {
    Path file = Files.writeString(directory.resolve("keys.json"), new JWKSet(key).toString());
    String token =
        signed(
            "k",
            claims().claim("groups", List.of("ops", "dev")).claim("org", Map.of("id", "acme")));

    assertThat(withKeysAt(file.toUri()).principal(token, ADDRESS).get().names())
        .startsWith("sso:alice")
        .containsOnly("sso:alice", "sso.groups:ops", "sso.groups:dev", "sso.org.id:acme");
  }

  @Test
  void distinguishesDottedClaimFromNestedClaim() throws Exception {
    String token =
        signed(
            "k",
            claims()
                .claim("realm.roles", "admin")
                .claim("kubernetes.io", Map.of("namespace", "shop")));

    assertThat(tokens.principal(token, ADDRESS).get().names())
        .containsOnly("sso:alice", "sso.realm%2Eroles:admin", "sso.kubernetes.io.namespace:shop");
  }

  @Test
  void ignoresAnUnverifiedEmailAddress() throws Exception {
    String token =
        signed("k", claims().claim("email", "root@example.org").claim("email_verified", false));

    assertThat(tokens.principal(token, ADDRESS).get().names()).containsOnly("sso:alice");
  }

  /**
   * Regression test: open streams checked only the expiry, which an attacker with a stolen signing
   * key controls.
   */
  @Test
  void detectsWithdrawnSigningKeyOnAnOpenStream(@TempDir Path directory) throws Exception {
    Path file = Files.writeString(directory.resolve("keys.json"), new JWKSet(key).toString());
    Tokens fromFile = withKeysAt(file.toUri());
    String token = signed("k", claims());
    fromFile.principal(token, ADDRESS).get();
    BooleanSupplier isWithdrawn = fromFile.withdrawal(token);
    assertThat(isWithdrawn.getAsBoolean()).isFalse();

    Files.writeString(file, new JWKSet(new RSAKey.Builder(key).keyID("next").build()).toString());
    fromFile.principal(signed("next", claims()), ADDRESS).get(); // reloads the keys
    now = NOW.plusSeconds(200);
    assertThat(isWithdrawn.getAsBoolean()).as("use does not prolong the cache entry").isFalse();
    now = NOW.plusSeconds(301);

    Awaitility.await().atMost(Duration.ofSeconds(20)).until(isWithdrawn::getAsBoolean);
  }

  @Test
  void forgedTokensFromOneAddressDoNotLockOutOthers() throws Exception {
    String genuine = signed("k", claims());

    for (int i = 0; i < 5_000; i++) {
      var _ = tokens.principal(genuine + i, "127.0.0.2");
    }

    assertThat(tokens.principal(genuine, ADDRESS).get().name()).isEqualTo("sso:alice");
  }

  @Test
  void rejectsInvalidClaims() throws JOSEException {
    assertInvalid(signed("k", claims().issuer("https://other")), "is not trusted");
    assertInvalid(signed("k", claims().audience("other")), "aud");
    assertInvalid(signed("k", claims().expirationTime(Date.from(NOW.minusSeconds(90)))), "Expired");
    assertInvalid(signed("k", claims().expirationTime(null)), "exp");
    assertInvalid(
        signed("k", claims().notBeforeTime(Date.from(NOW.plusSeconds(90)))), "before use time");
  }

  @Test
  void rejectsTokensNotSignedByTheIssuer() throws JOSEException {
    assertInvalid(new PlainJWT(claims().build()).serialize(), "signed JWT");
    assertInvalid("a.b.c", "signed JWT");
    assertInvalid(
        signed(JWSAlgorithm.HS256, new MACSigner(key.toPublicKey().getEncoded()), "k", claims()),
        "algorithm");
    assertInvalid(
        signed(
            JWSAlgorithm.RS256,
            new RSASSASigner(new RSAKeyGenerator(2048).generate()),
            "k",
            claims()),
        "signature");
  }

  @Test
  void unknownKeyIdsDoNotFloodTheIssuer() throws Exception {
    long begin = System.nanoTime();

    for (int i = 0; i < 100; i++) {
      assertInvalid(signed("unknown-" + i, claims()), "key");
    }

    assertThat(loads.longValue())
        .isLessThanOrEqualTo(2 + Duration.ofNanos(System.nanoTime() - begin).toSeconds() / 5);
    assertThat(tokens.principal(signed("k", claims()), ADDRESS).get().name())
        .isEqualTo("sso:alice");
  }

  @Test
  void cachedKeysSurviveAnIssuerOutage() throws Exception {
    tokens.principal(signed("k", claims()), ADDRESS).get();

    issuer.stop(0);

    assertThatThrownBy(tokens.principal(signed("new", claims()), ADDRESS)::join)
        .hasCauseInstanceOf(BrokerException.class);
    assertThat(tokens.principal(signed("k", claims().subject("bob")), ADDRESS).get().name())
        .isEqualTo("sso:bob");
  }

  @Test
  void returnsRetryableErrorWhenNoKeysAreAvailable() throws JOSEException {
    issuer.stop(0);

    assertThatThrownBy(tokens.principal(signed("k", claims()), ADDRESS)::join)
        .returns(Reason.ACCESS_UNAVAILABLE, BrokerException::reasonOf);
  }

  @Test
  void principalExpiresWithItsTokenAndEscapesColonsInClaimNames() throws Exception {
    assertThat(tokens.principal(signed("k", claims().claim("a:b", "c")), ADDRESS).get())
        .isEqualTo(
            Principal.named(List.of("sso:alice", "sso.a%3Ab:c"), NOW.toEpochMilli() + 600_000));
  }

  private void assertInvalid(String token, String why) {
    assertThatThrownBy(tokens.principal(token, ADDRESS)::join)
        .hasMessageContaining(why)
        .returns(Reason.CREDENTIAL_INVALID, BrokerException::reasonOf);
  }

  private Tokens withKeysAt(URI keys) {
    return new Tokens(
        List.of(new IssuerConfig("sso", "https://sso", "broker", keys, null, null)), () -> now);
  }

  private static JWTClaimsSet.Builder claims() {
    return new JWTClaimsSet.Builder()
        .issuer("https://sso")
        .audience("broker")
        .subject("alice")
        .expirationTime(Date.from(NOW.plusSeconds(600)));
  }

  private String signed(String keyId, JWTClaimsSet.Builder claims) throws JOSEException {
    return signed(JWSAlgorithm.RS256, new RSASSASigner(key), keyId, claims);
  }

  private static String signed(
      JWSAlgorithm algorithm, JWSSigner signer, String keyId, JWTClaimsSet.Builder claims)
      throws JOSEException {
    SignedJWT token =
        new SignedJWT(new JWSHeader.Builder(algorithm).keyID(keyId).build(), claims.build());
    token.sign(signer);
    return token.serialize();
  }
}
