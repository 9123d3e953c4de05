package org.raftbroker.simulation;

import static java.time.Duration.ofSeconds;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.raftbroker.engine.queue.GroupDefinition;
import org.raftbroker.group.Step;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Publisher;
import org.raftbroker.message.Share;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.admin.GroupDescription;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.GroupStart;
import org.raftbroker.proto.admin.SubjectId;
import org.raftbroker.raft.Shard;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.storage.Outcome;

/**
 * The simulated clients: publishers, writers, an operator, workers under a supervisor, and
 * subscribers.
 */
final class Clients {
  /** The subject prefix covered by the retention policy, if this simulation has a policy. */
  static final String CLEANED = "a.";

  /** Below, between and above the sizes from which frames go to the message log. */
  private static final List<Integer> PADDING_BYTES = List.of(0, 0, 300, 1_100);

  private final Cluster cluster;
  private final World world;
  private final SimulatedProcess operator;
  private final SimulatedPublisher publisher;
  private final List<String> groups = new ArrayList<>();
  private final List<SimulatedWorker> workers = new ArrayList<>();
  private final List<SimulatedSubscriber> subscribers = new ArrayList<>();
  private final List<SimulatedWriter> writers = new ArrayList<>();
  private final Set<SimulatedWorker> ended = new HashSet<>();
  private final int subjects;
  private final double delayedShare;
  final boolean cleansUp;
  private boolean hasFaults = true;
  private int published;
  private long calls;

  Clients(Cluster cluster) {
    this.cluster = cluster;
    this.world = cluster.world;
    this.operator = new SimulatedProcess(world, "operator");
    this.publisher = new SimulatedPublisher(cluster, () -> hasFaults);
    this.delayedShare = world.anyOf(List.of(0.05, 0.05, 0.6));
    this.cleansUp = world.chance(0.4);
    this.subjects = world.anyOf(List.of(1, 3, 3, 12));
  }

  void createGroups() {
    for (String name : world.chance(0.3) ? List.of("g1", "g2") : List.of("g1")) {
      boolean unordered = world.chance(0.35);
      GroupSettings settings =
          GroupDefinition.created(
              GroupSettings.newBuilder()
                  .addSubjects(groups.isEmpty() ? ">" : "a.>")
                  .setUnordered(unordered)
                  .setMaxBatchSize(world.anyOf(List.of(1, 1, 4)))
                  .setLeaseMillis(world.anyOf(List.of(1_000, 8_000, 20_000)))
                  .setMaxAttempts(world.anyOf(List.of(2, 5)))
                  .setRetryMinMillis(100)
                  .setRetryMaxMillis(1_000)
                  .setStopOnDeadLetter(!unordered && world.chance(0.3))
                  .setFairnessDepth(world.anyOf(List.of(0, 0, 1)))
                  .build());
      world.trace(
          "group",
          name,
          "unordered",
          unordered,
          "lease",
          settings.getLeaseMillis(),
          "stops",
          settings.getStopOnDeadLetter());
      groups.add(name);
      cluster.checker.created(name, settings);
      await(engine ->
          engine.groups.create(name, settings, GroupStart.getDefaultInstance(), Share.UNLIMITED));
    }
    if (cleansUp) {
      var policy =
          new RetentionPolicy(SubjectPattern.of(CLEANED + ">"), SubjectSettings.DEFAULT, true, 4);
      await(engine -> engine.retention.set(policy, Share.UNLIMITED));
    }
  }

  /** Starts the clients. They publish and inject faults until {@link #endFaults}. */
  void start() {
    for (int i = 0; i < groups.size() + 2; i++) {
      workers.add(newWorker(i));
    }
    subscribers.add(new SimulatedSubscriber(cluster, "subscriber", "a.0"));
    subscribers.add(new SimulatedSubscriber(cluster, "pattern", "b.>"));
    subscribers.forEach(SimulatedSubscriber::connect);
    publisher.start();
    publishRegularly();
    operator.main.every(ofSeconds(1), ofSeconds(1), () -> groups.forEach(this::removeDeadLetters));
    operator.main.every(ofSeconds(1), ofSeconds(1), this::supervise);
    if (world.chance(0.3)) {
      SimulatedReceiver receiver = new SimulatedReceiver(cluster, groups.get(0));
      for (int poll = 0; poll < 5; poll++) {
        receiver.process.main.schedule(world.between(0, 15_000), receiver::poll);
      }
    }
    if (world.chance(0.6)) {
      operator.main.schedule(world.between(0, 15_000), this::publishRun);
    }
    if (world.chance(0.05)) {
      operator.main.schedule(
          world.between(0, 10_000),
          () ->
              IntStream.range(0, 20)
                  .forEach(part ->
                      publish(
                          IntStream.range(0, 40)
                              .mapToObj(i -> message("many." + part + "." + i))
                              .toList())));
    }
  }

