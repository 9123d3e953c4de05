package org.raftbroker.systemtests;

import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.Publisher;
import org.raftbroker.localservers.LocalPostgres;
import org.raftbroker.proto.admin.DeadLetter;
import org.raftbroker.proto.admin.GroupDescription;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.workers.ExactlyOnce;
import org.raftbroker.systemtests.workers.WorkCheck;
import org.raftbroker.systemtests.workers.WorkCheck.Violation;
import org.raftbroker.systemtests.workers.WorkEvent;
import org.raftbroker.systemtests.workers.WorkerProcess;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/**
 * Kills workers and nodes while a group works, and checks what the workers have seen. The command
 * {@code testing/workers}.
 */
@Command(
    name = "testing/workers",
    showDefaultValues = true,
    sortOptions = false,
    description = "Kills workers and nodes while a group works, and checks its promises.")
public final class Workers implements Callable<Integer> {
  private static final String GROUP = "billing";
  private static final int SUBJECTS = 1_000;
  private static final int POISONS = 10;
  private static final int MAX_ATTEMPTS = 5;
  private static final Duration LEASE = Duration.ofSeconds(15);
  private static final Duration WORKER_LIFE = Duration.ofSeconds(5);
  private static final Duration NODE_LIFE = Duration.ofSeconds(15);
  private static final Duration SETTLE_BOUND = Duration.ofMinutes(8);

  @Option(
      names = "--seconds",
      paramLabel = "N",
      defaultValue = "60",
      converter = PositiveNumber.class,
      description = "For how long a worker is killed every 5 s, and a node every 15 s.")
  private int seconds;

  @Option(
      names = "--messages",
      paramLabel = "N",
      defaultValue = "200000",
      converter = PositiveNumber.class,
      description = "Messages that are published meanwhile, on 1,000 subjects.")
  private int messages;

  @Option(
      names = "--workers",
      paramLabel = "N",
      defaultValue = "8",
      converter = PositiveNumber.class,
      description = "Processes that work at a time.")
  private int workers;

  @Option(
      names = "--shards",
      paramLabel = "N",
      defaultValue = "1",
      converter = PositiveNumber.class,
      description = "Shards of the cluster.")
  private int shards;

  @Option(
      names = "--postgres",
      description = "Runs the example ExactlyOnce with a real PostgreSQL, and counts its effects.")
  private boolean postgres;

  @Option(names = "--help", usageHelp = true, description = "Prints this text.")
  boolean help;

  private final PrintStream out = System.out;
  private final Random random = new Random();
  private final long startedAtNanos = System.nanoTime();
  private final List<WorkerProcess> started = new ArrayList<>();
  private final Map<String, Long> heads = new ConcurrentHashMap<>();
  private final Set<String> poisons = ConcurrentHashMap.newKeySet();

  /** Exits with code 0 if all is well, 1 after a failure, and 2 if an option is wrong. */
  public static void main(String[] args) {
    System.exit(new CommandLine(new Workers()).execute(args));
  }

