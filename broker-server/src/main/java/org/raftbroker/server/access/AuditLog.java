package org.raftbroker.server.access;

import com.google.common.base.Ascii;
import java.util.Objects;
import java.util.function.Supplier;
import org.raftbroker.config.Address;
import org.raftbroker.message.BrokerException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes the audit log. Every successful change is logged in full. Other events are rate-limited
 * per caller and method, so that a caller without permissions cannot fill the log. Thread-safe.
 */
public final class AuditLog {
  private static final Logger log = LoggerFactory.getLogger("audit");
  private static final int MAX_REJECTIONS_PER_MINUTE = 20;
  private static final int MAX_REJECTED_CHARACTERS = 2_048;

  private final LogRateLimit samples = new LogRateLimit(1, System::nanoTime);
  private final LogRateLimit rejections =
      new LogRateLimit(MAX_REJECTIONS_PER_MINUTE, System::nanoTime);
  private final LogRateLimit authenticationFailures = new LogRateLimit(1, System::nanoTime);

  AuditLog() {}

  /** Logs a successful call. */
  public void succeeded(Caller caller, String method, Supplier<String> request) {
    write(caller, method, "OK", request.get());
  }

  /**
   * Logs a successful call, unless a call with the same caller and method was logged in the last
   * minute.
   */
  public void sampled(Caller caller, String method, Supplier<String> request) {
    if (samples.admits(caller.principal().name(), Address.networkOf(caller.address()), method)) {
      succeeded(caller, method, request);
    }
  }

  /** Logs a failed call, including a truncated copy of the request. */
  public void rejected(Caller caller, String method, Throwable cause, Supplier<String> request) {
    String outcome = outcome(cause);
    if (rejections.admits(caller.principal().name(), method, outcome)) {
      write(caller, method, outcome, Ascii.truncate(request.get(), MAX_REJECTED_CHARACTERS, "..."));
    }
  }

  /** Logs a missing, invalid, revoked or expired credential. */
  public void authenticationFailed(String address, String method, Throwable cause) {
    String outcome = outcome(cause);
    if (authenticationFailures.admits(Address.networkOf(address), method, outcome)) {
      log.atInfo()
          .addKeyValue("method", method)
          .addKeyValue("outcome", outcome)
          .addKeyValue("address", address)
          .log("authentication failed");
    }
  }

  private static String outcome(Throwable cause) {
    return Objects.toString(BrokerException.reasonOf(cause), "INTERNAL");
  }

  private static void write(Caller caller, String method, String outcome, String request) {
    log.atInfo()
        .addKeyValue("principal", caller.principal().name())
        .addKeyValue("method", method)
        .addKeyValue("outcome", outcome)
        .addKeyValue("request", request)
        .addKeyValue("address", caller.address())
        .log("administrative call");
  }
}