  void startWriters() {
    IntStream.range(0, 3)
        .forEach(i -> writers.add(new SimulatedWriter(cluster, "writer" + i, () -> hasFaults)));
    writers.forEach(SimulatedWriter::start);
  }

  private SimulatedWorker newWorker(int number) {
    var worker =
        new SimulatedWorker(
            cluster, "w" + number, groups.get(number % groups.size()), () -> hasFaults);
    worker.start();
    return worker;
  }

  List<String> hosts() {
    return Stream.of(
            workers.stream().map(worker -> worker.process),
            subscribers.stream().map(each -> each.process),
            Stream.of(publisher.process))
        .flatMap(processes -> processes)
        .map(process -> process.host)
        .toList();
  }

  String publishersNode() {
    return publisher.node();
  }

  private void publishRegularly() {
    if (hasFaults) {
      publishNow(world.chance(0.1) ? 8 : 1);

      operator.main.schedule(world.between(0, 700), this::publishRegularly);
    }
  }

  /** Publishes one batch to a subject that a subscriber reads, and sometimes purges the batch. */
  private void publishRun() {
    Subject subject = new Subject(world.chance(0.5) ? "a.0" : "b.0");
    List<NewMessage> run =
        Stream.generate(() -> message(subject.name(), Duration.ZERO))
            .limit(DataPath.RUN_MESSAGES + world.random.nextLong(-2, 8))
            .toList();
    var _ =
        cluster
            .call(operator, engine -> engine.shards.of(subject).publish(run))
            .thenAccept(outcome -> {
              if (world.chance(0.5)) {
                operator.main.execute(() -> purge(subject.name(), outcome.id(run.size() - 1)));
              }
            });
  }

  void publishNow(int count) {
    publish(
        Stream.generate(
                () -> message((world.chance(0.5) ? "a." : "b.") + world.random.nextInt(subjects)))
            .limit(count)
            .toList());
  }

  private NewMessage message(String subject) {
    return message(
        subject,
        world.chance(delayedShare)
            ? world.between(1, world.chance(0.3) ? 30 : 12_000)
            : Duration.ZERO);
  }

  private NewMessage message(String subject, Duration delay) {
    return message(
        subject,
        world.chance(0.02) ? SimulatedWorker.POISON : "job",
        world.chance(0.05) ? 2 : 0,
        delay);
  }

  private NewMessage message(String subject, String kind, int expirationSeconds, Duration delay) {
    return new NewMessage(
        new Subject(subject),
        ByteString.copyFromUtf8(kind + ++published + " ".repeat(world.anyOf(PADDING_BYTES))),
        expirationSeconds,
        Map.of(),
        null,
        NewMessage.ANY_HEAD,
        delay.toMillis(),
        List.of(),
        Publisher.NONE);
  }

  /** Publishes without retrying: after a failure, the messages may or may not exist. */
  private void publish(List<NewMessage> messages) {
    for (NewMessage message : messages) {
      var _ =
          cluster
              .call(operator, engine -> publishAt(engine, message))
              .thenAccept(outcome ->
                  operator.main.execute(() -> cluster.checker.published(message, outcome.id(0))));
    }
  }

  private CompletableFuture<Outcome> publishAt(Engine engine, NewMessage message) {
    long call = ++calls;
    // Sometimes use the initial layout, like a caller that races with a split.
    Shard shard =
        world.chance(0.1)
            ? engine.shards.get(engine.firstLayout.shardOf(message.subject()))
            : engine.shards.of(message.subject());
    CompletableFuture<Outcome> reply = shard.publish(List.of(message));
    var _ =
        reply.thenAccept(outcome ->
            operator.main.execute(() ->
                cluster.checker.responded(engine.process, call, message.subject(), outcome.id(0))));
    return reply;
  }

  // -- faults

  void replaceWorker() {
    int number = world.random.nextInt(workers.size());
    if (world.chance(0.5)) {
      workers.get(number).kill();
    } else {
      workers.get(number).leave();
    }
  }

  /** Restarts the workers that have exited, a second or two later. */
  private void supervise() {
    for (int number = 0; number < workers.size(); number++) {
      SimulatedWorker worker = workers.get(number);
      if (!worker.process.isAlive() && !ended.add(worker)) {
        ended.remove(worker);
        replace(number);
      }
    }
  }

  private void replace(int number) {
    workers.get(number).kill();
    workers.set(number, newWorker(number));
  }

  void purge() {
    List<String> known = cluster.checker.subjects();
    if (!known.isEmpty()) {
      String subject = world.anyOf(known);
      purge(subject, world.random.nextLong(cluster.checker.head(subject) + 1));
    }
  }

