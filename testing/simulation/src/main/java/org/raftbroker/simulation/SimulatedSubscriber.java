package org.raftbroker.simulation;

import static java.time.Duration.ofMillis;
import static java.util.Objects.requireNonNull;

import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.subscription.Outbound;
import org.raftbroker.engine.subscription.Start;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;

/**
 * Reads a subject or pattern from the earliest message, sometimes slowly. Resumes on another node
 * when its stream ends.
 */
final class SimulatedSubscriber {
  final SimulatedProcess process;

  private final Cluster cluster;
  private final SubjectPattern wanted;
  private final boolean isPattern;
  private final Map<String, Long> lastIds = new TreeMap<>();
  private Start start = new Start.Earliest();
  private @Nullable CatchUp catchUp;

  /**
   * A read until the stream has caught up.
   *
   * @param endsAtHead whether the node ends the stream, rather than this subscriber
   */
  private record CatchUp(boolean endsAtHead, Runnable then) {}

  SimulatedSubscriber(Cluster cluster, String host, String subjects) {
    this.cluster = cluster;
    this.process = new SimulatedProcess(cluster.world, host);
    this.wanted = SubjectPattern.of(subjects);
    this.isPattern = subjects.contains(">");
  }

  void connect() {
    new Call(cluster.anyEngine()).open(start);
  }

  /** Continues reading until the node says that the stream has caught up. */
  void catchUp(boolean endsAtHead, Runnable then) {
    catchUp = new CatchUp(endsAtHead, then);
    connect();
  }

  boolean isCatchingUp() {
    return catchUp != null;
  }

  long lastId(Subject subject) {
    return lastIds.getOrDefault(subject.name(), 0L);
  }

  /** Returns the subjects on which this subscriber is missing messages. */
  List<String> behind() {
    return cluster.checker.subjects().stream()
        .filter(subject ->
            wanted.matches(new Subject(subject))
                && cluster.checker.hasMessageAfter(subject, lastIds.getOrDefault(subject, 0L)))
        .toList();
  }

  private void receive(StoredMessage message) {
    cluster.world.trace(process.host, "receives", message.subject(), message.id());
    String subject = message.subject().name();
    long lastId = lastIds.getOrDefault(subject, 0L);
    // The API allows duplicates if the journal may have been truncated past the position.
    if (!(isPattern
        && cluster.hasShortJournal
        && message.id() <= lastId
        && cluster.checker.haveSameTime(subject, message.id(), lastId))) {
      cluster.checker.received(message, lastId);
      lastIds.put(subject, message.id());
    }
    start =
        isPattern
            ? new Start.FromPosition(MessageFrame.decode(message.frame()).getPosition())
            : new Start.FromId(message.id() + 1);
  }

  /** One {@code Subscribe} call, including its server side. */
  private final class Call implements Outbound {
    private final Engine engine;
    private final Network.Connection connection;
    private final @Nullable CatchUp goal = catchUp;
    private final Map<String, Long> requiredIds = cluster.streams.acknowledgedIds(wanted);
    private boolean hasCaughtUp;
    private Runnable onReady = () -> {};
    private boolean ready = true;

    Call(Engine engine) {
      this.engine = engine;
      this.connection = cluster.network.new Connection(process, engine.process, this::reconnect);
    }

    private void reconnect() {
      if (!hasCaughtUp) {
        process.main.schedule(ofMillis(300), SimulatedSubscriber.this::connect);
      }
    }

    void open(Start from) {
      connection.toServer(() -> {
        CompletableFuture<Runnable> cancel = subscribe(from);
        connection.onEndAtServer(() -> {
          var _ = cancel.thenAccept(Runnable::run);
        });
        var _ =
            cancel.whenComplete((begun, failure) -> {
              if (failure != null) {
                connection.close();
              }
            });
      });
    }

    /** Returns the action that cancels the subscription. */
    private CompletableFuture<Runnable> subscribe(Start from) {
      boolean ends = goal != null && goal.endsAtHead;
      if (isPattern) {
        return (ends
                ? engine.patterns.read(wanted, from, this)
                : engine.patterns.subscribe(wanted, from, goal != null, this))
            .thenApply(each -> begin(each::onReady, each::cancel));
      }
      Subject subject = new Subject(wanted.toString());
      return (ends
              ? engine.delivery.read(subject, from, true, this)
              : engine.delivery.subscribe(subject, from, goal != null, this))
          .thenApply(each -> begin(each::onReady, each::cancel));
    }

    private void onCaughtUp() {
      cluster.world.trace(process.host, "has caught up");
      cluster.streams.caughtUp(requiredIds, lastIds);
      hasCaughtUp = true;
      catchUp = null;
      connection.close();
      requireNonNull(goal).then.run();
    }

    private Runnable begin(Runnable resume, Runnable cancel) {
      onReady = resume;
      executor().execute(resume);
      return cancel;
    }

    @Override
    public void send(StoredMessage message) {
      connection.toClient(() -> receive(message));
      if (cluster.world.chance(0.05)) {
        ready = false;
        engine.process.main.schedule(
            cluster.world.between(1, 500),
            () -> {
              ready = true;
              onReady.run();
            });
      }
    }

    @Override
    public Executor executor() {
      return engine.process.main;
    }

    @Override
    public String client() {
      return process.host;
    }

    @Override
    public boolean isReady() {
      return ready;
    }

    @Override
    public boolean hasRoomFor(StoredMessage message) {
      return true;
    }

    @Override
    public boolean sendBroadcast(byte[] frame) {
      sendProgress(0, MessageFrame.decode(frame).getProgress().getCaughtUp());
      return true;
    }

    @Override
    public void sendProgress(long headId, boolean isCaughtUp) {
      if (isCaughtUp) {
        connection.toClient(this::onCaughtUp);
      }
    }

    @Override
    public void complete() {
      connection.toClient(connection::close);
    }

    @Override
    public void flush() {}

    @Override
    public void end(BrokerException reason) {
      connection.toClient(connection::close);
    }
  }
}
