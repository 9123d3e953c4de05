package org.raftbroker.server.logging;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.ConsoleAppender;
import org.raftbroker.server.logging.LogQueue.Kind;

/**
 * Renders an event on the caller's thread, and queues it as a whole for {@link StandardError}.
 * Until that is installed, it is an ordinary console appender. Thread-safe.
 *
 * <p>Public because logback instantiates it by class name.
 */
public final class StandardErrorAppender extends ConsoleAppender<ILoggingEvent> {
  @Override
  protected void append(ILoggingEvent event) {
    if (System.err instanceof StandardError err) {
      err.queue.add(getEncoder().encode(event), kind(event));
    } else {
      super.append(event);
    }
  }

  private static Kind kind(ILoggingEvent event) {
    if (event.getLoggerName().equals("audit")) {
      return Kind.AUDIT;
    }
    return event.getLevel().isGreaterOrEqual(Level.ERROR) ? Kind.ERROR : Kind.ORDINARY;
  }
}
