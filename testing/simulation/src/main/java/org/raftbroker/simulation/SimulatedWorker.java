package org.raftbroker.simulation;

import static java.time.Duration.ofMillis;
import static java.time.Duration.ofSeconds;

import java.sql.Connection;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.queue.Relay;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.proto.ConsumeResponse;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.Worker;
import org.raftbroker.proto.peer.DispatchedBatch;
import org.raftbroker.proto.peer.DispatchedMessage;
import org.raftbroker.proto.peer.SettleStatus;
import org.raftbroker.time.Scheduler;

/**
 * A simulated worker process. It follows broker.proto as the client libraries do, and its handlers
 * can fail, run slowly, hang or crash the process.
 */
final class SimulatedWorker {
  /** The body prefix of messages that fail on every attempt. */
  static final String POISON = "poison";

  /** The body prefix of messages that crash their worker. */
  static final String KILLER = "killer";

  /** The body prefix of messages that take {@link #LONG_JOB} to process. */
  static final String LONG = "long";

  static final Duration LONG_JOB = ofSeconds(45);

  private static final Duration HANDLER_LIMIT = ofSeconds(15);
  private static final long SILENCE_NANOS = TimeUnit.SECONDS.toNanos(3);

  final SimulatedProcess process;
  private final Cluster cluster;
  private final World world;
  private final Worker identity;
  private final BooleanSupplier hasFaults;
  // The fraction of messages that take several seconds to process.
  private final double slowShare;
  private final Map<Long, Batch> batches = new LinkedHashMap<>();
  private final Map<Lease, Settlement> inFlight = new LinkedHashMap<>();
  private final Set<Long> lost = new HashSet<>();
  private @Nullable Call call;
  private int reconnects;
  private int stuckHandlers;
  private long contactNanos;
  private long heldUntilNanos;

  /** The unfinished part of a batch. */
  private static final class Batch {
    final Deque<DispatchedMessage> messages;
    final long renewalNanos;
    long renewedNanos;
    boolean mustReportStart;
    // Set while a cancellable handler is running.
    Scheduler.@Nullable Timer handler;

    Batch(DispatchedBatch batch, long nowNanos) {
      messages = new ArrayDeque<>(batch.getMessagesList());
      renewalNanos = TimeUnit.MILLISECONDS.toNanos(batch.getLeaseMillis()) / 3;
      renewedNanos = nowNanos;
      mustReportStart = batch.getAlone();
    }

    Lease lease() {
      return messages.element().getLease();
    }

    Settlement.Builder settlement(Settlement.Action action) {
      return Settlement.newBuilder().setLease(lease()).setAction(action);
    }
  }

  SimulatedWorker(Cluster cluster, String host, String group, BooleanSupplier hasFaults) {
    this.cluster = cluster;
    this.world = cluster.world;
    this.hasFaults = hasFaults;
    this.slowShare = world.chance(0.25) ? 0.7 : 0.04;
    this.process = new SimulatedProcess(world, host);
    long session = world.random.nextLong() | 1;
    this.identity =
        Worker.newBuilder()
            .setGroup(group)
            .setName(host + "/" + (session & 0xff))
            .setSession(session)
            .setConcurrency(world.anyOf(List.of(1, 2, 8)))
            .setReportsStart(true)
            .build();
  }

  void start() {
    process.main.every(Duration.ZERO, ofMillis(250), this::tick);
  }

  boolean hangs() {
    return stuckHandlers > 0;
  }

  void kill() {
    world.trace(identity.getName(), "dies");
    cluster.network.kill(process);
    batches.values().forEach(this::release);
  }

  /** Releases the worker's messages, closes its stream gracefully, and exits. */
  void leave() {
    world.trace(identity.getName(), "leaves");
    batches.values().forEach(this::release);
    batches.clear();
    if (call != null) {
      call.send(Relay::leave);
    }
    process.kill();
    world.after(ofSeconds(1), () -> cluster.network.kill(process));
  }

