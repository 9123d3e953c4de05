package org.raftbroker.server.logging;

import org.slf4j.LoggerFactory;
import org.slf4j.bridge.SLF4JBridgeHandler;

/** A process that writes more than its pipe and its queue hold, in every way, and then exits. */
final class LogFlood {
  static final int AUDIT_LINES = 100;

  private LogFlood() {}

  public static void main(String[] args) throws InterruptedException {
    StandardError.install();
    SLF4JBridgeHandler.removeHandlersForRootLogger();
    SLF4JBridgeHandler.install();
    String text = "x".repeat(LogQueue.MAX_BYTES / 16);
    for (int i = 0; i < AUDIT_LINES; i++) {
      LoggerFactory.getLogger("audit").info(text);
    }
    java.util.logging.Logger.getLogger("io.grpc.Sample").warning(text);
    System.err.println(text);
    Thread failing =
        new Thread(() -> {
          throw new IllegalStateException(text);
        });
    failing.start();
    failing.join();
    System.out.println("done");
  }
}
