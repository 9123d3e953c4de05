package org.raftbroker.storage.postgres;

import java.time.Duration;
import java.util.Locale;
import java.util.regex.Pattern;
import org.postgresql.ds.PGSimpleDataSource;
import org.raftbroker.config.ConfigSection;
import org.raftbroker.storage.Password;

/**
 * PostgreSQL connection settings. YAML section {@code postgres}.
 *
 * @param url the JDBC URL, {@code jdbc:postgresql://host:port/database}, with options such as
 *     {@code ?sslmode=verify-full}; must not contain the password. Default: the database {@code
 *     raftbroker} on this machine
 * @param username the user name; default {@code raftbroker}
 * @param password the password; empty by default, for a server that does not require a password
 * @param schema the PostgreSQL schema of the tables, created if missing; 1 to 63 characters from
 *     a-z, 0-9 and _, default {@code raftbroker}. Two clusters in one database need separate
 *     schemas
 * @param connectTimeout the connection timeout; fixed at 5 s
 * @param queryTimeout the query timeout; fixed at 10 s. The catalog's statements are short, so a
 *     database that needs longer is unhealthy. A call may make several requests, but fails on the
 *     first timeout
 */
public record PostgresConfig(
    String url,
    String username,
    Password password,
    String schema,
    Duration connectTimeout,
    Duration queryTimeout) {
  public static final PostgresConfig DEFAULT =
      new PostgresConfig(
          "jdbc:postgresql://127.0.0.1:5432/raftbroker",
          "raftbroker",
          Password.NONE,
          "raftbroker",
          Duration.ofSeconds(5),
          Duration.ofSeconds(10));

  /** Matches schema names that need no quoting, excluding system schemas. */
  private static final Pattern SCHEMA = Pattern.compile("(?!pg_)[a-z_][a-z0-9_]{0,62}");

  public static PostgresConfig read(ConfigSection yaml) {
    String url = yaml.text("url", DEFAULT.url);
    if (url.toLowerCase(Locale.ROOT).contains("password=")) {
      yaml.problem(
          "url",
          "must not contain the password, because the URL is displayed; set password instead");
    } else if (!isUsable(url)) {
      yaml.problem("url", "must be a URL such as " + DEFAULT.url);
    }
    String username = yaml.text("username", DEFAULT.username);
    if (username.isEmpty()) {
      yaml.problem("username", "must not be empty");
    }
    String schema = yaml.text("schema", DEFAULT.schema);
    if (!SCHEMA.matcher(schema).matches()) {
      yaml.problem(
          "schema",
          "must be 1 to 63 characters from a-z, 0-9 and _, and not begin with a digit or pg_");
    }
    return new PostgresConfig(
        url, username, Password.read(yaml), schema, DEFAULT.connectTimeout, DEFAULT.queryTimeout);
  }

  private static boolean isUsable(String url) {
    try {
      new PGSimpleDataSource().setUrl(url);
      return true;
    } catch (IllegalArgumentException e) {
      return false; // the driver rejected the URL
    }
  }
}
