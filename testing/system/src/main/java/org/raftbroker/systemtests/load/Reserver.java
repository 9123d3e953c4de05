package org.raftbroker.systemtests.load;

import io.grpc.StatusRuntimeException;
import java.util.List;
import java.util.Random;
import org.raftbroker.proto.IncIdxRequest;
import org.raftbroker.systemtests.history.History;
import org.raftbroker.systemtests.history.Reservation;

/** Repeatedly reserves a few IDs through any node. Runs on its own thread. */
final class Reserver implements Runnable {
  private static final int MAX_CONCURRENT = 5;

  private final List<String> subjects;
  private final Nodes nodes;
  private final Pacer pace;
  private final Random random;
  private final History history;
  private final Progress progress;

  Reserver(
      List<String> subjects,
      Nodes nodes,
      Pacer pace,
      Random random,
      History history,
      Progress progress) {
    this.subjects = subjects;
    this.nodes = nodes;
    this.pace = pace;
    this.random = random;
    this.history = history;
    this.progress = progress;
  }

  @Override
  public void run() {
    while (!progress.isStopping()) {
      pace.await();
      String subject = subjects.get(random.nextInt(subjects.size()));
      int count = 1 + random.nextInt(MAX_CONCURRENT);
      IncIdxRequest request =
          IncIdxRequest.newBuilder().setSubject(subject).setCount(count).build();
      Reservation reservation = history.reservation(subject, count, System.nanoTime());
      try {
        long last =
            nodes
                .at(random.nextInt(nodes.size()))
                .broker(Retry.CALL_DEADLINE)
                .incIdx(request)
                .getNewIdx();
        reservation.attempt().acknowledged(last, System.nanoTime());
      } catch (StatusRuntimeException e) {
        // Never retry: a reservation has no key, so a second call would reserve more IDs.
        Retry.recordAndShouldRetry(reservation.attempt(), e.getStatus(), System.nanoTime());
      }
    }
  }
}
