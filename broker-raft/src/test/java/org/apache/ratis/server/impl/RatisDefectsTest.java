package org.apache.ratis.server.impl;

import static org.apache.ratis.server.impl.StockRatis.OTHER;
import static org.apache.ratis.server.impl.StockRatis.SELF;
import static org.apache.ratis.server.impl.StockRatis.TERM;
import static org.apache.ratis.server.impl.StockRatis.eventually;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.TimeUnit;
import jdk.jfr.Recording;
import jdk.jfr.consumer.RecordingFile;
import org.apache.ratis.proto.RaftProtos.FileChunkProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto.SnapshotChunkProto;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.protocol.exceptions.ChecksumException;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.impl.StockRatis.ManualAppender;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLogIOException;
import org.apache.ratis.util.AwaitForSignal;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * Reproduces the Ratis defects that the broker works around. Each test passes while its defect
 * exists, and its failure message names the workaround to remove. See {@code docs/design/ratis.md}.
 */
@Execution(ExecutionMode.CONCURRENT) // Ratis idles for a second whenever it closes a log
@Tag("slow")
class RatisDefectsTest {
  private static final String OPEN_SEGMENT = "current/log_inprogress_0";

  @TempDir Path directory;
  private StockRatis ratis;

  @BeforeEach
  void startFollower() throws IOException {
    ratis = new StockRatis(directory);
    ratis.start();
  }

  @AfterEach
  void closeServer() throws IOException {
    ratis.close();
  }

  @Test
  void losesSignalSentBeforeWait() throws InterruptedException {
    AwaitForSignal commits = new AwaitForSignal("commits");

    commits.signal();

    assertThat(commits.await(1, TimeUnit.MILLISECONDS))
        .as(ifFixed("delete CommitSignal"))
        .isFalse();
  }

  @Test
  void retainsEveryUnappliedEntry() throws IOException {
    int entries = RaftServerConfigKeys.Write.ELEMENT_LIMIT_DEFAULT + 1;

    ratis.append(0, entries);

    assertThat(ratis.division().getTransactionManager().getMap().size())
        .as(ifFixed("reconsider ApplyWindow"))
        .isEqualTo(entries);
  }

  @Test
  void servesRepeatedReadWithoutQuorum() throws IOException {
    ratis.becomeLeader();
    var first = ratis.read();
    assertThat(first).isNotDone();
    ratis.appender(OTHER).acknowledge();
    assertThat(first).succeedsWithin(StockRatis.TIMEOUT).matches(RaftClientReply::isSuccess);

    var unconfirmed = ratis.read();

    eventually(
        ifFixed("replace ReadIndex with Ratis' linearizable reads"),
        () -> unconfirmed.isDone() && unconfirmed.join().isSuccess());
  }

  @Test
  void appenderIsUnusableAfterFailedRead() throws IOException {
    ratis.becomeLeader();
    ManualAppender appender = ratis.appender(OTHER);
    appender.getFollower().setNextIndex(0);
    appender.failNextReadOf(1);
    assertThatThrownBy(() -> appender.newAppendEntriesRequest(0, false))
        .isInstanceOf(RaftLogIOException.class);

    Throwable retry = catchThrowable(() -> appender.newAppendEntriesRequest(1, false));

    assertThat(retry)
        .as(ifFixed("delete LogSender.newAppendEntriesRequest"))
        .hasMessageContaining("buffer has 1 elements");
  }

  @Test
  void promotesEmptyLearnerWhoseAppenderFailed() throws IOException {
    ratis.becomeLeader();
    RaftPeer learner = StockRatis.peer("learner");
    var _ =
        ratis
            .division()
            .setConfigurationAsync(
                new SetConfigurationRequest(
                    ClientId.randomId(),
                    SELF.getId(),
                    ratis.groupId,
                    0,
                    List.of(SELF, OTHER, learner)));
    ManualAppender appender = ratis.appender(learner);

    // Ratis calls restart() after an appender has thrown an exception.
    appender.getLeaderState().restart(appender);
    // Trigger the periodic progress check without advancing the learner's match index.
    appender.getLeaderState().onFollowerSuccessAppendEntries(appender.getFollower());

    eventually(
        ifFixed("delete the step that re-adds a promoted replica that receives no entries"),
        () -> ratis.division().getRaftConf().getCurrentPeers().contains(learner));
  }

