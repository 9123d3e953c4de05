package org.raftbroker.server.console;

import com.sun.net.httpserver.Headers;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.raftbroker.config.Address;
import org.raftbroker.server.http.Exchange;

/**
 * Protects the console against cross-site requests, using the origin and host name that browsers
 * send. Tokens are checked by the gRPC port, as for any other client.
 */
record OriginGuard(Address listen, boolean isSecured) {
  private static final Set<String> OWN_SITE = Set.of("same-origin", "none");

  void check(String method, Headers headers) throws Rejection {

    checkSite(headers);
    if (!isSecured) {
      checkHost(Exchange.hostName(headers));
    }
    if (method.equals("POST") && !isJson(headers.getFirst("Content-Type"))) {
      // Require JSON, because browsers send cross-site form and text requests without a CORS
      // preflight.
      throw new Rejection(
          415, "JSON_REQUIRED", "the body must be JSON, with Content-Type: application/json");
    }
  }

  /**
   * Rejects cross-site requests, based on the Origin header. Non-browser clients omit the header
   * and pose no cross-site risk.
   */
  private static void checkSite(Headers headers) throws Rejection {
    String site = headers.getFirst("Sec-Fetch-Site");
    String origin = headers.getFirst("Origin");
    boolean others =
        site != null ? !OWN_SITE.contains(site) : origin != null && !isOwn(origin, headers);
    if (others) {
      throw new Rejection(
          403,
          "CROSS_SITE",
          "cross-site request rejected"
              + (origin == null ? "" : ", " + shown(origin))
              + "; only same-origin requests are allowed");
    }
  }

  /**
   * Returns whether the origin is the console's own. Ignores the scheme, because a proxy in front
   * of the node may terminate TLS.
   */
  private static boolean isOwn(String origin, Headers headers) {
    int authority = origin.indexOf("://");
    return authority > 0
        && origin.substring(authority + 3).equalsIgnoreCase(headers.getFirst("Host"));
  }

  /**
   * Rejects unknown host names. An attacker can point a name at this machine (DNS rebinding): the
   * browser then treats the attacker's page as the same site, but sends that name as the host.
   */
  private void checkHost(String name) throws Rejection {
    if (!Address.isLoopback(name) && !name.equalsIgnoreCase(listen.host())) {
      throw new Rejection(
          403,
          "HOST_UNKNOWN",
          "the request is for host "
              + shown(name)
              + "; without security.certificates the console accepts requests only for localhost"
              + " or 127.0.0.1");
    }
  }

  private static boolean isJson(@Nullable String contentType) {
    return contentType != null
        && contentType.replaceFirst(";.*", "").strip().equalsIgnoreCase("application/json");
  }

  private static String shown(String text) {
    return '"' + (text.length() > 100 ? text.substring(0, 100) + "…" : text) + '"';
  }
}