  private void tick() {
    if (call == null || world.nanos() - contactNanos >= SILENCE_NANOS) {
      reconnect();
    }
    for (Batch batch : List.copyOf(batches.values())) {
      if (batch.handler != null && world.nanos() >= heldUntilNanos) {
        stop(batch);
      } else if (world.nanos() - batch.renewedNanos >= batch.renewalNanos) {
        batch.renewedNanos = world.nanos();
        send(batch.settlement(Settlement.Action.EXTEND).build());
      }
    }
  }

  private void reconnect() {
    if (call != null) {
      call.connection.close();
    }
    Worker.Builder stated = identity.toBuilder().setReconnects(reconnects++);
    Stream.concat(
            inFlight.keySet().stream(),
            batches.values().stream()
                .flatMap(batch -> batch.messages.stream())
                .map(DispatchedMessage::getLease))
        .filter(lease -> !lost.contains(lease.getToken()))
        .distinct()
        .forEach(stated::addHeld);
    contactNanos = world.nanos();
    call = new Call(cluster.anyEngine(), stated.build());
    List<Settlement> again = List.copyOf(inFlight.values());
    reportStuckHandlers();
    call.send(relay -> relay.settle(again));
  }

  private void reportStuckHandlers() {
    int count = stuckHandlers;
    if (call != null) {
      call.send(relay -> relay.setStuckHandlers(count));
    }
  }

  private void receive(
      List<DispatchedBatch> received, List<Relay.Result> results, ConsumeResponse rest) {
    contactNanos = world.nanos();
    if (rest.getHeldMillis() > 0) {
      heldUntilNanos = contactNanos + TimeUnit.MILLISECONDS.toNanos(rest.getHeldMillis());
    }
    for (DispatchedBatch each : received) {
      Batch batch = new Batch(each, contactNanos);
      batches.put(batch.lease().getToken(), batch);
    }
    results.forEach(this::learn);
    for (long token : rest.getLostList()) {
      lost.add(token);
      Optional.ofNullable(batches.get(token)).ifPresent(this::stop);
    }
    List.copyOf(batches.values()).forEach(this::startIfAllowed);
  }

  private void learn(Relay.Result result) {
    Lease lease = result.lease();
    Settlement settlement = inFlight.remove(lease);
    // The result of a START may arrive after its batch was lost and released.
    Violation.unless(
        settlement != null || lost.contains(lease.getToken()),
        "a worker gets a result that it did not ask for",
        identity.getName());
    world.trace(identity.getName(), "learns", lease.getSubject(), lease.getId(), result.status());
    Batch batch = batches.get(lease.getToken());
    if (result.status() == SettleStatus.SETTLED && settlement != null) {
      cluster.checker.confirmed(identity.getGroup(), settlement);
    } else if (batch != null
        && settlement != null
        && settlement.getAction() == Settlement.Action.START) {
      stop(batch);
    }
  }

  private void startIfAllowed(Batch batch) {
    if (batch.handler != null
        || !process.isAlive()
        || world.nanos() >= heldUntilNanos
        || inFlight.containsKey(batch.lease())) {
      return;
    }
    if (batch.mustReportStart) {
      batch.mustReportStart = false;
      submit(batch.settlement(Settlement.Action.START).build());
      return;
    }
    batch.messages.forEach(message ->
        cluster.checker.holding(identity.getGroup(), identity.getName(), message.getLease()));
    cluster.checker.beginning(identity.getGroup(), batch.lease());
    handle(
        batch,
        MessageFrame.decode(batch.messages.element().getMessage().toByteArray())
            .getBody()
            .toStringUtf8());
  }

