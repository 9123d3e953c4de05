package org.raftbroker.simulation;

import static java.time.Duration.ofSeconds;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.queue.Pull;
import org.raftbroker.engine.queue.Relay;
import org.raftbroker.message.BrokerException;
import org.raftbroker.proto.ConsumeResponse;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.Worker;
import org.raftbroker.proto.peer.DispatchedBatch;
import org.raftbroker.proto.peer.SettleStatus;
import org.raftbroker.time.Scheduler;

/**
 * A client that obtains messages with {@code Receive} or {@code Pull}, and later settles them via
 * any node, often after their leases have expired.
 */
final class SimulatedReceiver {
  private final Cluster cluster;
  private final World world;
  private final String group;
  final SimulatedProcess process;

  SimulatedReceiver(Cluster cluster, String group) {
    this.cluster = cluster;
    this.world = cluster.world;
    this.group = group;
    this.process = new SimulatedProcess(world, "receiver");
  }

  void poll() {
    Worker worker =
        Worker.newBuilder()
            .setGroup(group)
            .setName("receiver")
            .setSession(world.random.nextLong())
            .setConcurrency(2)
            .build();
    var _ =
        cluster
            .call(
                process,
                engine ->
                    world.chance(0.3)
                        ? receive(engine, worker)
                        : pull(engine, 2, world.anyOf(List.of(0, 2_000)), world.chance(0.8)))
            .thenAccept(batches -> batches.forEach(this::handle));
  }

  /** Pulls messages. If the response is not delivered, returns no messages. */
  CompletableFuture<List<DispatchedBatch>> pull(
      Engine engine, int count, long leaseMillis, boolean isDelivered) {
    Scheduler loop = engine.process.main;
    Worker worker =
        Worker.newBuilder()
            .setGroup(group)
            .setName("puller")
            .setSession(world.random.nextLong())
            .setConcurrency(count)
            .build();
    return engine
        .groups
        .get(group)
        .thenComposeAsync(
            found -> {
              Pull pull =
                  new Pull(engine.observedLeaders(), loop, worker, found, leaseMillis, bytes -> {});
              return pull.start(ofSeconds(1))
                  .whenCompleteAsync(
                      (result, failure) ->
                          pull.close(isDelivered ? Pull.Outcome.DELIVERED : Pull.Outcome.UNSENT),
                      loop)
                  .thenApply(result -> isDelivered ? result.batches() : List.of());
            },
            loop);
  }

  private CompletableFuture<List<DispatchedBatch>> receive(Engine engine, Worker worker) {
    CompletableFuture<List<DispatchedBatch>> received = new CompletableFuture<>();
    Scheduler loop = engine.process.main;
    Relay.Client client =
        new Relay.Client() {
          @Override
          public boolean isReady() {
            return true;
          }

          @Override
          public void send(
              List<DispatchedBatch> batches, List<Relay.Result> none, ConsumeResponse rest) {
            if (!batches.isEmpty()) {
              received.complete(batches);
            }
          }

          @Override
          public void end(@Nullable BrokerException reason) {
            received.complete(List.of());
          }
        };
    loop.schedule(ofSeconds(1), () -> client.end(null));
    var _ =
        engine
            .groups
            .get(group)
            .thenAcceptAsync(
                found -> {
                  Relay relay =
                      new Relay(engine.observedLeaders(), loop, worker, found.id(), true, client);
                  relay.start();
                  var _ = received.thenRunAsync(relay::close, loop);
                },
                loop);
    return received;
  }

  private void handle(DispatchedBatch batch) {
    Lease lease = batch.getMessages(0).getLease();
    Settlement ack =
        Settlement.newBuilder().setLease(lease).setAction(Settlement.Action.ACK).build();
    cluster.checker.holding(group, "receiver", lease);
    cluster.checker.beginning(group, lease);
    process.main.schedule(
        world.between(0, 15_000),
        () -> {
          cluster.checker.releasing(group, "receiver", lease);
          cluster.checker.settling(group, ack);
          var _ =
              cluster
                  .call(
                      process,
                      engine ->
                          engine
                              .groups
                              .get(group)
                              .thenCompose(found -> engine.groups.settle(found, List.of(ack))))
                  .thenAccept(statuses -> {
                    if (statuses.get(0) == SettleStatus.SETTLED) {
                      cluster.checker.confirmed(group, ack);
                    }
                  });
        });
  }
}
