package org.raftbroker.server.access;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.slf4j.LoggerFactory;

final class AuditLogTest {
  private static final BrokerException REVOKED =
      new BrokerException(Reason.CREDENTIAL_INVALID, "revoked");

  private final Logger logger = (Logger) LoggerFactory.getLogger("audit");
  private final ListAppender<ILoggingEvent> lines = new ListAppender<>();
  private long now;
  private final AuditLog audit = new AuditLog(() -> now);

  @BeforeEach
  void capture() {
    lines.start();
    logger.setLevel(Level.INFO);
    logger.setAdditive(false);
    logger.addAppender(lines);
  }

  @AfterEach
  void restore() {
    logger.detachAppender(lines);
    logger.setAdditive(true);
  }

  @Test
  void logsRepeatedAuthenticationFailuresOncePerMinute() {
    for (int second = 0; second < 150; second++) {
      now = TimeUnit.SECONDS.toNanos(second);
      audit.authenticationFailed("127.0.0.2", "Publish", REVOKED);
    }

    assertThat(lines.list).hasSize(3);
  }

  @Test
  void manyAddressesCannotFillTheLog() {
    for (int i = 0; i < 5 * AuditLog.MAX_KEYS; i++) {
      audit.authenticationFailed("::" + i, "Publish", REVOKED);
    }

    assertThat(lines.list).hasSize(AuditLog.MAX_KEYS + 1);
  }
}
