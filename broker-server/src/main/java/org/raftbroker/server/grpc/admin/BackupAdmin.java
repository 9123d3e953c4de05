package org.raftbroker.server.grpc.admin;

import static org.raftbroker.server.grpc.call.UnaryHandler.Method.requiring;

import java.time.InstantSource;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.Checkpoint;
import org.raftbroker.proto.admin.CreateCheckpointRequest;
import org.raftbroker.proto.admin.DeleteCheckpointRequest;
import org.raftbroker.proto.admin.DeleteCheckpointResponse;
import org.raftbroker.proto.admin.ReadCheckpointRequest;
import org.raftbroker.proto.admin.ReadCheckpointResponse;
import org.raftbroker.proto.admin.ReadLogRequest;
import org.raftbroker.proto.admin.ReadLogResponse;
import org.raftbroker.proto.admin.RecordBackupRequest;
import org.raftbroker.proto.admin.RecordBackupResponse;
import org.raftbroker.raft.backup.BackupSource;
import org.raftbroker.server.cluster.MapEditor;
import org.raftbroker.server.grpc.call.ServiceBinding;

/** Handles the backup RPCs. Runs on event loops and never blocks. */
public record BackupAdmin(BackupSource source, MapEditor editor, InstantSource clock) {
  ServiceBinding bindTo(ServiceBinding admin) {
    return admin
        .audited(AdminGrpc.getCreateCheckpointMethod(), requiring(Action.BACKUP, this::create))
        .sampled(AdminGrpc.getReadCheckpointMethod(), requiring(Action.BACKUP, this::read))
        .sampled(AdminGrpc.getDeleteCheckpointMethod(), requiring(Action.BACKUP, this::delete))
        .sampled(AdminGrpc.getReadLogMethod(), requiring(Action.BACKUP, this::readLog))
        .sampled(AdminGrpc.getRecordBackupMethod(), requiring(Action.BACKUP, this::recordBackup));
  }

  private CompletableFuture<Checkpoint> create(CreateCheckpointRequest request) {
    requireNotFenced();
    return source
        .checkpoint(request.getShard(), request.getShards())
        .thenApply(taken -> toProto(taken, editor.current().map().originId()));
  }

  /** A fenced cluster's backup would displace the backups of the history that continues. */
  private void requireNotFenced() {
    String fence = editor.current().map().fence();
    if (!fence.isEmpty()) {
      throw new BrokerException(Reason.ARCHIVE_NOT_OPEN, fence);
    }
  }

  private static Checkpoint toProto(BackupSource.Checkpoint taken, String originId) {
    Checkpoint.Builder proto =
        Checkpoint.newBuilder()
            .setId(taken.id())
            .setClusterId(taken.clusterId())
            .setOriginId(originId)
            .setIndex(taken.index())
            .setFirstShards(taken.firstShards())
            .setTimeMillis(taken.timeMillis());
    for (BackupSource.File file : taken.files()) {
      proto.addFilesBuilder().setName(file.name()).setTag(file.tag()).setBytes(file.bytes());
    }
    return proto.build();
  }

  private CompletableFuture<ReadCheckpointResponse> read(ReadCheckpointRequest request) {
    return source
        .read(request.getId(), request.getFile(), request.getOffset())
        .thenApply(content -> ReadCheckpointResponse.newBuilder().setContent(content).build());
  }

  private CompletableFuture<DeleteCheckpointResponse> delete(DeleteCheckpointRequest request) {
    return source
        .delete(request.getId())
        .thenApply(done -> DeleteCheckpointResponse.getDefaultInstance());
  }

  private CompletableFuture<ReadLogResponse> readLog(ReadLogRequest request) {
    requireNotFenced();
    return source
        .log(
            request.getClusterId(),
            request.getShard(),
            request.getShards(),
            request.getAfterIndex())
        .thenApply(BackupAdmin::toProto);
  }

  private static ReadLogResponse toProto(BackupSource.LogPage page) {
    ReadLogResponse.Builder proto =
        ReadLogResponse.newBuilder()
            .setLastIndex(page.lastIndex())
            .setNewShard(page.newShard())
            .setCompleteUntilMillis(page.completeUntilMillis());
    for (BackupSource.EncodedEntry entry : page.entries()) {
      proto
          .addEntriesBuilder()
          .setTerm(entry.term())
          .setIndex(entry.index())
          .setContent(entry.content());
    }
    return proto.build();
  }

  private CompletableFuture<RecordBackupResponse> recordBackup(RecordBackupRequest request) {
    // Cap the timestamp at the current time, because a future timestamp would silence the backup
    // alert until then.
    long millis = Math.min(request.getUntilMillis(), clock.millis());
    return editor
        .change(map -> map.withBackupMillis(Math.max(map.backupMillis(), millis)))
        .thenApply(changed -> RecordBackupResponse.getDefaultInstance());
  }
}
