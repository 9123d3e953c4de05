package org.raftbroker.cli.framework;

import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.util.Map;
import javax.net.ssl.SSLException;
import org.jspecify.annotations.Nullable;
import org.raftbroker.client.BrokerClientException;

/**
 * A failed command, printed as one line: {@code error: CODE REASON message (hint)}. Code and reason
 * come from the API. If the server gave no reason, this tool supplies its own: CONNECT, TLS,
 * CONNECTION_LOST, TIMEOUT, NOT_A_BROKER. Commands that move replicas may also report
 * SERVER_TOO_OLD, MOVE_CHANGED or STILL_MOVING.
 */
public final class Failure extends RuntimeException {
  private static final long serialVersionUID = 1L;

  /** Hints for errors whose message does not already say how to fix them. */
  private static final Map<String, String> HINTS =
      Map.ofEntries(
          Map.entry("CONNECT", "is the node running? see --server"),
          Map.entry("TLS", "see --tls-ca, --tls-cert"),
          Map.entry(
              "CONNECTION_LOST",
              "the command may have taken effect; a secured node requires --tls-ca"),
          Map.entry("CREDENTIAL_MISSING", "see --token-file, --tls-cert"),
          Map.entry("TIMEOUT", "the command may have taken effect; see --timeout"),
          Map.entry("NOT_A_BROKER", "is this the gRPC port of a RaftBroker node? see --server"),
          Map.entry("SERVER_TOO_OLD", "upgrade the nodes"),
          Map.entry(
              "STILL_MOVING",
              "the operation continues in the background; see 'brokerctl cluster' and"
                  + " --wait-timeout"),
          Map.entry("MOVE_CHANGED", "see 'brokerctl cluster'"),
          Map.entry("NO_QUORUM", "see 'brokerctl cluster' for which nodes are down"),
          Map.entry("TIMED_OUT", "the command may have taken effect; see --timeout"),
          Map.entry("REPLICA_UNAVAILABLE", "see 'brokerctl cluster' for the cause"),
          Map.entry("SHUTTING_DOWN", "specify other nodes in --server"));

  private final String code;
  private final String reason;
  private final String text;
  private final int exitCode;

  public Failure(String code, String reason, String message, int exitCode) {
    this(code, reason, message, exitCode, null);
  }

  private Failure(
      String code, String reason, String message, int exitCode, @Nullable Throwable cause) {
    super(message, cause);
    this.text = message;
    this.code = code;
    this.reason = reason;
    this.exitCode = exitCode;
  }

  public static Failure usage(String message) {
    return new Failure("USAGE", "", message, ExitCode.USAGE);
  }

  /** Converts a client exception from a call or a streamed message to a command failure. */
  public static Failure of(BrokerClientException e) {
    boolean serverMessage = !e.reason().isEmpty();
    return new Failure(
        e.code().name(),
        serverMessage ? e.reason() : localReason(e),
        serverMessage ? output(e) : localMessage(e),
        exit(e),
        e);
  }

  public int exitCode() {
    return exitCode;
  }

  public String code() {
    return code;
  }

  public String reason() {
    return reason;
  }

  /** Returns the error message without the code, reason and hint. */
  public String text() {
    return text;
  }

  public String line() {
    String hint = HINTS.getOrDefault(reason, "");
    return "error: "
        + code
        + (reason.isEmpty() ? "" : " " + reason)
        + " "
        + text
        + (hint.isEmpty() ? "" : " (" + hint + ")");
  }

  private static String output(BrokerClientException e) {
    String output = e.description().isEmpty() ? "no description" : e.description();
    return e.retryAfter()
        .map(delay -> output + "; retry after " + delay.toMillis() / 1e3 + " s")
        .orElse(output);
  }

  private static String localReason(BrokerClientException e) {
    return switch (e.code()) {
      case UNAVAILABLE -> isTlsError(e) ? "TLS" : e.neverSent() ? "CONNECT" : "CONNECTION_LOST";
      case CANCELLED, UNKNOWN -> "CONNECTION_LOST";
      case DEADLINE_EXCEEDED -> "TIMEOUT";
      case UNIMPLEMENTED -> "NOT_A_BROKER";
      // The transport reports an HTTP/2 exception if the server speaks another protocol, for
      // example on a node's HTTP port.
      case INTERNAL -> e.description().startsWith("http2 exception") ? "NOT_A_BROKER" : "";
      default -> "";
    };
  }

  private static String localMessage(BrokerClientException e) {
    return switch (localReason(e)) {
      case "CONNECT" -> "cannot connect to " + e.node() + ": " + deepest(e);
      case "TLS" -> "cannot establish a TLS connection to " + e.node() + ": " + deepest(e);
      case "CONNECTION_LOST" -> "the connection to " + e.node() + " was lost: " + deepest(e);
      case "TIMEOUT" -> "request to " + e.node() + " timed out";
      default -> e.node() + " said: " + output(e);
    };
  }

  private static boolean isTlsError(BrokerClientException e) {
    for (Throwable cause = e.getCause(); cause != null; cause = cause.getCause()) {
      if (cause instanceof SSLException) {
        return true;
      }
    }
    return false;
  }

  private static String deepest(BrokerClientException e) {
    String message = e.description();
    for (Throwable cause = e.getCause(); cause != null; cause = cause.getCause()) {
      if (cause.getMessage() != null && !(cause instanceof StatusRuntimeException)) {
        message = cause.getMessage();
      }
    }
    return message.isEmpty() ? e.code().name() : message;
  }

  private static int exit(BrokerClientException e) {
    if (e.isOutage()) {
      return ExitCode.UNAVAILABLE;
    }
    return e.code() == Status.Code.NOT_FOUND ? ExitCode.NOT_FOUND : ExitCode.REJECTED;
  }
}
