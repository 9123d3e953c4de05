package org.raftbroker.systemtests;

import com.google.protobuf.ByteString;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.client.Groups;
import org.raftbroker.client.MessageHandler;
import org.raftbroker.client.Publisher;
import org.raftbroker.client.StartAt;
import org.raftbroker.client.Subscription;
import org.raftbroker.client.Worker;
import org.raftbroker.client.WorkerListener;
import org.raftbroker.client.WorkerOptions;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.RetentionPolicy;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.cluster.LocalCluster;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/**
 * Measures groups and patterns with the Java client and three nodes. Implements {@code
 * testing/queues}.
 */
@Command(
    name = "testing/queues",
    showDefaultValues = true,
    sortOptions = false,
    description = "Benchmarks groups and patterns on three nodes.")
public final class Queues implements Callable<Integer> {
  private static final ByteString BODY = ByteString.copyFromUtf8("x".repeat(100));
  private static final Duration BOUND = Duration.ofMinutes(5);
  private static final int WORKERS = 8;
  private static final int SUBJECTS = 1_000;
  private static final int MESSAGES = 300_000;
  private static final int LATENCIES = 500;
  private static final int GROUPS = 1_000;

  @Option(
      names = "--rounds",
      paramLabel = "N",
      defaultValue = "5",
      converter = PositiveNumber.class,
      description = "Number of measured rounds, after two warm-up rounds.")
  private int rounds;

  @Option(
      names = "--subjects",
      paramLabel = "N",
      defaultValue = "1000000",
      converter = PositiveNumber.class,
      description = "Number of subjects for the last two benchmarks.")
  private int manySubjects;

  @Option(
      names = "--failures",
      paramLabel = "N",
      converter = PositiveNumber.class,
      showDefaultValue = CommandLine.Help.Visibility.NEVER,
      description =
          "Only measures how N failed messages in one group delay another group. A"
              + " million failures take five minutes.")
  private int failures;

  @Option(
      names = "--reminders",
      description =
          "Only measures reminder lateness; --subjects sets the number of settled subjects.")
  private boolean reminders;

  @Option(names = "--help", usageHelp = true, description = "Prints this help message.")
  boolean help;

  private final PrintStream out = System.out;
  private final List<BrokerClient> clients = new ArrayList<>();
  private int groups;

  /** One line of the report. */
  private record Figure(
      String name, String unit, double target, boolean isFloor, Callable<Double> measure) {}

  /**
   * Exits with code 0 if all medians reach their targets, 1 otherwise, and 2 if an option is
   * invalid.
   */
  public static void main(String[] args) {
    System.exit(new CommandLine(new Queues()).execute(args));
  }

  @Override
  public Integer call() throws Exception {
    // Avoid the system temp directory, which may be in memory, where fsync is free.
    Path directory =
        Files.createTempDirectory(Path.of("testing", "system", "target"), "queues-")
            .toAbsolutePath();
    boolean passed;
    try (LocalCluster cluster =
        LocalCluster.start(new ClusterSpec(3, 1, ""), directory, directory.resolve("logs"))) {
      List<String> nodes =
          new ArrayList<>(
              IntStream.rangeClosed(1, 3)
                  .mapToObj(n -> "127.0.0.1:" + cluster.node(n).place().grpcPort())
                  .toList());
      // Workers are spread over the nodes, as behind a load balancer. One more client publishes.
      for (int i = 0; i <= WORKERS; i++) {
        clients.add(BrokerClient.connect(nodes.toArray(String[]::new)));
        Collections.rotate(nodes, 1);
      }
      if (reminders) {
        passed = new Reminders(cluster, client(), out).passes(manySubjects);
      } else {
        passed =
            failures > 0 ? new FailingGroup(cluster, clients, out).passes(failures) : measure();
      }
    } finally {
      clients.forEach(BrokerClient::close);
      DirectoryTree.delete(directory);
    }
    return passed ? 0 : 1;
  }

