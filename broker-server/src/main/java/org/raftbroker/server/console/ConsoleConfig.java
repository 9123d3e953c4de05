package org.raftbroker.server.console;

import org.raftbroker.config.Address;
import org.raftbroker.config.ConfigSection;

/**
 * The console and its limits. YAML section {@code http.console}.
 *
 * @param enabled whether the node has a console; default true
 * @param threads how many requests of one client are served at the same time; fixed at 4. Metrics
 *     have their own threads, so the console cannot delay health checks and scrapes
 * @param watchers how many subjects one client can watch at the same time; fixed at 8. Each watcher
 *     needs a thread and a connection
 */
public record ConsoleConfig(boolean enabled, Oidc oidc, int threads, int watchers) {
  public static final ConsoleConfig DEFAULT = new ConsoleConfig(true, Oidc.NONE, 4, 8);

  /**
   * OpenID Connect login settings. The console is a public client, so none of these settings is
   * secret.
   */
  public record Oidc(String clientId, String authorizationUrl, String tokenUrl, String scope) {
    static final Oidc NONE = new Oidc("", "", "", "openid");

    static Oidc read(ConfigSection yaml) {
      Oidc oidc =
          new Oidc(
              yaml.text("clientId", ""),
              yaml.text("authorizationUrl", ""),
              yaml.text("tokenUrl", ""),
              yaml.text("scope", NONE.scope));
      if (!oidc.equals(NONE)) {
        if (oidc.clientId.isEmpty()) {
          yaml.problem(
              "clientId", "missing; specify the console's client ID at the identity provider");
        }
        if (!Address.isProtectedUrl(oidc.authorizationUrl)) {
          yaml.problem(
              "authorizationUrl", "must be the provider's authorization_endpoint and use HTTPS");
        }
        if (!Address.isProtectedUrl(oidc.tokenUrl)) {
          yaml.problem("tokenUrl", "must be the provider's token_endpoint and use HTTPS");
        }
      }
      return oidc;
    }
  }

  public static ConsoleConfig read(ConfigSection yaml) {
    return new ConsoleConfig(
        yaml.flag("enabled", DEFAULT.enabled),
        Oidc.read(yaml.section("oidc")),
        DEFAULT.threads,
        DEFAULT.watchers);
  }
}
