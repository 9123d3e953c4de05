package org.raftbroker.systemtests.security;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.nimbusds.jose.JOSEException;
import com.nimbusds.jose.JWSAlgorithm;
import com.nimbusds.jose.JWSHeader;
import com.nimbusds.jose.crypto.RSASSASigner;
import com.nimbusds.jose.jwk.JWKSet;
import com.nimbusds.jose.jwk.RSAKey;
import com.nimbusds.jose.jwk.gen.RSAKeyGenerator;
import com.nimbusds.jwt.JWTClaimsSet;
import com.nimbusds.jwt.SignedJWT;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URLDecoder;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.Base64;
import java.util.Date;
import java.util.List;

/** A local OpenID Connect stub. It authenticates every user as alice, and checks PKCE. */
final class IdentityProvider implements AutoCloseable {
  private final RSAKey key = new RSAKeyGenerator(2048).generate();
  private final HttpServer server =
      HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);

  IdentityProvider() throws IOException, JOSEException {
    server.createContext("/keys", request -> reply(request, 200, new JWKSet(key).toString()));
    server.createContext("/authorize", IdentityProvider::authorize);
    server.createContext("/token", this::exchange);
    server.start();
  }

  String url() {
    return "http://127.0.0.1:" + server.getAddress().getPort();
  }

  /** Returns a token for a user, whose only group has the same name as the user. */
  String token(String user, Duration lifetime) {
    SignedJWT token =
        new SignedJWT(
            new JWSHeader(JWSAlgorithm.RS256),
            new JWTClaimsSet.Builder()
                .issuer(url())
                .audience("broker")
                .subject(user)
                .claim("groups", List.of(user))
                .expirationTime(Date.from(Instant.now().plus(lifetime)))
                .build());
    try {
      token.sign(new RSASSASigner(key));
    } catch (JOSEException e) {
      throw new IllegalStateException(e);
    }
    return token.serialize();
  }

  /** Returns the PKCE challenge as the authorization code, which keeps the provider stateless. */
  private static void authorize(HttpExchange request) throws IOException {
    String query = request.getRequestURI().getRawQuery();
    request
        .getResponseHeaders()
        .set(
            "Location",
            "%s?state=%s&code=%s"
                .formatted(
                    field(query, "redirect_uri"),
                    field(query, "state"),
                    field(query, "code_challenge")));
    reply(request, 302, "");
  }

  private void exchange(HttpExchange request) throws IOException {
    String form = new String(request.getRequestBody().readAllBytes(), UTF_8);
    byte[] challenge = Base64.getUrlDecoder().decode(field(form, "code"));
    if (Arrays.equals(challenge, SecuredCluster.sha256(field(form, "code_verifier")))) {
      reply(request, 200, "{\"id_token\": \"" + token("alice", Duration.ofHours(1)) + "\"}");
    } else {
      reply(request, 400, "{\"error\": \"invalid_grant\"}");
    }
  }

  private static String field(String form, String name) {
    return URLDecoder.decode(("&" + form).replaceFirst(".*&" + name + "=([^&]*).*", "$1"), UTF_8);
  }

  private static void reply(HttpExchange request, int status, String body) throws IOException {
    request.getResponseHeaders().set("Access-Control-Allow-Origin", "*");
    request.sendResponseHeaders(status, 0);
    request.getResponseBody().write(body.getBytes(UTF_8));
    request.close();
  }

  @Override
  public void close() {
    server.stop(0);
  }
}
