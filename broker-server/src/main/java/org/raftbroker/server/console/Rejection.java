package org.raftbroker.server.console;

/** A console error response: an HTTP status and the message to display. */
final class Rejection extends Exception {
  private static final long serialVersionUID = 1;

  private final int status;
  private final String reason;
  private final String message;

  /**
   * Creates the error. The reason is a stable error code; the message says what is wrong, and how
   * to fix it.
   */
  Rejection(int status, String reason, String message) {
    super(message, null, false, false);
    this.status = status;
    this.reason = reason;
    this.message = message;
  }

  int status() {
    return status;
  }

  String message() {
    return message;
  }

  String reason() {
    return reason;
  }

  String json() {
    return Json.write(new Shown(reason, message));
  }

  /** The JSON body of an error response. Fields are serialized in declaration order. */
  private record Shown(String reason, String message) {}
}
