package org.raftbroker.simulation;

import static java.time.Duration.ofMillis;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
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
  private final Map<String, Long> lastIds = new HashMap<>();
  private Start start = new Start.Earliest();

  SimulatedSubscriber(Cluster cluster, String host, String subjects) {
    this.cluster = cluster;
    this.process = new SimulatedProcess(cluster.world, host);
    this.wanted = SubjectPattern.of(subjects);
    this.isPattern = subjects.contains(">");
  }

  void connect() {
    new Call(cluster.anyEngine()).open(start);
  }

  /** Returns the subjects on which this subscriber is missing messages. */
  List<String> behind() {
    return cluster.checker.subjects().stream()
        .filter(
            subject ->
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
    private Runnable onReady = () -> {};
    private boolean ready = true;

    Call(Engine engine) {
      this.engine = engine;
      this.connection =
          cluster.network
          .new Connection(
              process,
              engine.process,
              () -> process.main.schedule(ofMillis(300), SimulatedSubscriber.this::connect));
    }

    void open(Start from) {
      connection.toServer(
          () -> {
            CompletableFuture<Runnable> cancel =
                isPattern
                    ? engine
                        .patterns
                        .subscribe(wanted, from, false, this)
                        .thenApply(each -> begin(each::onReady, each::cancel))
                    : engine
                        .delivery
                        .subscribe(new Subject(wanted.toString()), from, false, this)
                        .thenApply(each -> begin(each::onReady, each::cancel));
            connection.onEndAtServer(
                () -> {
                  var unused = cancel.thenAccept(Runnable::run);
                });
            var unused =
                cancel.whenComplete(
                    (begun, failure) -> {
                      if (failure != null) {
                        connection.close();
                      }
                    });
          });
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
      return true;
    }

    @Override
    public void sendProgress(long headId) {}

    @Override
    public void flush() {}

    @Override
    public void end(BrokerException reason) {
      connection.toClient(connection::close);
    }
  }
}
