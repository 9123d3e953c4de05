package org.raftbroker.systemtests;

import com.google.protobuf.ByteString;
import java.io.PrintStream;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.IntFunction;
import java.util.function.IntToLongFunction;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.Publisher;
import org.raftbroker.client.Worker;
import org.raftbroker.client.WorkerOptions;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.admin.GroupDescription;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.systemtests.cluster.LocalCluster;

/** Verifies that a group's cost depends on its pending work, not on its total subject count. */
record Reminders(LocalCluster cluster, BrokerClient client, PrintStream out) {
  private static final String GROUP = "reminders";
  private static final Duration TIMEOUT = Duration.ofMinutes(5);
  private static final int FAR = 150_000;
  private static final int NEAR = 12_000;
  private static final int WAITING = 1_000;
  private static final long MAX_LATE_MILLIS = 100;

  boolean passes(int settledSubjects) throws InterruptedException {
    client.groups().create(GROUP, GroupSettings.newBuilder().addSubjects("r.>").build()).join();
    settle(settledSubjects);
    publish(FAR, i -> "r.far." + i, i -> Duration.ofDays(1).toMillis());
    boolean areOnTime = areOnTime();
    return oldestGoesFirst() && areOnTime;
  }

  /** Checks that a due job overtakes the reminders of its subject, also after a leader change. */
  boolean blockNoJob(int reminders) throws InterruptedException {
    client
        .groups()
        .create(GROUP, GroupSettings.newBuilder().addSubjects("mail").setUnordered(true).build())
        .join();
    publish(reminders, i -> "mail", i -> Duration.ofDays(1).toMillis());
    boolean passes = jobOvertakes("at first", reminders);
    cluster.killLeader(0);
    cluster.leaderOf(0);
    return jobOvertakes("after a leader change", reminders) && passes;
  }

  private boolean jobOvertakes(String when, int reminders) throws InterruptedException {
    publish(1, i -> "mail", i -> 0);
    long beginNanos = System.nanoTime();
    var jobs = client.receive(GROUP, 1, TIMEOUT);
    long millis = millisSince(beginNanos);
    jobs.get(0).ack().join();
    long delayed = client.groups().describe(GROUP).join().getDelayed();
    return report(
        millis < 1_000 && delayed == reminders,
        "%s, a due job arrived in %s ms behind %,d delayed messages"
            .formatted(when, millis, delayed));
  }

  private void settle(int subjects) throws InterruptedException {
    try (Worker worker =
        client.consume(WorkerOptions.of(GROUP).withConcurrency(1_000), delivery -> {})) {
      publish(subjects, i -> "r.done." + i, i -> 0);
      while (client.groups().describe(GROUP).join().getBacklog() > 0) {
        TimeUnit.SECONDS.sleep(1); // poll interval
      }
      worker.drain();
    }
  }

  /** Checks that reminders are delivered on time when 1,000 become due per second. */
  private boolean areOnTime() throws InterruptedException {
    BlockingQueue<Long> arrivals = new LinkedBlockingQueue<>();
    List<Long> lateMillis = new ArrayList<>();
    try (Worker worker =
        client.consume(
            WorkerOptions.of(GROUP).withConcurrency(200),
            delivery ->
                arrivals.add(
                    System.currentTimeMillis() - delivery.message().getDeliverAtMillis()))) {
      long firstMillis = System.currentTimeMillis() + 20_000;
      publish(NEAR, i -> "r.near." + i, i -> firstMillis + i - System.currentTimeMillis());
      while (lateMillis.size() < NEAR) {
        lateMillis.add(next(arrivals));
      }
      worker.drain();
    }
    lateMillis.sort(null);
    long p99 = lateMillis.get(NEAR * 99 / 100);
    return report(
        p99 <= MAX_LATE_MILLIS,
        "lateness of %,d reminders, with %,d others due much later: p50 %s ms, p99 %s ms (target %s), max %s ms"
            .formatted(
                NEAR,
                FAR,
                lateMillis.get(NEAR / 2),
                p99,
                MAX_LATE_MILLIS,
                lateMillis.get(NEAR - 1)));
  }

  private boolean oldestGoesFirst() throws InterruptedException {
    publish(1, i -> "r.z", i -> 0);
    publish(WAITING - 1, i -> "r.a" + i, i -> 0);
    long beginNanos = System.nanoTime();
    GroupDescription group = client.groups().describe(GROUP).join();
    boolean isCounted =
        report(
            group.getBacklog() == FAR + WAITING && group.getOldestSubject().equals("r.z"),
            "right after the last publish, the backlog is %,d and its oldest subject is %s; the call took %s ms"
                .formatted(group.getBacklog(), group.getOldestSubject(), millisSince(beginNanos)));
    int killed = cluster.killLeader(0);
    cluster.leaderOf(0);
    beginNanos = System.nanoTime();
    BlockingQueue<MessageResponse> arrivals = new LinkedBlockingQueue<>();
    try (Worker worker =
        client.consume(WorkerOptions.of(GROUP), delivery -> arrivals.add(delivery.message()))) {
      String first = next(arrivals).getSubject();
      long millis = millisSince(beginNanos);
      worker.drain();
      return report(
              first.equals("r.z"),
              "after n%s was killed, the first delivery was from %s, after %s ms"
                  .formatted(killed, first, millis))
          && isCounted;
    }
  }

  private void publish(int messages, IntFunction<String> subject, IntToLongFunction delayMillis)
      throws InterruptedException {
    CompletableFuture<Long> last = CompletableFuture.completedFuture(0L);
    try (Publisher publisher = client.publisher()) {
      for (int i = 0; i < messages; i++) {
        last =
            publisher.publish(
                PublishRequest.newBuilder()
                    .setSubject(subject.apply(i))
                    .setBody(ByteString.copyFromUtf8("x"))
                    .setDeliverAfterMillis(Math.max(0, delayMillis.applyAsLong(i)))
                    .build());
      }
    }
    last.join();
  }

  private boolean report(boolean holds, String what) {
    out.println(what + ": " + (holds ? "PASS" : "FAIL"));
    return holds;
  }

  private static <T> T next(BlockingQueue<T> arrivals) throws InterruptedException {
    return Objects.requireNonNull(
        arrivals.poll(TIMEOUT.toSeconds(), TimeUnit.SECONDS), "no message arrived");
  }

  private static long millisSince(long nanos) {
    return TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - nanos);
  }
}
