package org.raftbroker.raft.transfer;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatIOException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.proto.cluster.ListSnapshotRequest;
import org.raftbroker.proto.cluster.ReadSnapshotRequest;
import org.raftbroker.proto.cluster.SnapshotChunk;
import org.raftbroker.proto.cluster.SnapshotListing;

/** Runs most downloads on the calling thread. A file's content is its name, in four-byte chunks. */
final class SnapshotDownloadTest {
  @TempDir Path directory;

  private final Map<String, List<String>> filesByMember =
      new HashMap<>(
          Map.of("n1", List.of("0001.sst", "0002.sst", "0003.sst"), "n2", List.of("0001.sst")));
  private final List<String> reads = new CopyOnWriteArrayList<>();
  private final List<String> resumed = new CopyOnWriteArrayList<>();
  private final Semaphore extraThreads = new Semaphore(1);
  private Executor threads = Runnable::run;
  private int keptReads;
  private long index = 10;
  private long roomBytes = 1_000;
  private long nanos;
  private long nanosPerListing;

  /** Runs before each chunk is sent, with the number of chunks so far. May corrupt the chunk. */
  private Fault fault = (sent, chunk) -> chunk;

  private SnapshotDownload download;

  private interface Fault {
    SnapshotChunk apply(int sent, SnapshotChunk chunk) throws IOException;
  }

  @BeforeEach
  void start() throws IOException {
    // A rate of one byte per second, without the waiting.
    AtomicLong throttleNanos = new AtomicLong();
    var context =
        new SnapshotDownload.Context(
            new Members(),
            new CatchUpThrottle(1, () -> throttleNanos.addAndGet(TimeUnit.HOURS.toNanos(1))),
            new SnapshotReservations(() -> roomBytes, () -> nanos),
            () -> nanos,
            task -> threads.execute(task),
            extraThreads);
    download = new SnapshotDownload(0, directory.resolve("tmp/download"), context);
  }

  @Test
  void brokenConnectionCostsNothing() throws IOException {
    AtomicBoolean breaks = new AtomicBoolean(true);
    fault =
        (sent, chunk) -> {
          if (sent == 3 && breaks.getAndSet(false)) {
            throw new IOException("connection reset");
          }
          return chunk;
        };

    download.request("n1", 10);

    assertThat(reads).hasSize(6).doesNotHaveDuplicates();
    assertThat(resumed).containsExactly("", "snapshot 10");
    assertInstalls("0001.sst", "0002.sst", "0003.sst");
  }

  @Test
  void receivesAsManyFilesAtOnceAsTheNodeHasThreads() throws IOException {
    Semaphore responses = new Semaphore(0);
    fault =
        (_, chunk) -> {
          responses.acquireUninterruptibly();
          return chunk;
        };
    threads = Thread.ofPlatform().daemon()::start;

    download.request("n1", 10);
    awaitWaitingReads(responses, 1);
    responses.release();

    awaitWaitingReads(responses, 2);
    responses.release(5);
    await().until(() -> download.progress().getComplete() && extraThreads.availablePermits() == 1);
    assertThat(reads).hasSize(6).doesNotHaveDuplicates();
    assertInstalls("0001.sst", "0002.sst", "0003.sst");
  }

  /**
   * Regression test: on a slow uplink, four chunks delayed heartbeats until the leader was lost.
   */
  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void requestsOneChunkAtATimeOnceTheLinkIsSlow(boolean timesOut) throws IOException {
    Semaphore responses = new Semaphore(1);
    AtomicInteger calls = new AtomicInteger();
    CyclicBarrier bothAreLate = new CyclicBarrier(2, () -> nanos += TimeUnit.SECONDS.toNanos(1));
    fault =
        (_, chunk) -> {
          int call = calls.incrementAndGet();
          if (call == 2 || call == 3) {
            assertThatCode(bothAreLate::await).doesNotThrowAnyException();
            if (timesOut) {
              throw new IOException("read timed out");
            }
          } else {
            responses.acquireUninterruptibly();
          }
          return chunk;
        };
    threads = Thread.ofPlatform().daemon()::start;

    download.request("n1", 10);

    awaitWaitingReads(responses, 1);
    assertThat(calls).hasValue(4);
    responses.release(5);
    await().until(() -> download.progress().getComplete());
    assertInstalls("0001.sst", "0002.sst", "0003.sst");
  }

