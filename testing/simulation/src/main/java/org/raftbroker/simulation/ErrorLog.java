package org.raftbroker.simulation;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.AppenderBase;
import java.util.ArrayList;
import java.util.List;
import org.slf4j.LoggerFactory;

/** Collects errors logged by the creating thread, to expose exceptions swallowed by futures. */
final class ErrorLog extends AppenderBase<ILoggingEvent> implements AutoCloseable {
  private static final Logger ROOT = (Logger) LoggerFactory.getLogger("ROOT");

  final List<String> errors = new ArrayList<>();

  private final Thread owner = Thread.currentThread();

  ErrorLog() {
    start();
    ROOT.addAppender(this);
  }

  @Override
  protected void append(ILoggingEvent event) {
    if (owner.equals(Thread.currentThread()) && event.getLevel().equals(Level.ERROR)) {
      errors.add(event.getMessage());
    }
  }

  @Override
  public void close() {
    ROOT.detachAppender(this);
  }
}
