package org.raftbroker.server.peer;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.peer.ArchiveQuery;
import org.raftbroker.proto.peer.BarrierQuery;
import org.raftbroker.proto.peer.BoundsQuery;
import org.raftbroker.proto.peer.FetchQuery;
import org.raftbroker.proto.peer.ListQuery;
import org.raftbroker.proto.peer.RaftStateQuery;
import org.raftbroker.proto.peer.ReadQuery;
import org.raftbroker.proto.peer.ReplicaQuery;
import org.raftbroker.proto.peer.ReplicaResult;
import org.raftbroker.proto.peer.TimeQuery;
import org.raftbroker.raft.consensus.RaftState;
import org.raftbroker.raft.read.ShardQueries;
import org.raftbroker.raft.read.SubjectBounds;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.MessageRange;

/**
 * A peer's replica of a shard. Futures complete on the event loop of the connection. If the peer
 * does not respond, they fail within {@link PeerConfig#readTimeout}.
 */
record PeerReplica(int shard, Function<ReplicaQuery, CompletableFuture<ReplicaResult>> peer)
    implements ShardQueries {
  @Override
  public CompletableFuture<StoredMessage> fetch(Subject subject, long id) {
    return ask(
        query().setFetch(FetchQuery.newBuilder().setSubject(subject.name()).setId(id)),
        response -> ReplicaFormat.message(subject, response.getMessage()));
  }

  @Override
  public CompletableFuture<MessageRange> read(
      Subject subject, long fromId, int maxBytes, long knownHead) {
    return ask(
        query()
            .setRead(
                ReadQuery.newBuilder()
                    .setSubject(subject.name())
                    .setFromId(fromId)
                    .setMaxBytes(maxBytes)
                    .setKnownHead(knownHead)),
        response -> ReplicaFormat.run(subject, response.getRun()));
  }

  @Override
  public CompletableFuture<SubjectBounds> bounds(Subject subject, boolean upToDate) {
    return ask(
        query()
            .setBounds(BoundsQuery.newBuilder().setSubject(subject.name()).setUpToDate(upToDate)),
        response -> ReplicaFormat.bounds(response.getBounds()));
  }

  @Override
  public CompletableFuture<Long> firstIdAtOrAfter(Subject subject, long timeMillis) {
    return ask(
        query()
            .setFirstIdAtOrAfter(
                TimeQuery.newBuilder().setSubject(subject.name()).setTimeMillis(timeMillis)),
        ReplicaResult::getId);
  }

  @Override
  public CompletableFuture<@Nullable KnownSubject> describe(Subject subject) {
    return ask(
        query().setDescribe(subject.name()),
        response ->
            ReplicaFormat.subjects(response.getSubjects()).stream().findFirst().orElse(null));
  }

  @Override
  public CompletableFuture<List<KnownSubject>> subjects(
      String prefix, String afterName, int limit) {
    return ask(
        query()
            .setSubjects(
                ListQuery.newBuilder().setPrefix(prefix).setAfterName(afterName).setLimit(limit)),
        response -> ReplicaFormat.subjects(response.getSubjects()));
  }

  @Override
  public CompletableFuture<SubjectSettings> readSettings(Subject subject) {
    return ask(
        query().setSettings(subject.name()),
        response -> ReplicaFormat.settings(response.getSettings()));
  }

  @Override
  public CompletableFuture<ArchiveState> readArchiveState() {
    return ask(
        query().setArchive(ArchiveQuery.getDefaultInstance()),
        response -> ReplicaFormat.archive(response.getArchive()));
  }

  @Override
  public CompletableFuture<Void> readBarrier() {
    return peer.apply(query().setBarrier(BarrierQuery.getDefaultInstance()).build())
        .thenAccept(PeerReplica::reject);
  }

  @Override
  public CompletableFuture<RaftState> raftState() {
    return ask(
        query().setRaftState(RaftStateQuery.getDefaultInstance()),
        response -> ReplicaFormat.raftState(response.getRaftState()));
  }

  private ReplicaQuery.Builder query() {
    return ReplicaQuery.newBuilder().setShard(shard);
  }

  private <T extends @Nullable Object> CompletableFuture<T> ask(
      ReplicaQuery.Builder query, Function<ReplicaResult, T> value) {
    return peer.apply(query.build())
        .thenApply(response -> {
          reject(response);
          if (response.getResultCase() == ReplicaResult.ResultCase.RESULT_NOT_SET) {
            throw new PeerException("a peer sent an unrecognized response");
          }
          return value.apply(response);
        });
  }

  private static void reject(ReplicaResult response) {
    if (response.hasRefusal()) {
      throw ReplicaFormat.rejection(response.getRefusal());
    }
  }
}