  private void handle(Batch batch, String body) {
    double fate = hasFaults.getAsBoolean() ? world.random.nextDouble() : 1;
    Settlement.Builder settlement = batch.settlement(Settlement.Action.ACK);
    Duration work = world.between(0, fate < slowShare ? 12_000 : fate < 0.1 ? 2_000 : 30);
    if (body.startsWith(KILLER)) {
      batch.handler = process.main.schedule(world.between(0, 5), this::kill);
      return;
    } else if (body.startsWith(LONG)) {
      work = LONG_JOB;
    } else if (body.startsWith(POISON)) {
      settlement.setAction(Settlement.Action.RETRY).setReason("it is poison");
    } else if (fate < 0.005) {
      world.trace(identity.getName(), "hangs");
      batch.handler =
          process.main.schedule(
              HANDLER_LIMIT,
              () -> {
                stuckHandlers++;
                reportStuckHandlers();
                settle(
                    batch,
                    settlement.setAction(Settlement.Action.RETRY).setReason("it hangs").build());
              });
      return;
    } else if (fate > 0.75 && fate < 0.9) {
      settlement.setAction(Settlement.Action.RETRY).setReason("it failed");
    } else if (fate > 0.9 && fate < 0.95) {
      settlement.setAction(Settlement.Action.RELEASE).setDelayMillis(world.anyOf(List.of(0, 700)));
    } else if (fate > 0.95 && fate < 0.97) {
      settlement.setAction(Settlement.Action.DEAD_LETTER).setReason("it is invalid");
    }
    batch.handler = process.main.schedule(work, () -> settle(batch, settlement.build()));
  }

  private void stop(Batch batch) {
    if (batch.handler != null) {
      batch.handler.cancel();
    }
    settle(batch, batch.settlement(Settlement.Action.RELEASE).build());
  }

  private void settle(Batch batch, Settlement settlement) {
    release(batch);
    batch.messages.remove();
    batch.handler = null;
    batch.renewedNanos = world.nanos();
    submit(settlement);
    if (batch.messages.isEmpty() || settlement.getAction() != Settlement.Action.ACK) {
      batches.remove(settlement.getLease().getToken());
    } else {
      startIfAllowed(batch);
    }
  }

  private void release(Batch batch) {
    batch.messages.forEach(message ->
        cluster.checker.releasing(identity.getGroup(), identity.getName(), message.getLease()));
  }

  /** Sends a settlement, and resends it on each new stream until a result arrives. */
  private void submit(Settlement settlement) {
    Lease lease = settlement.getLease();
    world.trace(identity.getName(), settlement.getAction(), lease.getSubject(), lease.getId());
    cluster.checker.settling(identity.getGroup(), settlement);
    inFlight.put(lease, settlement);
    send(settlement);
  }

  private void send(Settlement settlement) {
    if (call != null) {
      call.send(relay -> relay.settle(List.of(settlement)));
    }
  }

  /** One {@code Consume} call, including its server side. */
  private final class Call implements Relay.Client {
    final Network.Connection connection;

    // Requests queued in order until the node has found the group and created the relay.
    private final Queue<Consumer<Relay>> requests = new ArrayDeque<>();
    private @Nullable Relay relay;
    private boolean ended;

    Call(Engine engine, Worker stated) {
      connection =
          cluster.network
          .new Connection(process, engine.process, () -> call = call == this ? null : call);
      connection.onEndAtServer(() -> {
        ended = true;
        if (relay != null) {
          relay.close();
        }
      });
      connection.toServer(() -> {
        var _ =
            engine
                .groups
                .get(stated.getGroup())
                .whenComplete((group, failure) ->
                    engine.process.main.execute(() -> {
                      if (group == null) {
                        end(null);
                      } else if (!ended) {
                        relay =
                            new Relay(
                                engine.observedLeaders(),
                                engine.process.main,
                                stated,
                                group.id(),
                                false,
                                this);
                        relay.start();
                        pass();
                      }
                    }));
      });
    }

    void send(Consumer<Relay> request) {
      connection.toServer(() -> {
        requests.add(request);
        pass();
      });
    }

    private void pass() {
      while (relay != null && !ended && !requests.isEmpty()) {
        requests.remove().accept(relay);
      }
    }

    @Override
    public boolean isReady() {
      return true;
    }

    @Override
    public void send(List<DispatchedBatch> sent, List<Relay.Result> results, ConsumeResponse rest) {
      connection.toClient(() -> receive(sent, results, rest));
    }

    @Override
    public void end(@Nullable BrokerException reason) {
      ended = true;
      connection.toClient(connection::close);
    }
  }
}