  private void purge(String subject, long upToId) {
    world.trace("purge", subject, upToId);
    cluster.checker.purging(subject, upToId);
    var _ =
        cluster.call(
            operator,
            engine -> engine.shards.of(new Subject(subject)).purge(new Subject(subject), upToId));
  }

  void reserveIds() {
    Subject subject = new Subject("a.0");
    world.trace("reserve", subject);
    var _ = cluster.call(operator, engine -> engine.shards.of(subject).reserve(subject, 3));
  }

  void pauseGroup() {
    String group = world.anyOf(groups);
    world.trace("pause", group);
    var _ = cluster.call(operator, engine -> setPaused(engine, group, true));
    operator.main.schedule(
        world.between(100, 3_000),
        () -> {
          var _ = cluster.call(operator, engine -> setPaused(engine, group, false));
        });
  }

  private static CompletableFuture<Void> setPaused(Engine engine, String name, boolean paused) {
    return engine
        .groups
        .get(name)
        .thenCompose(group ->
            engine.groups.update(group, GroupSettings.newBuilder().setPaused(paused).build()));
  }

  /** Removes dead letters to unblock their subjects. */
  private void removeDeadLetters(String name) {
    var _ =
        cluster.call(
            operator,
            engine ->
                engine
                    .groups
                    .get(name)
                    .thenCompose(group ->
                        engine
                            .groups
                            .deadLetters(group, SubjectId.getDefaultInstance(), 100)
                            .thenAccept(letters ->
                                letters.forEach(letter -> {
                                  var _ =
                                      engine.groups.apply(
                                          group,
                                          Step.of(
                                              hasFaults && world.chance(0.5)
                                                  ? Step.Kind.RESEND
                                                  : Step.Kind.DROP,
                                              new Subject(letter.getSubject()),
                                              letter.getId()));
                                }))));
  }

  /** Stops publishing. Handlers now fail only for poison messages. */
  void endFaults() {
    hasFaults = false;
  }

  // -- fault-free phase

  /** Simulates an operator after an outage: resumes the groups and restarts hung workers. */
  void repair() {
    groups.forEach(group -> await(engine -> setPaused(engine, group, false)));
    IntStream.range(0, workers.size())
        .filter(number -> workers.get(number).hangs())
        .forEach(this::replace);
  }

  /** Publishes a message whose body begins with {@code kind}, and returns its ID. */
  long publishOne(String name, String kind, Duration delay) {
    NewMessage message = message(name, kind, 0, delay);
    return await(engine -> engine.shards.of(message.subject()).publish(List.of(message))).id(0);
  }

  /** Publishes jobs to one subject in a single batch. */
  void publishMany(String name, int count, Duration delay) {
    List<NewMessage> messages =
        Stream.generate(() -> message(name, "job", 0, delay)).limit(count).toList();
    await(engine -> engine.shards.of(new Subject(name)).publish(messages));
  }

  void killWorkers() {
    workers.forEach(SimulatedWorker::kill);
  }

  /**
   * Returns the unfinished work of workers and subscribers, and the groups that report a backlog.
   */
  List<String> unfinished() {
    List<String> unfinished = new ArrayList<>(cluster.checker.unfinished());
    if (!publisher.isIdle()) {
      unfinished.add("the publisher waits");
    }
    subscribers.forEach(each ->
        each.behind().forEach(subject -> unfinished.add(each.process.host + " " + subject)));
    writers.stream()
        .filter(each -> each.reader.isCatchingUp())
        .forEach(each -> unfinished.add(each.reader.process.host + " reads"));
    for (String group : unfinished.isEmpty() ? groups : List.<String>of()) {
      GroupDescription state = await(engine -> engine.groups.describe(group, true));
      if ((state.getBacklog() | state.getInFlight() | state.getDeadLetters()) != 0) {
        unfinished.add(
            "%s reports backlog %s, in flight %s, dead letters %s"
                .formatted(group, state.getBacklog(), state.getInFlight(), state.getDeadLetters()));
      }
    }
    return unfinished;
  }

  void stop() {
    publisher.verify();
    cluster.network.kill(publisher.process);
    cluster.network.kill(operator);
    subscribers.forEach(each -> cluster.network.kill(each.process));
    writers.forEach(each -> cluster.network.kill(each.reader.process));
    workers.forEach(
        worker -> (world.chance(0.5) ? (Runnable) worker::kill : (Runnable) worker::leave).run());
  }

  /** Runs a request that must succeed in a cluster without faults. */
  <T> T await(Function<Engine, CompletableFuture<T>> request) {
    CompletableFuture<T> response = cluster.call(operator, request);
    world.runUntil(ofSeconds(10), response::isDone);
    return response
        .exceptionally(failure -> {
          throw new Violation("a healthy cluster fails a request", failure);
        })
        .join();
  }
}