  /** A late chunk could otherwise be appended to a file that another thread has resumed. */
  @Test
  void nextListingWaitsForAllThreads() throws IOException {
    Semaphore lateResponse = new Semaphore(0);
    AtomicInteger calls = new AtomicInteger();
    fault =
        (_, chunk) -> {
          switch (calls.incrementAndGet()) {
            case 2 -> lateResponse.acquireUninterruptibly();
            case 3 -> throw new IOException("connection reset");
            default -> {}
          }
          return chunk;
        };
    threads = Thread.ofPlatform().daemon()::start;

    download.request("n1", 10);

    await().during(Duration.ofMillis(500)).until(() -> calls.get() == 3 && resumed.size() == 1);
    lateResponse.release();
    await().until(() -> download.progress().getComplete());
    assertThat(reads).as("the late chunk counts").hasSize(6).doesNotHaveDuplicates();
    assertInstalls("0001.sst", "0002.sst", "0003.sst");
  }

  @Test
  void usesAThreadThatAnotherDownloadHasReleased() {
    extraThreads.drainPermits();
    AtomicInteger started = new AtomicInteger();
    threads =
        task -> {
          started.incrementAndGet();
          task.run();
        };
    fault =
        (sent, chunk) -> {
          extraThreads.release(sent == 0 ? 1 : 0);
          return chunk;
        };

    download.request("n1", 10);

    assertThat(started).as("the download's own thread, and one more").hasValue(2);
  }

  @Test
  void threadThatCannotStartCostsNeitherFilesNorItsPermit() throws IOException {
    AtomicInteger started = new AtomicInteger();
    threads =
        task -> {
          if (started.incrementAndGet() > 1) {
            throw new OutOfMemoryError("unable to create native thread");
          }
          task.run();
        };

    assertThatThrownBy(() -> download.request("n1", 10)).hasCauseInstanceOf(OutOfMemoryError.class);

    assertThat(extraThreads.availablePermits()).isOne();
    assertInstalls("0001.sst", "0002.sst", "0003.sst");
  }

  @Test
  void chunkThatChangedInTransitIsReadAgain() throws IOException {
    fault =
        (sent, chunk) ->
            sent == 1 ? chunk.toBuilder().setData(ByteString.copyFromUtf8("evil")).build() : chunk;

    download.request("n1", 10);

    assertInstalls("0001.sst", "0002.sst", "0003.sst");
  }

  @Test
  void restartAndElectionCostOnlyTheIncompleteFile() throws IOException {
    interruptAfter(3);
    download.close();
    start();

    download.request("n2", 10);

    assertThat(reads)
        .containsExactly("n1 0002.sst 0", "n1 0002.sst 4", "n1 0003.sst 0", "n1 0003.sst 4");
    assertInstalls("0001.sst", "0002.sst", "0003.sst");
  }

  @Test
  void laterSnapshotCostsOnlyItsNewFiles() throws IOException {
    download.request("n1", 10);
    reads.clear();
    index = 20;
    filesByMember.put("n1", List.of("0001.sst", "0004.sst"));

    download.request("n1", 15);

    assertThat(reads).containsExactly("n1 0004.sst 0", "n1 0004.sst 4");
    assertThat(download.progress().getReceivedBytes()).isEqualTo(16);
    assertInstalls("0001.sst", "0004.sst");
  }

  /** Regression test: a download never ended while its source kept rewriting files. */
  @Test
  void largeSetbackMakesTheSourceKeepItsNextSnapshot() throws IOException {
    interruptAfter(4);
    filesByMember.put("n1", List.of("0003.sst", "0004.sst", "0005.sst"));
    interruptAfter(2);

    download.request("n1", 10);

    assertThat(keptReads).isEqualTo(6);
    assertInstalls("0003.sst", "0004.sst", "0005.sst");
  }

