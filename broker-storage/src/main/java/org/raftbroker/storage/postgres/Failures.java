package org.raftbroker.storage.postgres;

import java.sql.SQLException;
import org.jspecify.annotations.Nullable;
import org.raftbroker.storage.ArchiveException;

/** Translates driver failures into actionable, operator-facing errors. */
record Failures(PostgresConfig config) {
  ArchiveException of(Throwable failure) {
    SQLException reason = reason(failure);
    String message =
        reason == null
            ? "failed: " + failure.getMessage()
            : meaning(state(reason), String.valueOf(reason.getMessage()).replaceAll("\\s+", " "));
    return new ArchiveException("PostgreSQL at " + config.url() + " " + message, failure);
  }

  /**
   * Returns the deepest exception with an SQLSTATE: the pool and Flyway wrappers are less specific.
   */
  private static @Nullable SQLException reason(Throwable failure) {
    SQLException reason = null;
    for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
      if (cause instanceof SQLException sql
          && (reason == null || !state(sql).isEmpty() || state(reason).isEmpty())) {
        reason = sql;
      }
    }
    return reason;
  }

  private static String state(SQLException failure) {
    String state = failure.getSQLState();
    return state == null ? "" : state;
  }

  /** Returns what an SQLSTATE means; see PostgreSQL's documentation, appendix A. */
  private String meaning(String state, String output) {
    String user = config.username();
    return switch (state) {
      case "28P01", "08004" -> // reported by the driver if a required password is not set
          String.format(
              "rejected the password of user \"%s\"; set postgres.username and"
                  + " postgres.password (BROKER_POSTGRES_PASSWORD): %s",
              user, output);
      case "28000" ->
          String.format(
              "denied access to user \"%s\" from this host; check pg_hba.conf and the"
                  + " user's privileges: %s",
              user, output);
      case "3D000" ->
          String.format(
              "has no such database; create it (CREATE DATABASE ... OWNER %s ENCODING 'UTF8'), or"
                  + " set postgres.url: %s",
              user, output);
      case "42501" ->
          output.contains("must be owner") || output.contains("for table")
              ? String.format(
                  "denied user \"%s\" access to a table in schema %s; a migration needs membership in the role that owns the tables, and other requests need the grants from \"brokerctl storage schema postgres\": %s",
                  user, config.schema(), output)
              : String.format(
                  "denied user \"%1$s\" a privilege that the catalog requires; allow the user"
                      + " to create the schema (GRANT CREATE ON DATABASE ... TO %1$s), or create it"
                      + " (CREATE SCHEMA %2$s AUTHORIZATION %1$s): %3$s",
                  user, config.schema(), output);
      case "53300" ->
          String.format(
              "has no free connections; raise max_connections (each node uses up to %s): %s",
              CatalogDatabase.MAX_CONNECTIONS, output);
      case "53100" -> "has no disk space left; free some space: " + output;
      case "25006" -> "is read-only; set postgres.url to the primary: " + output;
      case "57014" ->
          String.format(
              "timed out after %s s; check for lock contention and high load: %s",
              config.queryTimeout().toSeconds(), output);
      case "42P01", "3F000" ->
          String.format(
              "lost the tables of schema \"%s\"; restore them, or restart the nodes to create empty"
                  + " ones: %s",
              config.schema(), output);
      default ->
          state.startsWith("08") || state.startsWith("57P") || state.isEmpty()
              ? unreachable(output)
              : "rejected the request (SQLSTATE " + state + "): " + output;
    };
  }

  private String unreachable(String output) {
    return String.format(
        "cannot be reached: %s (check that it is running, that postgres.url is correct, and that this node's %s connections are not all busy; connection timeout %s s, response timeout %s s)",
        output,
        CatalogDatabase.MAX_CONNECTIONS,
        config.connectTimeout().toSeconds(),
        config.queryTimeout().toSeconds());
  }
}
