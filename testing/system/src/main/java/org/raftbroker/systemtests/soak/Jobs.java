package org.raftbroker.systemtests.soak;

import com.google.protobuf.ByteString;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import org.raftbroker.client.Publisher;
import org.raftbroker.systemtests.load.Pacer;

/**
 * Publishes numbered jobs, each on a new subject, no faster than workers process them. One thread
 * runs it; any thread may pause or stop it and read its count.
 */
public final class Jobs {
  public static final String GROUP = "jobs";
  public static final String SUBJECTS = "jobs.>";

  /** The job body size, chosen so that five million jobs total 20 GiB. */
  public static final int BODY_BYTES = 4_300;

  /** The maximum number of unfinished jobs. They fill about a twelfth of a 1 GiB disk. */
  private static final int MAX_BACKLOG = 20_000;

  private static final Duration MAX_STANDSTILL = Duration.ofMinutes(3);
  private static final Duration POLL = Duration.ofMillis(20);

  private final JobBoard board;
  private final List<Integer> open = new ArrayList<>();
  private final CompletableFuture<Void> rejected = new CompletableFuture<>();
  private volatile int published;
  private volatile boolean paused;
  private volatile boolean stopped;

  public Jobs(JobBoard board) {
    this.board = board;
  }

  /** Extracts the job number from a message body. */
  static int number(ByteString body) {
    return body.asReadOnlyByteBuffer().getInt();
  }

  /** Publishes until the limit is reached or {@link #stop} is called, then waits for all jobs. */
  public void run(Publisher publisher, Pacer pace, int limit, long seed)
      throws InterruptedException, ExecutionException, TimeoutException {
    SplittableRandom random = new SplittableRandom(seed);
    byte[] body = new byte[BODY_BYTES];
    for (int job = 0; job < limit && !stopped; job++) {
      while (paused && !stopped) {
        Thread.sleep(POLL.toMillis()); // paused while a restarted node catches up
      }
      pace.await();
      awaitFewerThan(MAX_BACKLOG);
      random.nextBytes(body);
      ByteBuffer.wrap(body).putInt(job);
      open.add(job);
      var _ =
          publisher
              .publish("jobs." + job, ByteString.copyFrom(body))
              .exceptionally(failure -> {
                rejected.completeExceptionally(failure);
                return 0L;
              });
      published = job + 1;
    }
    awaitFewerThan(1);
  }

  private void awaitFewerThan(int jobs)
      throws InterruptedException, ExecutionException, TimeoutException {
    long deadlineNanos = System.nanoTime() + MAX_STANDSTILL.toNanos();
    while (open.size() >= jobs && !rejected.isDone()) {
      if (System.nanoTime() - deadlineNanos > 0) {
        throw new TimeoutException(
            "%s jobs are still not done after %s s; the first is jobs.%s"
                .formatted(open.size(), MAX_STANDSTILL.toSeconds(), open.get(0)));
      }
      Thread.sleep(POLL.toMillis()); // poll: workers mark jobs in a shared file
      open.removeIf(board::isDone);
    }
    if (rejected.isDone()) {
      rejected.get();
    }
  }

  public void setPaused(boolean paused) {
    this.paused = paused;
  }

  public void stop() {
    stopped = true;
  }

  public int published() {
    return published;
  }
}