  private boolean measure() throws Exception {
    client()
        .retention()
        .set(RetentionPolicy.newBuilder().setSubjects("jobs.>").setRemoveSettled(true).build())
        .join();
    publish(MESSAGES, i -> "many." + i % SUBJECTS);
    publish(MESSAGES / 3, i -> "one");
    boolean passed =
        report(
            List.of(
                new Figure(
                    "8 workers, 1,000 subjects, batch size 1",
                    "/s",
                    40_000,
                    true,
                    () -> rate("many.>", 1, MESSAGES)),
                new Figure(
                    "the same with --remove-settled", "/s", 40_000, true, this::rateWithRemoval),
                new Figure(
                    "8 workers, 1,000 subjects, batch size 10",
                    "/s",
                    40_000,
                    true,
                    () -> rate("many.>", 10, MESSAGES)),
                new Figure(
                    "one subject, batch size 100",
                    "/s",
                    5_000,
                    true,
                    () -> rate("one", 100, MESSAGES / 3)),
                new Figure(
                    "p50 from acknowledgement to delivery", " ms", 3, false, this::latency)));
    List<Worker> idle = startIdleGroups();
    passed &=
        report(
            List.of(
                new Figure(
                    "the same beside 1,000 groups with a worker each",
                    " ms",
                    3,
                    false,
                    this::latency)));
    idle.forEach(Worker::drain);
    idle.forEach(Worker::close);
    publish(manySubjects, i -> "orders." + i);
    return report(
            List.of(
                new Figure(
                    "first message of a group on %,d subjects".formatted(manySubjects),
                    " ms",
                    1_000,
                    false,
                    this::firstOfGroup),
                new Figure(
                    "first message of a new subject at orders.>, from the publish call",
                    " ms",
                    100,
                    false,
                    this::firstOfPattern)))
        && passed;
  }

  private boolean report(List<Figure> figures) throws Exception {
    double[][] values = new double[figures.size()][rounds];
    for (int round = -2; round < rounds; round++) {
      for (int i = 0; i < figures.size(); i++) {
        values[i][Math.max(0, round)] = figures.get(i).measure.call();
      }
    }
    boolean passed = true;
    for (int i = 0; i < figures.size(); i++) {
      Figure figure = figures.get(i);
      Arrays.sort(values[i]);
      double median = values[i][rounds / 2];
      boolean holds = figure.isFloor ? median >= figure.target : median <= figure.target;
      out.printf(
          "%s: %,.1f%s (%,.1f to %,.1f; target %,.0f): %s%n",
          figure.name,
          median,
          figure.unit,
          values[i][0],
          values[i][rounds - 1],
          figure.target,
          holds ? "PASS" : "FAIL");
      passed &= holds;
    }
    return passed;
  }

  private BrokerClient client() {
    return clients.get(WORKERS);
  }

  private void publish(int messages, IntFunction<String> subject) throws InterruptedException {
    CompletableFuture<Long> last = CompletableFuture.completedFuture(0L);
    try (Publisher publisher = client().publisher()) {
      for (int i = 0; i < messages; i++) {
        last = publisher.publish(subject.apply(i), BODY);
      }
    }
    last.join();
  }

  private List<Worker> startIdleGroups() throws InterruptedException {
    List<Worker> workers = new ArrayList<>();
    for (int i = 0; i < GROUPS; i++) {
      String name = "idle" + i;
      client()
          .groups()
          .create(name, GroupSettings.newBuilder().addSubjects(name + ".>").build())
          .join();
      workers.add(clients.get(i % WORKERS).consume(WorkerOptions.of(name), delivery -> {}));
    }
    return workers;
  }

