package org.raftbroker.client;

import static org.raftbroker.client.RetryPolicy.ALWAYS;
import static org.raftbroker.client.RetryPolicy.IF_NOT_APPLIED;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.DeleteRetentionRequest;
import org.raftbroker.proto.admin.ListRetentionRequest;
import org.raftbroker.proto.admin.ListRetentionResponse;
import org.raftbroker.proto.admin.RetentionPolicy;
import org.raftbroker.proto.admin.SetRetentionRequest;
import org.raftbroker.proto.admin.SetRetentionResponse;

/** Administers retention policies, which say what the subjects of a pattern keep. Thread-safe. */
public final class Retention {
  private final BrokerClient client;

  Retention(BrokerClient client) {
    this.client = client;
  }

  /** Sets the policy of a pattern, and replaces its previous one. */
  public CompletableFuture<Void> set(RetentionPolicy policy) {
    var request = SetRetentionRequest.newBuilder().setPolicy(policy).build();
    return UnaryCall.map(
        client.call(AdminGrpc.getSetRetentionMethod(), request, ALWAYS), set -> null);
  }

  /** Returns what a policy would remove now, and changes nothing. */
  public CompletableFuture<SetRetentionResponse> dryRun(RetentionPolicy policy) {
    var request = SetRetentionRequest.newBuilder().setPolicy(policy).setDryRun(true).build();
    return client.call(AdminGrpc.getSetRetentionMethod(), request, ALWAYS);
  }

  /** Returns the policies. A subject follows the first one that matches it. */
  public CompletableFuture<List<RetentionPolicy>> list() {
    var request = ListRetentionRequest.getDefaultInstance();
    return UnaryCall.map(
        client.call(AdminGrpc.getListRetentionMethod(), request, ALWAYS),
        ListRetentionResponse::getPoliciesList);
  }

  /** Deletes the policy of a pattern, or fails with {@code RETENTION_NOT_FOUND}. */
  public CompletableFuture<Void> delete(String pattern) {
    var request = DeleteRetentionRequest.newBuilder().setSubjects(pattern).build();
    return UnaryCall.map(
        client.call(AdminGrpc.getDeleteRetentionMethod(), request, IF_NOT_APPLIED),
        deleted -> null);
  }
}
