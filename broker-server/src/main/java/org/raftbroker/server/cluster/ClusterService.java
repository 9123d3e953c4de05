package org.raftbroker.server.cluster;

import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.util.concurrent.Callable;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.proto.cluster.AwaitMapRequest;
import org.raftbroker.proto.cluster.BootstrapRequest;
import org.raftbroker.proto.cluster.BootstrapResponse;
import org.raftbroker.proto.cluster.ClockReading;
import org.raftbroker.proto.cluster.ClusterGrpc;
import org.raftbroker.proto.cluster.DiskReport;
import org.raftbroker.proto.cluster.InspectDiskRequest;
import org.raftbroker.proto.cluster.MapVersion;
import org.raftbroker.proto.cluster.ReadClockRequest;
import org.raftbroker.proto.cluster.RecoveryPlan;
import org.raftbroker.proto.cluster.ScheduleRecoveryResponse;

/**
 * Serves cluster metadata requests from other nodes. Runs on event loops and never blocks. Callers
 * are authenticated before they reach this service.
 */
public final class ClusterService extends ClusterGrpc.ClusterImplBase {
  private final Supplier<BootstrapResponse> self;
  private final CurrentMap current;
  private final Function<ReadClockRequest, ClockReading> clock;
  private final Consumer<Member> contacts;
  private final RecoveryCalls recovery;

  /** Serves {@code --force-new-cluster} on a thread that may read the disk. */
  public record RecoveryCalls(
      Callable<DiskReport> inspect, PlanReceiver schedule, Executor executor) {}

  public interface PlanReceiver {
    void accept(RecoveryPlan plan) throws IOException;
  }

  /** Creates the service; {@code self} supplies the state of this node and its disk. */
  public ClusterService(
      Supplier<BootstrapResponse> self,
      CurrentMap current,
      Consumer<Member> contacts,
      Function<ReadClockRequest, ClockReading> clock,
      RecoveryCalls recovery) {
    this.recovery = recovery;
    this.clock = clock;
    this.contacts = contacts;
    this.self = self;
    this.current = current;
  }

  @Override
  public void bootstrap(BootstrapRequest request, StreamObserver<BootstrapResponse> response) {
    Member.of(request.getMemberMap()).ifPresent(contacts);
    response.onNext(self.get());
    response.onCompleted();
  }

  @Override
  public void awaitMap(AwaitMapRequest request, StreamObserver<MapVersion> response) {
    // Version 0 means that the caller has no cluster map yet, so respond immediately. Otherwise,
    // nodes that start together would wait for each other instead of reading the map from their own
    // replicas.
    long timeoutMillis = request.getAfterVersion() == 0 ? 0 : MapWatcher.TIMEOUT_MILLIS;
    var _ =
        current
            .newerThan(request.getAfterVersion(), timeoutMillis)
            .thenAccept(known -> {
              response.onNext(reply(known, request.getAfterVersion()));
              response.onCompleted();
            });
  }

  @Override
  public void readClock(ReadClockRequest request, StreamObserver<ClockReading> response) {
    response.onNext(clock.apply(request));
    response.onCompleted();
  }

  @Override
  public void inspectDisk(InspectDiskRequest request, StreamObserver<DiskReport> response) {
    onDisk(recovery.inspect, response);
  }

  @Override
  public void scheduleRecovery(
      RecoveryPlan plan, StreamObserver<ScheduleRecoveryResponse> response) {
    onDisk(
        () -> {
          recovery.schedule.accept(plan);
          return ScheduleRecoveryResponse.getDefaultInstance();
        },
        response);
  }

  private <T> void onDisk(Callable<T> call, StreamObserver<T> response) {
    recovery.executor.execute(() -> {
      try {
        response.onNext(call.call());
        response.onCompleted();
      } catch (Exception e) {
        response.onError(Status.ABORTED.withDescription(e.toString()).asException());
      }
    });
  }

  private static MapVersion reply(CurrentMap.Versioned known, long afterVersion) {
    MapVersion.Builder reply = MapVersion.newBuilder().setVersion(known.version());
    // Omit the map if the caller already has it. Every node without a replica of shard 0 polls
    // every few seconds, and the map grows with the cluster.
    if (known.version() > afterVersion) {
      reply.setMap(known.map().toProto());
    }
    return reply.build();
  }
}