  @Test
  void rejectsLogWithTornLastEntry() throws IOException {
    ratis.append(0, 2);
    ratis.stop();
    // The end of the last entry did not reach the preallocated, zero-filled file.
    Path segment = ratis.file(OPEN_SEGMENT);
    byte[] complete = Files.readAllBytes(segment);
    byte[] written = Arrays.copyOf(complete, complete.length - 512);
    Files.write(segment, Arrays.copyOf(written, 2 * complete.length));

    Throwable failure = catchThrowable(ratis::start);

    assertThat(failure)
        .as(ifFixed("delete the truncation of torn entries in LogFiles and LogScan"))
        .hasRootCauseInstanceOf(ChecksumException.class);
  }

  @Test
  void cannotAppendToLogThatEndsBeforeSnapshot() throws IOException {
    ratis.append(0, 2);
    ratis.stop();
    ratis.setSnapshotIndex(10);
    ratis.start();

    Throwable failure = catchThrowable(() -> ratis.append(11, 1));

    assertThat(failure)
        .as(ifFixed("delete LogFiles.dropIfBehind"))
        .hasMessageContaining("gap between entries");
  }

  @Test
  void keepsStorageLockedAfterFailedStart() throws IOException {
    ratis.append(0, 1);
    ratis.stop();
    Files.writeString(ratis.file(OPEN_SEGMENT), "not a log segment");

    assertThatThrownBy(ratis::start).hasStackTraceContaining("Failed to initRaftLog");

    try (FileChannel lock =
        FileChannel.open(
            ratis.file("in_use.lock"), StandardOpenOption.CREATE, StandardOpenOption.WRITE)) {
      assertThat(catchThrowable(lock::tryLock))
          .as(ifFixed("stop deleting in_use.lock in RatisReplica"))
          .isInstanceOf(OverlappingFileLockException.class);
    }
  }

  @Test
  void acceptsCorruptTerm() throws IOException {
    ratis.append(0, 1);
    ratis.stop();
    Path metadata = ratis.file("current/raft-meta");
    Files.writeString(metadata, Files.readString(metadata).replace("term=" + TERM, "term=1"));

    Throwable failure = catchThrowable(ratis::start);

    String advice = ifFixed("delete TermRecord, provided that Ratis also fsyncs its directories");
    assertThat(failure).as(advice).isNull();
    assertThat(ratis.division().getInfo().getCurrentTerm()).as(advice).isEqualTo(1);
  }

  @Test
  void doesNotFsyncDirectoryOfNewFiles() throws IOException {
    Path events = directory.resolve("fsyncs.jfr");

    try (Recording recording = new Recording()) {
      recording.enable("jdk.FileForce").withoutThreshold();
      recording.start();
      ratis.append(0, 1); // replaces raft-meta and creates a segment
      recording.stop();
      recording.dump(events);
    }

    List<String> synced =
        RecordingFile.readAllEvents(events).stream()
            .filter(event -> event.hasField("path"))
            .map(event -> event.getString("path"))
            .toList();
    assertThat(synced).contains(ratis.file(OPEN_SEGMENT).toString());
    assertThat(synced)
        .as(ifFixed("review the directory fsyncs in RatisReplica and SnapshotDirectory"))
        .doesNotContain(ratis.file("current").toString());
  }

  @Test
  void leaksInterruptedSnapshotTransfer() throws IOException {
    var chunk =
        SnapshotChunkProto.newBuilder()
            .setRequestId("interrupted")
            .setTermIndex(TermIndex.valueOf(TERM, 10).toProto())
            .addFileChunks(FileChunkProto.newBuilder().setFilename("sm/partial"));
    var request =
        InstallSnapshotRequestProto.newBuilder()
            .setServerRequest(ratis.header())
            .setLeaderTerm(TERM)
            .setSnapshotChunk(chunk)
            .build();
    assertThat(ratis.division().installSnapshot(request).getServerReply().getSuccess()).isTrue();

    ratis.stop();
    ratis.start();

    assertThat(ratis.file("tmp"))
        .as(ifFixed("delete SnapshotDirectory.deleteInterrupted"))
        .isDirectoryRecursivelyContaining("glob:**/partial");
  }

  private static String ifFixed(String advice) {
    return "Ratis appears to have fixed this defect; " + advice;
  }
}
