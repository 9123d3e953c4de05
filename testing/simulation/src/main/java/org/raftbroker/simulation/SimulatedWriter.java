package org.raftbroker.simulation;

import com.google.protobuf.ByteString;
import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessage.Content;
import org.raftbroker.message.Publisher;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.storage.Outcome;

/**
 * An event-sourced writer. It reads until it has caught up, and appends on the condition that
 * nothing was added since. Writers race for the same subjects.
 */
final class SimulatedWriter {
  /** Small, and so large that an append needs several reads. */
  private static final List<Integer> PADDING_BYTES = List.of(0, 0, 0, 30_000);

  final SimulatedSubscriber reader;

  private final Cluster cluster;
  private final World world;
  private final Subject subject;
  private final BooleanSupplier isActive;
  private long conflictId;
  private int events;

  SimulatedWriter(Cluster cluster, String host, BooleanSupplier isActive) {
    this.cluster = cluster;
    this.world = cluster.world;
    this.subject = new Subject(world.chance(0.8) ? "events.0" : "events.1");
    this.reader =
        new SimulatedSubscriber(cluster, host, world.chance(0.5) ? subject.name() : "events.>");
    this.isActive = isActive;
  }

  void start() {
    if (isActive.getAsBoolean()) {
      fetchLast();
      reader.catchUp(
          world.chance(0.5),
          () -> reader.process.main.schedule(world.between(0, 1_500), this::append));
    }
  }

  private void fetchLast() {
    long requiredId =
        cluster
            .streams
            .acknowledgedIds(SubjectPattern.only(subject))
            .getOrDefault(subject.name(), 0L);
    var _ =
        cluster
            .call(reader.process, engine -> engine.shards.of(subject).reads().last(subject))
            .thenAccept(last ->
                reader.process.main.execute(() -> cluster.streams.fetchedLast(last, requiredId)));
  }

  private void append() {
    long expectedId = Math.max(reader.lastId(subject), conflictId);
    NewMessage append =
        new NewMessage(
                subject,
                event().body(),
                0,
                Map.of(),
                null,
                expectedId,
                0,
                List.of(),
                Publisher.NONE)
            .followedBy(Stream.generate(this::event).limit(world.random.nextInt(4)).toList());
    cluster.streams.appending(append);
    var _ =
        cluster
            .call(reader.process, engine -> engine.shards.of(subject).publish(List.of(append)))
            .whenComplete(
                (outcome, failure) -> reader.process.main.execute(() -> finish(append, outcome)));
  }

  private Content event() {
    String body = "event" + ++events + reader.process.host + " ".repeat(world.anyOf(PADDING_BYTES));
    return new Content(ByteString.copyFromUtf8(body), Map.of());
  }

  /** Handles an append's outcome, which is null if it is unknown. */
  private void finish(NewMessage append, @Nullable Outcome outcome) {
    if (outcome != null && outcome.isDenied(0)) {
      world.cover(DataPath.CONFLICT);
      conflictId = outcome.unexpectedHead(0).orElseThrow();
      if (cluster.finalizeAtNanos == 0) {
        cluster.streams.conflicted(append);
      }
    } else if (outcome != null) {
      cluster.streams.acknowledged(append, outcome.id(0));
    }
    start();
  }
}
