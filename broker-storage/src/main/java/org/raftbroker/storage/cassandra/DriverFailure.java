package org.raftbroker.storage.cassandra;

import com.datastax.oss.driver.api.core.AllNodesFailedException;
import com.datastax.oss.driver.api.core.DriverTimeoutException;
import com.datastax.oss.driver.api.core.NoNodeAvailableException;
import com.datastax.oss.driver.api.core.NodeUnavailableException;
import com.datastax.oss.driver.api.core.auth.AuthenticationException;
import com.datastax.oss.driver.api.core.connection.ClosedConnectionException;
import com.datastax.oss.driver.api.core.connection.ConnectionInitException;
import com.datastax.oss.driver.api.core.connection.HeartbeatException;
import com.datastax.oss.driver.api.core.servererrors.OverloadedException;
import com.datastax.oss.driver.api.core.servererrors.QueryValidationException;
import com.datastax.oss.driver.api.core.servererrors.ReadTimeoutException;
import com.datastax.oss.driver.api.core.servererrors.UnauthorizedException;
import com.datastax.oss.driver.api.core.servererrors.UnavailableException;
import com.datastax.oss.driver.api.core.servererrors.WriteTimeoutException;
import java.util.List;
import javax.net.ssl.SSLException;
import org.raftbroker.message.Failures;
import org.raftbroker.storage.ArchiveException;

/** Translates driver exceptions into operator-facing errors. */
record DriverFailure(CassandraConfig config) {
  /**
   * Translates a request failure. The same problem always produces the same message, so that log
   * messages can be deduplicated.
   *
   * @param what a description of the request, such as {@code a read of messages}
   */
  ArchiveException of(String what, Throwable thrown) {
    Throwable cause = mostSpecificCause(thrown);
    for (Throwable inner = cause; inner != null; inner = inner.getCause()) {
      if (inner instanceof ArchiveException known) {
        return known;
      }
    }
    return new ArchiveException(config.where() + " " + output(what, cause), cause);
  }

  private String output(String what, Throwable cause) {
    if (cause instanceof DriverTimeoutException) {
      return String.format(
          "did not respond to %s within %s s; check that it is running and not overloaded,"
              + " and try again",
          what, config.requestTimeout().toSeconds());
    }
    for (Throwable inner = cause; inner != null; inner = inner.getCause()) {
      if (inner instanceof SSLException) {
        return "failed the TLS handshake ("
            + inner.getMessage()
            + "); see cassandra.caFile and cassandra.certFile";
      }
    }
    if (cause instanceof AuthenticationException) {
      return (config.credentials().isNone()
              ? "requires authentication"
              : "rejected the credentials of \"" + config.credentials().username() + "\"")
          + "; set cassandra.username and cassandra.password";
    }
    if (cause instanceof UnavailableException few) {
      return String.format(
          "has %s of the %s replicas that %s needs for %s; start the missing replicas, or"
              + " check that the replication of keyspace %s matches the cluster",
          few.getAlive(), few.getRequired(), few.getConsistencyLevel(), what, config.keyspace());
    }
    if (cause instanceof ReadTimeoutException || cause instanceof WriteTimeoutException) {
      return String.format(
          "timed out waiting for replicas during %s; check that they are running and not"
              + " overloaded, and try again",
          what);
    }
    if (cause instanceof OverloadedException) {
      return "is overloaded and rejected " + what + "; try again later";
    }
    if (cause instanceof UnauthorizedException) {
      return String.format(
          "denied %s to user \"%s\": %s; grant the missing permission",
          what, config.credentials().username(), cause.getMessage());
    }
    if (cause instanceof QueryValidationException) {
      return "rejected " + what + ": " + cause.getMessage();
    }
    if (cause instanceof NoNodeAvailableException
        || cause instanceof NodeUnavailableException
        || cause instanceof ClosedConnectionException
        || cause instanceof ConnectionInitException
        || cause instanceof HeartbeatException) {
      return "cannot be reached for "
          + what
          + "; check that it is running; the broker keeps retrying";
    }
    return "failed " + what + ": " + cause;
  }

  /** Returns the most informative cause, because nodes may have failed in different ways. */
  private static Throwable mostSpecificCause(Throwable thrown) {
    Throwable cause = Failures.unwrap(thrown);
    if (!(cause instanceof AllNodesFailedException all)) {
      return cause;
    }
    List<Throwable> errors = all.getAllErrors().values().stream().flatMap(List::stream).toList();
    return errors.stream()
        .filter(AuthenticationException.class::isInstance)
        .findFirst()
        .or(() ->
            errors.stream()
                .filter(error -> !(error instanceof NodeUnavailableException))
                .findFirst())
        .orElse(cause);
  }
}
