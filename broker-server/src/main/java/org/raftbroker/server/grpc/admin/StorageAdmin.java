package org.raftbroker.server.grpc.admin;

import static org.raftbroker.server.grpc.call.UnaryHandler.Method.requiring;

import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.CheckStorageRequest;
import org.raftbroker.proto.admin.CheckStorageResponse;
import org.raftbroker.proto.admin.DescribeSchemaRequest;
import org.raftbroker.proto.admin.DescribeSchemaResponse;
import org.raftbroker.proto.admin.ShardStorage;
import org.raftbroker.proto.admin.SkipLostMessagesRequest;
import org.raftbroker.proto.admin.SkipLostMessagesResponse;
import org.raftbroker.raft.Shards;
import org.raftbroker.raft.archive.ArchiveStatus;
import org.raftbroker.raft.read.CachedArchive;
import org.raftbroker.server.grpc.call.ErrorStatus;
import org.raftbroker.server.grpc.call.ServiceBinding;
import org.raftbroker.storage.Archive;
import org.raftbroker.storage.LostRange;
import org.raftbroker.storage.StorageCheck;

/**
 * Administration of Cassandra and PostgreSQL. Runs on event loops and never blocks.
 *
 * @param databases the shared databases, or null if no archive is configured
 */
public record StorageAdmin(Shards shards, @Nullable Databases databases) {
  /** This node's view of both databases. Thread-safe and non-blocking. */
  public interface Databases {
    CompletableFuture<List<StorageCheck>> check();

    List<ArchiveStatus> shards();

    /** Returns the script that prepares Cassandra. */
    String cql();

    /** Returns the script that prepares PostgreSQL. */
    String sql();

    Archive archive();
  }

  ServiceBinding bindTo(ServiceBinding admin) {
    return admin
        .unary(AdminGrpc.getCheckStorageMethod(), requiring(Action.MONITOR, this::check))
        .unary(AdminGrpc.getDescribeSchemaMethod(), requiring(Action.MONITOR, this::schema))
        .audited(AdminGrpc.getSkipLostMessagesMethod(), requiring(Action.ADMINISTER, this::skip));
  }

  private Databases require() {
    if (databases == null) {
      throw new BrokerException(
          Reason.ARCHIVE_DISABLED,
          "this node uses embedded storage only; start it with archive.enabled");
    }
    return databases;
  }

  private CompletableFuture<CheckStorageResponse> check(CheckStorageRequest request) {
    return require()
        .check()
        .thenApply(checks -> {
          CheckStorageResponse.Builder response = CheckStorageResponse.newBuilder();
          for (StorageCheck check : checks) {
            response
                .addChecksBuilder()
                .setName(check.name())
                .setPassed(check.passed())
                .setDetail(check.detail());
          }
          require().shards().forEach(status -> response.addShards(toProto(status)));
          return response.build();
        });
  }

  private static ShardStorage toProto(ArchiveStatus status) {
    ShardStorage.Builder shard =
        ShardStorage.newBuilder().setShard(status.shard()).setLostMessages(status.lostMessages());
    ArchiveStatus.Progress resync = status.resync();
    if (resync != null) {
      shard
          .setResynchronizing(true)
          .setVerifiedBytes(resync.verifiedBytes())
          .setCopiedBytes(resync.copiedBytes());
    }
    for (LostRange range : status.lost()) {
      shard
          .addLostBuilder()
          .setSubject(range.subject().name())
          .setFromId(range.fromId())
          .setToId(range.toId());
    }
    return shard.build();
  }

  private CompletableFuture<DescribeSchemaResponse> schema(DescribeSchemaRequest request) {
    return CompletableFuture.completedFuture(
        DescribeSchemaResponse.newBuilder()
            .setCql(require().cql())
            .setSql(require().sql())
            .build());
  }

  /**
   * Skips lost messages, but only those that Cassandra confirms are still missing, because skipping
   * is irreversible.
   */
  private CompletableFuture<SkipLostMessagesResponse> skip(SkipLostMessagesRequest request) {
    Subject subject = new Subject(request.getRange().getSubject());
    long fromId = request.getRange().getFromId();
    long toId = request.getRange().getToId();
    if (fromId < 1 || toId < fromId || toId == Long.MAX_VALUE) {
      throw new BrokerException(
          Reason.ID_INVALID,
          "the range is from "
              + fromId
              + " to "
              + toId
              + "; IDs start at 1, and to_id must not be less than from_id",
          Map.of(ErrorStatus.FIELD, "range"));
    }
    return skip(subject, fromId, toId, 0)
        .thenApply(skipped -> SkipLostMessagesResponse.newBuilder().setSkipped(skipped).build());
  }

  /**
   * Skips an ID range in chunks that are small enough for Cassandra to search exhaustively, and
   * returns the total number skipped.
   */
  private CompletableFuture<Long> skip(Subject subject, long fromId, long toId, long total) {
    long endId = fromId + Math.min(toId - fromId, Archive.EXHAUSTIVE_IDS - 1);
    return CachedArchive.rejecting(require().archive().readIntact(subject, fromId, endId, 1))
        .thenCompose(found -> {
          boolean isAllLost = found.messages().isEmpty();
          long lastLostId = isAllLost ? endId : found.messages().get(0).id() - 1;
          if (lastLostId < fromId) {
            return CompletableFuture.completedFuture(total);
          }
          return shards
              .of(subject)
              .skipLost(subject, fromId, lastLostId)
              .thenCompose(skipped ->
                  isAllLost && skipped > 0 && endId < toId
                      ? skip(subject, endId + 1, toId, total + skipped)
                      : CompletableFuture.completedFuture(total + skipped));
        });
  }
}