  @Test
  void smallSetbackDoesNotDelayTheSourcesErasure() throws IOException {
    interruptAfter(4);
    filesByMember.put("n1", List.of("0002.sst", "0003.sst", "0004.sst"));

    download.request("n1", 10);

    assertThat(keptReads).isZero();
    assertInstalls("0002.sst", "0003.sst", "0004.sst");
  }

  @Test
  void waitsForALostSourceAsLongAsStartingOverWouldTake() throws IOException {
    interruptAfter(3);
    filesByMember.remove("n1");
    filesByMember.put("n2", List.of("0001.sst", "0002.sst", "0003.sst"));

    download.request("n2", 10);

    assertThat(Duration.ofNanos(nanos)).isBetween(Duration.ofSeconds(12), Duration.ofSeconds(20));
    assertThat(reads).hasSize(6).allMatch(read -> read.startsWith("n2"));
    assertThat(keptReads).as("another source is no setback").isZero();
    assertInstalls("0001.sst", "0002.sst", "0003.sst");
  }

  @Test
  void receivesNothingIfTheSnapshotDoesNotFit() {
    roomBytes = 23;
    fault =
        (sent, chunk) -> {
          throw new AssertionError("a chunk was read");
        };
    nanosPerListing = TimeUnit.SECONDS.toNanos(30);

    download.request("n1", 10);

    assertThat(download.progress().getComplete()).isFalse();
  }

  @Test
  void incompleteSnapshotIsNotInstalledAndCanBeDiscarded() throws IOException {
    interruptAfter(3);

    assertThatIOException().isThrownBy(() -> download.linkInto(directory.resolve("sm"), index));
    download.discard();

    assertThat(directory.resolve("tmp/download")).doesNotExist();
    assertThat(download.progress().getReceivedBytes()).isZero();
  }

  @Test
  void rejectsAFileNameWithAPath() {
    filesByMember.put("n1", List.of("../0001.sst"));
    nanosPerListing = TimeUnit.SECONDS.toNanos(30);

    download.request("n1", 10);

    assertThat(reads).isEmpty();
  }

  private static void awaitWaitingReads(Semaphore responses, int count) {
    await().during(Duration.ofMillis(200)).until(() -> responses.getQueueLength() == count);
  }

  private void interruptAfter(int chunks) {
    fault =
        (sent, chunk) -> {
          if (sent == chunks - 1) {
            download.pause();
          }
          return chunk;
        };
    download.request("n1", 10);
    fault = (sent, chunk) -> chunk;
    reads.clear();
  }

  private void assertInstalls(String... names) throws IOException {
    assertThat(download.progress().getComplete()).isTrue();
    Path target = directory.resolve("sm");
    download.linkInto(target, index);
    assertThat(target.toFile().list()).containsExactlyInAnyOrder(names);
    Stream.of(names).forEach(name -> assertThat(target.resolve(name)).hasContent(name));
  }

  private final class Members implements SnapshotDownload.Sources {
    @Override
    public SnapshotListing list(String memberId, ListSnapshotRequest request) throws IOException {
      List<String> names = files(memberId);
      nanos += nanosPerListing;
      var listing = SnapshotListing.newBuilder().setName("snapshot " + index).setIndex(index);
      resumed.add(request.getResumedSnapshot());
      for (String name : names) {
        listing
            .addFilesBuilder()
            .setName(name)
            .setTag("%032x".formatted((memberId + name).hashCode()))
            .setBytes(name.length());
      }
      return listing.build();
    }

    @Override
    public SnapshotChunk read(String memberId, ReadSnapshotRequest request) throws IOException {
      String name = request.getFile().getName();
      assertThat(files(memberId)).contains(name);
      int offset = (int) request.getOffset();
      ByteString data =
          ByteString.copyFromUtf8(name.substring(offset, Math.min(offset + 4, name.length())));
      SnapshotChunk chunk = fault.apply(reads.size(), SnapshotDownload.chunk(data));
      reads.add(memberId + " " + name + " " + offset);
      keptReads += request.getKeepSnapshot() ? 1 : 0;
      return chunk;
    }

    private List<String> files(String memberId) throws IOException {
      List<String> names = filesByMember.get(memberId);
      if (names == null) {
        nanos += TimeUnit.SECONDS.toNanos(5);
        throw new IOException("connect timed out");
      }
      return names;
    }
  }
}
