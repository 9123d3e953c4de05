package org.raftbroker.simulation;

import static java.time.Duration.ofMillis;
import static java.time.Duration.ofSeconds;
import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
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

/**
 * One process of a worker. It follows broker.proto as the client libraries do, and its handlers
 * fail, delay and hang.
 */
final class SimulatedWorker {
  /** A message with this body prefix fails in every attempt. */
  static final String POISON = "poison";

  private static final long SILENCE_NANOS = TimeUnit.SECONDS.toNanos(3);

  final SimulatedProcess process;

  private final Cluster cluster;
  private final World world;
  private final Worker identity;
  private final BooleanSupplier hasFaults;
  // Of the messages, so many take seconds.
  private final double slowShare;
  // By token: what the handlers have not finished.
  private final Map<Long, Deque<DispatchedMessage>> batches = new LinkedHashMap<>();
  private final Set<Long> lost = new HashSet<>();
  private final Map<Lease, Settlement> unanswered = new LinkedHashMap<>();
  private @Nullable Call call;
  private int reconnects;
  private long heardNanos;
  private boolean hangs;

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
            .build();
  }

  void start() {
    process.main.every(Duration.ZERO, ofMillis(500), this::reconnectIfSilent);
  }

  boolean hangs() {
    return hangs;
  }

  void kill() {
    world.trace(identity.getName(), "dies");
    cluster.network.kill(process);
    batches.values().forEach(this::letGo);
  }

  /** Gives up its messages, ends its stream in order, and then its process. */
  void leave() {
    world.trace(identity.getName(), "leaves");
    batches.values().forEach(this::letGo);
    batches.clear();
    if (call != null) {
      call.send(Relay::leave);
    }
    process.kill();
    world.after(ofSeconds(1), () -> cluster.network.kill(process));
  }

  private void reconnectIfSilent() {
    if (call != null && world.nanos() - heardNanos < SILENCE_NANOS) {
      return;
    }
    if (call != null) {
      call.connection.close();
    }
    Worker.Builder stated = identity.toBuilder().setReconnects(reconnects++);
    Stream.concat(
            unanswered.keySet().stream(),
            batches.values().stream().flatMap(Deque::stream).map(DispatchedMessage::getLease))
        .filter(lease -> !lost.contains(lease.getToken()))
        .forEach(stated::addHeld);
    heardNanos = world.nanos();
    call = new Call(cluster.anyEngine(), stated.build());
    List<Settlement> again = List.copyOf(unanswered.values());
    call.send(relay -> relay.settle(again));
  }

  private void receive(
      List<DispatchedBatch> received, List<Relay.Result> results, ConsumeResponse rest) {
    heardNanos = world.nanos();
    lost.addAll(rest.getLostList());
    for (Relay.Result result : results) {
      Settlement settlement = unanswered.remove(result.lease());
      Violation.unless(
          settlement != null, "a worker gets a result that it did not ask for", identity.getName());
      world.trace(
          identity.getName(),
          "learns",
          result.lease().getSubject(),
          result.lease().getId(),
          result.status());
      if (result.status() == SettleStatus.SETTLED) {
        cluster.checker.confirmed(identity.getGroup(), requireNonNull(settlement));
      }
    }
    for (DispatchedBatch batch : received) {
      var messages = new ArrayDeque<>(batch.getMessagesList());
      messages.forEach(
          message ->
              cluster.checker.holding(identity.getGroup(), identity.getName(), message.getLease()));
      batches.put(messages.element().getLease().getToken(), messages);
      handle(messages);
    }
  }

  private void handle(Deque<DispatchedMessage> batch) {
    Lease lease = batch.element().getLease();
    cluster.checker.beginning(identity.getGroup(), lease);
    double fate = hasFaults.getAsBoolean() ? world.random.nextDouble() : 1;
    Settlement.Builder settlement =
        Settlement.newBuilder().setLease(lease).setAction(Settlement.Action.ACK);
    Duration work = world.between(0, fate < slowShare ? 12_000 : fate < 0.1 ? 2_000 : 30);
    if (MessageFrame.decode(batch.element().getMessage().toByteArray())
        .getBody()
        .toStringUtf8()
        .startsWith(POISON)) {
      settlement.setAction(Settlement.Action.RETRY).setReason("it is poison");
    } else if (fate < 0.005) {
      world.trace(identity.getName(), "hangs");
      hangs = true;
      return;
    } else if (fate < 0.03) {
      send(settlement.clone().setAction(Settlement.Action.EXTEND).setLeaseMillis(25_000).build());
    } else if (fate > 0.75 && fate < 0.9) {
      settlement.setAction(Settlement.Action.RETRY).setReason("it failed");
    } else if (fate > 0.9 && fate < 0.95) {
      settlement.setAction(Settlement.Action.RELEASE).setDelayMillis(world.anyOf(List.of(0, 700)));
    } else if (fate > 0.95 && fate < 0.96) {
      settlement.setAction(Settlement.Action.DEAD_LETTER).setReason("it is invalid");
    }
    process.main.schedule(work, () -> settle(batch, settlement.build()));
  }

  private void settle(Deque<DispatchedMessage> batch, Settlement settlement) {
    Lease lease = settlement.getLease();
    world.trace(identity.getName(), settlement.getAction(), lease.getSubject(), lease.getId());
    letGo(batch);
    batch.remove();
    cluster.checker.settling(identity.getGroup(), settlement);
    unanswered.put(lease, settlement);
    send(settlement);
    if (batch.isEmpty()
        || settlement.getAction() != Settlement.Action.ACK
        || lost.contains(lease.getToken())) {
      batches.remove(lease.getToken());
    } else {
      batch.forEach(
          message ->
              cluster.checker.holding(identity.getGroup(), identity.getName(), message.getLease()));
      handle(batch);
    }
  }

  private void letGo(Deque<DispatchedMessage> batch) {
    batch.forEach(
        message ->
            cluster.checker.lettingGo(identity.getGroup(), identity.getName(), message.getLease()));
  }

  private void send(Settlement settlement) {
    if (call != null) {
      call.send(relay -> relay.settle(List.of(settlement)));
    }
  }

  /** One {@code Consume} call, with the node's end of it. */
  private final class Call implements Relay.Client {
    final Network.Connection connection;

    // The relay, once the node has found the group; requests wait for it in their order.
    private final Queue<Consumer<Relay>> requests = new ArrayDeque<>();
    private @Nullable Relay relay;
    private boolean ended;

    Call(Engine engine, Worker stated) {
      connection =
          cluster.network
          .new Connection(process, engine.process, () -> call = call == this ? null : call);
      connection.onEndAtServer(
          () -> {
            ended = true;
            if (relay != null) {
              relay.close();
            }
          });
      connection.toServer(
          () -> {
            var unused =
                engine
                    .groups
                    .get(stated.getGroup())
                    .whenComplete(
                        (group, failure) ->
                            engine.process.main.execute(
                                () -> {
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
      connection.toServer(
          () -> {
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
