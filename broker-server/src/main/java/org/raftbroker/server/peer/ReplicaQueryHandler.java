package org.raftbroker.server.peer;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Failures;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.peer.BoundsQuery;
import org.raftbroker.proto.peer.FetchQuery;
import org.raftbroker.proto.peer.ListQuery;
import org.raftbroker.proto.peer.ReadQuery;
import org.raftbroker.proto.peer.ReplicaQuery;
import org.raftbroker.proto.peer.ReplicaResult;
import org.raftbroker.proto.peer.TimeQuery;
import org.raftbroker.raft.Shards;
import org.raftbroker.raft.read.ShardQueries;

/**
 * Serves other nodes' queries from this node's replicas. A rejection by a replica is a normal
 * response; the future only fails because of a bug. Thread-safe and non-blocking.
 *
 * @param replicas the replicas, indexed by shard; missing replicas reject all queries
 */
record ReplicaQueryHandler(List<? extends ShardQueries> replicas, Shards shards) {
  /** Maximum size of one response in memory, regardless of the size that the peer requests. */
  private static final int MAX_READ_BYTES = 8 << 20;

  private static final int MAX_SUBJECTS = 1000;

  CompletableFuture<ReplicaResult> reply(ReplicaQuery query) {
    CompletableFuture<ReplicaResult> reply;
    try {
      reply = ask(Shards.get(replicas, query.getShard()), query);
    } catch (BrokerException rejection) {
      reply = CompletableFuture.failedFuture(rejection);
    }
    return reply
        .exceptionallyCompose(failure -> {
          Throwable cause = Failures.unwrap(failure);
          return cause instanceof BrokerException rejection
              ? CompletableFuture.completedFuture(ReplicaFormat.rejection(rejection))
              : CompletableFuture.failedFuture(failure);
        })
        .thenApply(result -> result.toBuilder().setShards(shards.layout().count()).build());
  }

  private static CompletableFuture<ReplicaResult> ask(ShardQueries replica, ReplicaQuery query) {
    return switch (query.getQueryCase()) {
      case FETCH -> {
        FetchQuery fetch = query.getFetch();
        yield replica
            .fetch(new Subject(fetch.getSubject()), fetch.getId())
            .thenApply(ReplicaFormat::message);
      }
      case READ -> {
        ReadQuery read = query.getRead();
        yield replica
            .read(
                new Subject(read.getSubject()),
                read.getFromId(),
                Math.min(read.getMaxBytes(), MAX_READ_BYTES),
                read.getKnownHead())
            .thenApply(ReplicaFormat::run);
      }
      case BOUNDS -> {
        BoundsQuery bounds = query.getBounds();
        yield replica
            .bounds(new Subject(bounds.getSubject()), bounds.getUpToDate())
            .thenApply(ReplicaFormat::bounds);
      }
      case FIRST_ID_AT_OR_AFTER -> {
        TimeQuery time = query.getFirstIdAtOrAfter();
        yield replica
            .firstIdAtOrAfter(new Subject(time.getSubject()), time.getTimeMillis())
            .thenApply(id -> ReplicaResult.newBuilder().setId(id).build());
      }
      case DESCRIBE ->
          replica.describe(new Subject(query.getDescribe())).thenApply(ReplicaFormat::known);
      case SUBJECTS -> {
        ListQuery list = query.getSubjects();
        yield replica
            .subjects(
                list.getPrefix(), list.getAfterName(), Math.min(list.getLimit(), MAX_SUBJECTS))
            .thenApply(ReplicaFormat::subjects);
      }
      case SETTINGS ->
          replica.readSettings(new Subject(query.getSettings())).thenApply(ReplicaFormat::settings);
      case ARCHIVE -> replica.readArchiveState().thenApply(ReplicaFormat::archive);
      case RAFT_STATE -> replica.raftState().thenApply(ReplicaFormat::raftState);
      case BARRIER -> replica.readBarrier().thenApply(done -> ReplicaResult.getDefaultInstance());
      case QUERY_NOT_SET ->
          CompletableFuture.failedFuture(
              new BrokerException(
                  Reason.MALFORMED_REQUEST, "this node does not support this query type"));
    };
  }
}
