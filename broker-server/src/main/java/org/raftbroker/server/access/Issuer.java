package org.raftbroker.server.access;

import com.nimbusds.jose.JOSEException;
import com.nimbusds.jose.JOSEObjectType;
import com.nimbusds.jose.JWSAlgorithm;
import com.nimbusds.jose.KeySourceException;
import com.nimbusds.jose.jwk.JWKSet;
import com.nimbusds.jose.jwk.source.JWKSourceBuilder;
import com.nimbusds.jose.proc.BadJOSEException;
import com.nimbusds.jose.proc.DefaultJOSEObjectTypeVerifier;
import com.nimbusds.jose.proc.JWSVerificationKeySelector;
import com.nimbusds.jose.proc.SecurityContext;
import com.nimbusds.jose.util.DefaultResourceRetriever;
import com.nimbusds.jose.util.Resource;
import com.nimbusds.jwt.JWTClaimsSet;
import com.nimbusds.jwt.SignedJWT;
import com.nimbusds.jwt.proc.DefaultJWTClaimsVerifier;
import com.nimbusds.jwt.proc.DefaultJWTProcessor;
import java.io.IOException;
import java.net.URL;
import java.nio.file.Files;
import java.nio.file.Path;
import java.text.ParseException;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Date;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.policy.Principal;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.tls.Authorities;
import org.raftbroker.tls.Pem;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Verifies the tokens of one issuer (RFC 7519, RFC 8725). Thread-safe; blocks while it loads keys.
 */
final class Issuer {
  private static final Logger log = LoggerFactory.getLogger(Issuer.class);

  /**
   * The accepted signature algorithms. HMAC is excluded, because anyone could then sign a token
   * with the public key.
   */
  private static final Set<JWSAlgorithm> ALGORITHMS =
      Set.of(
          JWSAlgorithm.RS256,
          JWSAlgorithm.RS384,
          JWSAlgorithm.RS512,
          JWSAlgorithm.PS256,
          JWSAlgorithm.PS384,
          JWSAlgorithm.PS512,
          JWSAlgorithm.ES256,
          JWSAlgorithm.ES384,
          JWSAlgorithm.ES512);

  /**
   * The rate limit interval for reloading signing keys. Keys are loaded at most twice per interval,
   * regardless of how many tokens with unknown key IDs arrive.
   */
  private static final Duration LOAD_INTERVAL = Duration.ofSeconds(10);

  /** How long cached keys remain in use while the issuer is unreachable. */
  private static final Duration MAX_OUTAGE = Duration.ofHours(24);

  private static final int LOAD_TIMEOUT_MILLIS = 2_000;
  private static final int MAX_KEYS_BYTES = 256 * 1024;

  private final IssuerConfig config;
  private final DefaultJWTProcessor<SecurityContext> verifier = new DefaultJWTProcessor<>();
  private volatile boolean responses;

  Issuer(IssuerConfig config, InstantSource clock) {
    this.config = config;
    verifier.setJWSKeySelector(
        new JWSVerificationKeySelector<>(
            ALGORITHMS,
            JWKSourceBuilder.create(config.keysUrl(), this::load)
                .rateLimited(LOAD_INTERVAL.toMillis())
                .outageTolerant(MAX_OUTAGE.toMillis())
                .build()));
    verifier.setJWSTypeVerifier(
        new DefaultJOSEObjectTypeVerifier<>(
            JOSEObjectType.JWT, new JOSEObjectType("at+jwt"), null));
    verifier.setJWTClaimsSetVerifier(
        new DefaultJWTClaimsVerifier<>(
            config.audience(),
            new JWTClaimsSet.Builder().issuer(config.issuer()).build(),
            Set.of("sub", "exp")) {
          @Override
          protected Date currentTime() {
            return Date.from(clock.instant());
          }
        });
  }

  private Resource load(URL keys) throws IOException {
    Path ca = config.caFile();
    Path token = config.tokenFile();
    try {
      var retriever =
          new DefaultResourceRetriever(
              LOAD_TIMEOUT_MILLIS,
              LOAD_TIMEOUT_MILLIS,
              MAX_KEYS_BYTES,
              true,
              ca == null ? null : new Authorities(Pem.read(ca)).context().getSocketFactory());
      if (token != null) {
        retriever.setHeaders(
            Map.of("Authorization", List.of("Bearer " + Files.readString(token).strip())));
      }
      Resource loaded = retriever.retrieveResource(keys);
      var _ = JWKSet.parse(loaded.getContent());
      responses = true;
      return loaded;
    } catch (IOException | ParseException e) {
      responses = false;
      log.atWarn()
          .addKeyValue("keys", keys)
          .addKeyValue("why", e.toString())
          .log("cannot load the issuer's signing keys");
      throw new IOException(e);
    }
  }

  /** Returns the token's principal, or throws if the token is invalid. */
  Principal verify(SignedJWT token) {
    try {
      return principal(verifier.process(token, null));
    } catch (KeySourceException e) {
      throw responses
          ? rejection("its signing key is unknown")
          : new BrokerException(
              Reason.ACCESS_UNAVAILABLE,
              "this node cannot load the signing keys for issuer "
                  + config.name()
                  + "; see its log for the cause");
    } catch (BadJOSEException | JOSEException e) {
      throw rejection(e.getMessage());
    }
  }

  private BrokerException rejection(@Nullable String why) {
    return new BrokerException(
        Reason.CREDENTIAL_INVALID,
        "the token was rejected (%s); get a new token from %s for the audience %s"
            .formatted(why, config.issuer(), config.audience()));
  }

  private Principal principal(JWTClaimsSet claims) {
    if (claims.getSubject() == null || claims.getExpirationTime() == null) {
      throw rejection("the sub or exp claim is null");
    }
    List<String> names = new ArrayList<>(List.of(config.name() + ":" + claims.getSubject()));
    boolean isEmailUnverified = String.valueOf(claims.getClaim("email_verified")).equals("false");
    claims
        .getClaims()
        .forEach((claim, value) -> {
          if (!JWTClaimsSet.getRegisteredNames().contains(claim)
              && !(claim.equals("email") && isEmailUnverified)) {
            addNames(config.name() + "." + escape(claim), value, names);
          }
        });
    return Principal.named(names, claims.getExpirationTime().toInstant().toEpochMilli());
  }

  /**
   * Escapes dots, so that a claim "a.b" cannot be mistaken for "b" nested in "a". Names that are
   * qualified by a domain (RFC 7519, section 4.2) keep their dots.
   */
  private static String escape(String claim) {
    return claim.contains("/") || claim.equals("kubernetes.io")
        ? claim
        : claim.replace("%", "%25").replace(".", "%2E");
  }

  private static void addNames(String path, @Nullable Object value, List<String> names) {
    if (value instanceof String text) {
      // Escape colons, so that claim "a" with value "b:c" differs from claim "a:b" with value "c".
      names.add(path.replace(":", "%3A") + ":" + text);
    } else if (value instanceof List<?> values) {
      values.forEach(each -> addNames(path, each, names));
    } else if (value instanceof Map<?, ?> nested) {
      nested.forEach(
          (claim, each) -> addNames(path + "." + escape(String.valueOf(claim)), each, names));
    }
  }
}
