package org.raftbroker.server.console;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.net.httpserver.Headers;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.config.Address;

final class OriginGuardTest {
  private static final Address LOOPBACK = new Address("127.0.0.1", 9391);
  private static final Address EVERYWHERE = new Address("0.0.0.0", 9391);

  @ParameterizedTest
  @ValueSource(strings = {"127.0.0.1:9391", "localhost:8080", "[::1]:9391", "127.0.0.1", "[::1]"})
  void localhostNeedsNoToken(String host) throws Rejection {
    new OriginGuard(LOOPBACK, false).check("GET", headers("Host", host));
  }

  @ParameterizedTest
  @ValueSource(strings = {"rebound.example:9391", "127.0.0.1.rebound.example", "10.0.0.1:9391", ""})
  void unsecuredNodeRejectsUnknownHostNames(String host) {
    OriginGuard guard = new OriginGuard(LOOPBACK, false);

    assertRejected(guard, "GET", headers("Host", host), 403, "HOST_UNKNOWN");
  }

  @Test
  void rejectsRequestWithoutHostHeader() {
    assertRejected(new OriginGuard(LOOPBACK, false), "GET", new Headers(), 403, "HOST_UNKNOWN");
  }

  @Test
  void securedNodeAcceptsAnyHostName() throws Rejection {
    new OriginGuard(EVERYWHERE, true).check("GET", headers("Host", "broker.example"));
  }

  @ParameterizedTest
  @CsvSource({
    "Sec-Fetch-Site, cross-site",
    "Sec-Fetch-Site, same-site",
    "Origin, http://evil.example",
    "Origin, null"
  })
  void rejectsCrossOriginRequests(String header, String value) {
    Headers headers = headers("Host", "localhost:9391", header, value);

    assertRejected(new OriginGuard(LOOPBACK, false), "GET", headers, 403, "CROSS_SITE");
  }

  @ParameterizedTest
  @CsvSource({
    "Sec-Fetch-Site, same-origin",
    "Sec-Fetch-Site, none",
    "Origin, http://localhost:9391",
    "Origin, https://localhost:9391"
  })
  void acceptsSameOriginRequests(String header, String value) throws Rejection {
    new OriginGuard(LOOPBACK, false).check("GET", headers("Host", "localhost:9391", header, value));
  }

  @ParameterizedTest
  @ValueSource(strings = {"text/plain", "application/x-www-form-urlencoded", "application/jsonp"})
  void rejectsFormContentTypes(String type) {
    Headers headers = headers("Host", "localhost", "Content-Type", type);

    assertRejected(new OriginGuard(LOOPBACK, false), "POST", headers, 415, "JSON_REQUIRED");
    assertRejected(
        new OriginGuard(LOOPBACK, false),
        "POST",
        headers("Host", "localhost"),
        415,
        "JSON_REQUIRED");
  }

  @Test
  void acceptsJsonContentTypeWithCharset() throws Rejection {
    Headers headers =
        headers("Host", "localhost", "Content-Type", "Application/JSON; charset=utf-8");

    new OriginGuard(LOOPBACK, false).check("POST", headers);
  }

  private static void assertRejected(
      OriginGuard guard, String method, Headers headers, int status, String reason) {
    assertThatThrownBy(() -> guard.check(method, headers))
        .isInstanceOfSatisfying(
            Rejection.class,
            rejection -> {
              assertThat(rejection.reason()).isEqualTo(reason);
              assertThat(rejection.status()).isEqualTo(status);
            });
  }

  private static Headers headers(String... namesAndValues) {
    Headers headers = new Headers();
    for (int i = 0; i < namesAndValues.length; i += 2) {
      headers.set(namesAndValues[i], namesAndValues[i + 1]);
    }
    return headers;
  }
}
