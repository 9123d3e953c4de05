package org.raftbroker.systemtests;

import com.google.protobuf.ByteString;
import java.io.PrintStream;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.awaitility.Awaitility;
import org.awaitility.core.ConditionTimeoutException;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.Publisher;
import org.raftbroker.client.StartAt;
import org.raftbroker.client.Subscription;
import org.raftbroker.client.SubscriptionOptions;
import org.raftbroker.localservers.LocalPostgres;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.admin.GroupDescription;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.workers.ExactlyOnce;
import org.raftbroker.systemtests.workers.WorkCheck;
import org.raftbroker.systemtests.workers.WorkEvent;
import org.raftbroker.systemtests.workers.WorkerProcess;

/**
 * What depends on shards without naming them, with the Java client: a publisher of jobs, {@link
 * ExactlyOnce} workers in processes of their own, and a subscriber of the jobs' pattern. One
 * thread.
 */
final class SplitClients implements AutoCloseable {
  private static final String GROUP = "billing";
  private static final String JOBS = "jobs.>";
  private static final int SUBJECTS = 50;
  private static final long PAUSE_MILLIS = 20;
  private static final Duration PATIENCE = Duration.ofMinutes(5);

  private final BrokerClient client;
  private final String jdbcUrl;
  private final ScheduledExecutorService threads = Executors.newScheduledThreadPool(2);
  private final List<WorkerProcess> workers = new ArrayList<>();
  private final Queue<CompletableFuture<?>> answers = new ConcurrentLinkedQueue<>();
  private final Map<String, Long> heads = new ConcurrentHashMap<>();
  private final Reader live;
  private final ByteString firstPosition;
  private final Future<?> publishing;

  SplitClients(LocalCluster cluster, LocalPostgres postgres, Path directory) throws Exception {
    List<String> nodes =
        IntStream.rangeClosed(1, cluster.size())
            .mapToObj(n -> "127.0.0.1:" + cluster.node(n).place().grpcPort())
            .toList();
    jdbcUrl =
        "%s?user=%s&password=%s"
            .formatted(
                postgres.jdbcUrl(), postgres.account().user(), postgres.account().password());
    ExactlyOnce.createTables(jdbcUrl);
    client =
        BrokerClient.builder(nodes.toArray(String[]::new))
            .timeout(PATIENCE)
            .retryFor(PATIENCE)
            .build();
    // Each outage may cost a message an attempt, and none should become a dead letter.
    client
        .groups()
        .create(GROUP, GroupSettings.newBuilder().addSubjects(JOBS).setMaxAttempts(100).build())
        .join();
    for (int number = 0; number < 2; number++) {
      workers.add(new WorkerProcess(number, directory, GROUP, jdbcUrl, nodes));
    }
    // A worker that finds no node at its start ends, so nothing may fail before they are in.
    Awaitility.await("the workers are connected")
        .atMost(PATIENCE)
        .until(() -> group().getWorkers() == workers.size());
    client.publish("jobs.first", ByteString.copyFromUtf8("first")).join();
    try (Subscription first = client.subscribe(JOBS, StartAt.earliest())) {
      firstPosition = first.next().getPosition();
    }
    live = new Reader();
    Publisher publisher = client.publisher();
    publishing =
        threads.scheduleWithFixedDelay(
            () -> publish(publisher), 0, PAUSE_MILLIS, TimeUnit.MILLISECONDS);
  }

  private void publish(Publisher publisher) {
    int number = answers.size();
    String subject = "jobs." + number % SUBJECTS;
    try {
      answers.add(
          publisher
              .publish(subject, ByteString.copyFromUtf8("job " + number))
              .thenAccept(id -> heads.merge(subject, id, Math::max)));
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /** Reads the jobs from the position before the first split on, and checks their ids. */
  private final class Reader {
    final Map<String, Long> lastIds = new ConcurrentHashMap<>();
    final Future<?> reading;

    Reader() throws InterruptedException {
      Subscription jobs =
          client.subscribe(
              SubscriptionOptions.of(JOBS)
                  .startingAt(StartAt.position(firstPosition))
                  .resumingFor(PATIENCE));
      reading = threads.submit(() -> read(jobs));
    }

    private Void read(Subscription jobs) throws InterruptedException {
      try (jobs) {
        while (true) {
          MessageResponse job = jobs.next();
          long expected = lastIds.getOrDefault(job.getSubject(), 0L) + 1;
          if (job.getId() != expected) {
            throw new IllegalStateException(
                "a pattern has id %s of %s instead of %s"
                    .formatted(job.getId(), job.getSubject(), expected));
          }
          lastIds.put(job.getSubject(), expected);
        }
      }
    }

    /** Waits for all jobs, and throws what has ended it early. */
    void finish(Duration bound) throws InterruptedException, ExecutionException {
      Awaitility.await("a pattern has all jobs")
          .atMost(bound)
          .until(() -> reading.isDone() || lastIds.equals(heads));
      if (!reading.cancel(true)) {
        reading.get();
      }
    }
  }

  /** Stops publishing, waits for all work, and returns what was lost, doubled or reordered. */
  List<String> settle(Duration bound, PrintStream out) throws Exception {
    publishing.cancel(false);
    Awaitility.await("all jobs are acknowledged")
        .atMost(bound)
        .until(() -> answers.stream().allMatch(CompletableFuture::isDone));
    answers.forEach(CompletableFuture::join);
    long jobs = answers.size() + 1L;
    live.finish(bound);
    new Reader().finish(bound);
    try {
      Awaitility.await().atMost(bound).until(() -> group().getBacklog() == 0);
    } catch (ConditionTimeoutException e) {
      return List.of("not all of %s jobs are settled: %s".formatted(jobs, group()));
    }
    List<WorkEvent> events = new ArrayList<>();
    for (WorkerProcess worker : workers) {
      worker.close();
      events.addAll(worker.events());
    }
    List<String> findings = new ArrayList<>();
    WorkCheck.of(heads, Set.of(), events)
        .findings()
        .forEach(
            (violation, places) -> {
              // Workers lose their leases while all nodes are down.
              if (violation != WorkCheck.Violation.TAKEN_FROM_THE_LIVING) {
                places.forEach(place -> findings.add(violation + " " + place));
              }
            });
    List<Long> effects = effects();
    long settled = group().getSettled();
    String counts =
        "jobs %s, settled %s, effects %s, distinct %s"
            .formatted(jobs, settled, effects.get(0), effects.get(1));
    out.println(counts + "; the pattern has no gap, also from its position before the splits");
    if (settled != jobs || !effects.equals(List.of(jobs, jobs))) {
      findings.add(counts);
    }
    return findings;
  }

  private GroupDescription group() {
    return client.groups().describe(GROUP).join();
  }

  private List<Long> effects() throws SQLException {
    try (Connection database = DriverManager.getConnection(jdbcUrl);
        Statement query = database.createStatement();
        ResultSet counts =
            query.executeQuery("SELECT count(*), count(DISTINCT body) FROM invoices")) {
      counts.next();
      return List.of(counts.getLong(1), counts.getLong(2));
    }
  }

  @Override
  public void close() {
    threads.shutdownNow();
    workers.forEach(WorkerProcess::close);
    client.close();
  }
}
