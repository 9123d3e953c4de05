package org.raftbroker.raft.control;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchIOException;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import java.io.IOException;
import java.nio.channels.ClosedByInterruptException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.cluster.replica.ReplicaState;
import org.raftbroker.raft.replica.Quarantine;
import org.slf4j.LoggerFactory;

final class ReplicaLifecycleTest {
  @TempDir Path directory;

  @Test
  void failedVoterKeepsItsFirstProblemUntilItRestarts() throws IOException {
    ReplicaLifecycle replica = startProcess();

    replica.fail("the disk is full", null);
    replica.fail("the log is closed", null);

    assertThat(replica.status().state()).isEqualTo(ReplicaState.FAILED);
    assertThat(replica.status().problem()).isEqualTo("the disk is full");
    replica.reset();
    replica.startVoter();
    assertThat(replica.status().state()).isEqualTo(ReplicaState.VOTER);
  }

  @Test
  void corruptReplicaDoesNotBecomeAVoterByRestarting() throws IOException {
    ReplicaLifecycle replica = startProcess();
    replica.fail("bad checksum", null);
    replica.quarantine();

    replica.reset();
    replica.startVoter();

    assertThat(replica.status().state()).isEqualTo(ReplicaState.QUARANTINED);
    assertThat(startProcess().status().state()).isEqualTo(ReplicaState.QUARANTINED);
    assertThat(startProcess().status().problem()).contains("bad checksum");
  }

  @Test
  void learnerIsPromotedOnlyWithAnIntactCopy() throws IOException {
    ReplicaLifecycle replica = startProcess();
    replica.create();
    replica.advanceTo(Quarantine.Step.REJOINING);

    replica.fail("bad snapshot", null);
    replica.quarantine();

    assertThat(replica.promote()).isFalse();
    replica.advanceTo(Quarantine.Step.REJOINING);
    replica.startLearner();
    assertThat(replica.promote()).isTrue();
    assertThat(replica.status()).isEqualTo(startProcess().status());
  }

  @Test
  void problemNamesAnUnreadableMarker() throws IOException {
    ReplicaLifecycle replica = startProcess();
    Path marker = Files.createFile(directory.resolve("marker"));

    replica.fail("cannot start", catchIOException(replica::resumeRebuild));

    assertThat(replica.status().problem()).contains(marker.toString());
  }

  @Test
  void interruptedStartIsNotLoggedAsAnError() throws IOException {
    ReplicaLifecycle replica = startProcess();
    Logger logger = (Logger) LoggerFactory.getLogger(ReplicaLifecycle.class);
    ListAppender<ILoggingEvent> logged = new ListAppender<>();
    logged.start();
    logger.addAppender(logged);
    try {
      Thread.currentThread().interrupt();
      replica.fail("cannot start", new ClosedByInterruptException());
    } finally {
      Thread.interrupted();
      logger.detachAppender(logged);
    }

    assertThat(logged.list).noneMatch(event -> event.getLevel().equals(Level.ERROR));
  }

  private ReplicaLifecycle startProcess() throws IOException {
    var replica = new ReplicaLifecycle(0, new Quarantine(directory.resolve("marker")));
    if (!replica.resumeRebuild()) {
      replica.startVoter();
    }
    return replica;
  }
}