  @Override
  public Integer call() throws Exception {
    Path directory = Files.createTempDirectory("raftbroker-workers");
    // PostgreSQL runs as another user if this one is root, so it needs a directory of its own.
    Path database =
        Files.createTempDirectory(
            "raftbroker-workers-postgres",
            PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwxr-xr-x")));
    out.println("logs in " + directory);
    boolean passed;
    try (LocalPostgres server = postgres ? startPostgres(database) : null;
        LocalCluster cluster =
            LocalCluster.start(
                new ClusterSpec(3, shards, ""), directory, directory.resolve("logs"))) {
      String url =
          server == null
              ? ""
              : "%s?user=%s&password=%s"
                  .formatted(
                      server.jdbcUrl(), server.account().user(), server.account().password());
      passed = run(cluster, directory, url);
    } finally {
      started.forEach(WorkerProcess::close);
      DirectoryTree.delete(database);
    }
    if (passed) {
      DirectoryTree.delete(directory);
    }
    return passed ? 0 : 1;
  }

  private static LocalPostgres startPostgres(Path directory) throws IOException {
    LocalPostgres server = LocalPostgres.start(directory.resolve("data"), 0);
    // It would survive an interrupted run.
    ProcessHandle.of(server.pid())
        .ifPresent(
            process ->
                Runtime.getRuntime()
                    .addShutdownHook(new Thread(process::destroy, "stop-postgres")));
    return server;
  }

  private boolean run(LocalCluster cluster, Path directory, String jdbcUrl) throws Exception {
    List<String> nodes =
        IntStream.rangeClosed(1, cluster.size())
            .mapToObj(n -> "127.0.0.1:" + cluster.node(n).place().grpcPort())
            .toList();
    if (postgres) {
      ExactlyOnce.createTables(jdbcUrl);
    }
    Callable<WorkerProcess> starter =
        () -> {
          List<String> own = new ArrayList<>(nodes);
          Collections.rotate(own, started.size());
          started.add(new WorkerProcess(started.size(), directory, GROUP, jdbcUrl, own));
          return started.get(started.size() - 1);
        };
    ExecutorService threads = Executors.newCachedThreadPool();
    try (BrokerClient client =
        BrokerClient.builder(nodes.toArray(String[]::new)).timeout(SETTLE_BOUND).build()) {
      client
          .groups()
          .create(
              GROUP,
              GroupSettings.newBuilder()
                  .addSubjects("orders.>")
                  .setLeaseMillis(LEASE.toMillis())
                  .setMaxAttempts(MAX_ATTEMPTS)
                  .setRetryMinMillis(50)
                  .setRetryMaxMillis(200)
                  .build())
          .join();
      List<WorkerProcess> living = new ArrayList<>();
      for (int i = 0; i < workers; i++) {
        living.add(starter.call());
      }
      await()
          .atMost(LocalCluster.START_BOUND)
          .until(() -> client.groups().describe(GROUP).join().getWorkers() == workers);
      long beginNanos = System.nanoTime();
      for (Future<?> part :
          threads.<Object>invokeAll(
              List.of(
                  () -> publish(client, beginNanos),
                  () -> killWorkers(living, starter, beginNanos),
                  () -> killNodes(cluster, beginNanos)))) {
        part.get();
      }
      await()
          .atMost(SETTLE_BOUND)
          .pollInterval(Duration.ofSeconds(2))
          .until(() -> isSettled(client.groups().describe(GROUP).join()));
      living.forEach(WorkerProcess::close);
      return report(client.groups().deadLetters(GROUP).toList(), jdbcUrl);
    } finally {
      threads.shutdownNow();
    }
  }

  private boolean isSettled(GroupDescription group) {
    say("backlog %,d, in flight %,d".formatted(group.getBacklog(), group.getInFlight()));
    boolean isFresh = !group.getSearching();
    return isFresh && group.getBacklog() == 0;
  }

  private int publish(BrokerClient client, long beginNanos) throws InterruptedException {
    List<CompletableFuture<?>> answers = new ArrayList<>();
    try (Publisher publisher = client.publisher()) {
      for (int i = 0; i < messages; i++) {
        if (i % 100 == 0) {
          sleepUntil(beginNanos + TimeUnit.SECONDS.toNanos(seconds) / messages * i);
        }
        String subject = "orders." + random.nextInt(SUBJECTS);
        boolean isPoison = i % Math.max(1, messages / POISONS) == 0;
        answers.add(
            publisher
                .publish(
                    subject,
                    ByteString.copyFromUtf8(isPoison ? WorkerProcess.POISON : "order " + i))
                .thenAccept(
                    id -> {
                      heads.merge(subject, id, Math::max);
                      if (isPoison) {
                        poisons.add(WorkCheck.name(subject, id));
                      }
                    }));
      }
    }
    answers.forEach(CompletableFuture::join);
    say("all messages are acknowledged");
    return messages;
  }

  private int killWorkers(
      List<WorkerProcess> living, Callable<WorkerProcess> starter, long beginNanos)
      throws Exception {
    int kills = (int) (seconds / WORKER_LIFE.toSeconds());
    for (int i = 1; i <= kills; i++) {
      sleepUntil(beginNanos + i * WORKER_LIFE.toNanos());
      living.remove(0).close(); // the oldest, which is surely working
      living.add(starter.call());
      say("killed a worker");
    }
    return kills;
  }

  /**
   * Kills leaders, and starts them again at once. If a node needs more than 15 s to return, the
   * majority is lost for a while; without a leader, the node that has run longest is killed.
   */
  private int killNodes(LocalCluster cluster, long beginNanos) throws InterruptedException {
    int kills = (int) (seconds / NODE_LIFE.toSeconds());
    Deque<Integer> byAge = new ArrayDeque<>(List.of(1, 2, 3));
    for (int i = 0; i < kills; i++) {
      sleepUntil(beginNanos + i * NODE_LIFE.toNanos() + NODE_LIFE.toNanos() / 2);
      OptionalInt leader = cluster.leaderNow(i % shards);
      int victim = leader.orElse(byAge.element());
      cluster.node(victim).kill();
      say("killed " + cluster.node(victim).id() + (leader.isPresent() ? ", a leader" : ""));
      cluster.node(victim).start();
      byAge.remove(victim);
      byAge.add(victim);
    }
    cluster.awaitWhole();
    say("all nodes are back");
    return kills;
  }

  private static void sleepUntil(long nanos) throws InterruptedException {
    TimeUnit.NANOSECONDS.sleep(nanos - System.nanoTime());
  }

  private void say(String event) {
    out.printf(
        "%4d s  %s%n", Duration.ofNanos(System.nanoTime() - startedAtNanos).toSeconds(), event);
  }

  private boolean report(List<DeadLetter> letters, String jdbcUrl)
      throws IOException, SQLException {
    List<WorkEvent> events = new ArrayList<>();
    for (WorkerProcess worker : started) {
      events.addAll(worker.events());
    }
    Set<String> deadLetters =
        letters.stream()
            .map(letter -> WorkCheck.name(letter.getSubject(), letter.getId()))
            .collect(Collectors.toSet());
    WorkCheck.Verdict verdict = WorkCheck.of(heads, deadLetters, events);
    verdict
        .findings()
        .forEach(
            (violation, places) ->
                places.stream().limit(5).forEach(place -> out.println(violation + " " + place)));
    boolean passed =
        verdict.findings().isEmpty()
            && deadLetters.equals(poisons)
            && letters.stream().allMatch(letter -> letter.getAttempts() == MAX_ATTEMPTS);
    if (postgres) {
      passed &= hasEachEffectOnce(jdbcUrl, messages - poisons.size());
    }
    out.printf(
        "acknowledged %,d, unsettled %d, dead letters %d of %d poisoned, out of order %d, held twice %d, settled twice %d, returned after settlement %d, redelivered from the dead %d, from the living %d: %s%n",
        messages,
        verdict.count(Violation.UNSETTLED),
        deadLetters.size(),
        poisons.size(),
        verdict.count(Violation.OUT_OF_ORDER),
        verdict.count(Violation.HELD_TWICE),
        verdict.count(Violation.SETTLED_TWICE),
        verdict.count(Violation.RETURNED),
        verdict.redelivered(),
        verdict.count(Violation.TAKEN_FROM_THE_LIVING),
        passed ? "PASS" : "FAIL");
    return passed;
  }

  private boolean hasEachEffectOnce(String jdbcUrl, long expected) throws SQLException {
    try (Connection database = DriverManager.getConnection(jdbcUrl);
        Statement query = database.createStatement();
        ResultSet counts =
            query.executeQuery("SELECT count(*), count(DISTINCT body) FROM invoices")) {
      counts.next();
      out.printf(
          "effects in PostgreSQL %,d, distinct %,d, expected %,d%n",
          counts.getLong(1), counts.getLong(2), expected);
      return counts.getLong(1) == expected && counts.getLong(2) == expected;
    }
  }
}
