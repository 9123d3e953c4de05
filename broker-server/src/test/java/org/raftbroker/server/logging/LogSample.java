package org.raftbroker.server.logging;

import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.bridge.SLF4JBridgeHandler;

/** The process whose log {@link LogFormatTest} checks. */
final class LogSample {
  private LogSample() {}

  public static void main(String[] args) {
    StandardError.install();
    SLF4JBridgeHandler.removeHandlersForRootLogger();
    SLF4JBridgeHandler.install();
    Logger log = LoggerFactory.getLogger("org.raftbroker.server.Sample");
    log.atInfo().addKeyValue("shard", 2).addKeyValue("reason", "no quorum").log("leader lost");
    log.atDebug().log("one request");
    LoggerFactory.getLogger("org.apache.ratis.server.RaftServer").info("chatter of a library");
    java.util.logging.Logger.getLogger("io.grpc.Sample").info("chatter of a library");
    java.util.logging.Logger.getLogger("io.grpc.Sample").warning("transport failed");
    log.atError()
        .addKeyValue("shard", 0)
        .setCause(new IllegalStateException("broken"))
        .log("shard stopped");
  }
}