  /** Creates a group, and runs a measurement while its workers run. */
  private double with(
      GroupSettings.Builder settings,
      int concurrency,
      WorkerListener listener,
      MessageHandler handler,
      Callable<Double> measure)
      throws Exception {
    String group = "g" + ++groups;
    Groups admin = client().groups();
    admin.create(group, settings.build()).join();
    List<Worker> workers = new ArrayList<>();
    for (int i = 0; i < WORKERS; i++) {
      workers.add(
          clients
              .get(i)
              .consume(
                  WorkerOptions.of(group).withConcurrency(concurrency).listenedToBy(listener),
                  handler));
    }
    double value = measure.call();
    workers.forEach(Worker::drain);
    workers.forEach(Worker::close);
    admin.delete(group).join();
    return value;
  }

  /**
   * Returns messages per second, from the creation of the group to the last confirmed settlement.
   */
  private double rate(String subjects, int batchSize, int messages) throws Exception {
    CountDownLatch unsettled = new CountDownLatch(messages);
    WorkerListener counter =
        new WorkerListener() {
          @Override
          public void settled(
              Settlement settlement, @Nullable BrokerClientException refusal, boolean repeated) {
            if (refusal == null) {
              unsettled.countDown();
            }
          }
        };
    long beginNanos = System.nanoTime();
    return with(
        GroupSettings.newBuilder().addSubjects(subjects).setMaxBatchSize(batchSize),
        SUBJECTS / WORKERS,
        counter,
        delivery -> {},
        () -> {
          if (!unsettled.await(BOUND.toSeconds(), TimeUnit.SECONDS)) {
            throw new TimeoutException(unsettled.getCount() + " messages were not settled");
          }
          return messages / (millisSince(beginNanos) / 1_000);
        });
  }

  private double rateWithRemoval() throws Exception {
    String prefix = "jobs." + groups + ".";
    publish(MESSAGES, i -> prefix + i % SUBJECTS);
    return rate(prefix + ">", 1, MESSAGES);
  }

  private double latency() throws Exception {
    String prefix = "latency" + groups + ".";
    BlockingQueue<Long> arrivals = new LinkedBlockingQueue<>();
    return with(
        GroupSettings.newBuilder().addSubjects(prefix + ">"),
        1,
        new WorkerListener() {},
        delivery -> arrivals.add(System.nanoTime()),
        () -> {
          double[] millis = new double[LATENCIES];
          for (int i = 0; i < millis.length; i++) {
            long acknowledgedNanos =
                client().publish(prefix + i % 100, BODY).thenApply(id -> System.nanoTime()).join();
            millis[i] = (next(arrivals) - acknowledgedNanos) / 1e6;
          }
          Arrays.sort(millis);
          return millis[LATENCIES / 2];
        });
  }

  /** Returns the time to the first delivery, measured from the creation of the group. */
  private double firstOfGroup() throws Exception {
    BlockingQueue<Long> arrivals = new LinkedBlockingQueue<>();
    long beginNanos = System.nanoTime();
    return with(
        GroupSettings.newBuilder().addSubjects("orders.>"),
        1,
        new WorkerListener() {},
        delivery -> arrivals.add(System.nanoTime()),
        () -> (next(arrivals) - beginNanos) / 1e6);
  }

  private double firstOfPattern() throws InterruptedException {
    String subject = "orders.new" + ++groups;
    try (Subscription orders =
        clients.get(groups % WORKERS).subscribe("orders.>", StartAt.newMessages())) {
      long beginNanos = System.nanoTime();
      client().publish(subject, BODY).join();
      if (!orders.next().getSubject().equals(subject)) {
        throw new IllegalStateException("the first message is not of " + subject);
      }
      return millisSince(beginNanos);
    }
  }

  private static long next(BlockingQueue<Long> arrivals) throws InterruptedException {
    return Objects.requireNonNull(
        arrivals.poll(BOUND.toSeconds(), TimeUnit.SECONDS), "no message arrived");
  }

  private static double millisSince(long nanos) {
    return (System.nanoTime() - nanos) / 1e6;
  }
}
