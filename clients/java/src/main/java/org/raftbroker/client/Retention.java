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

/**
 * The admin API for retention policies, which determine the messages to keep in subjects that match
 * a pattern. Thread-safe.
 */
public final class Retention {
  private final BrokerClient client;

  Retention(BrokerClient client) {
    this.client = client;
  }

  /** Creates or replaces the policy for a pattern. */
  public CompletableFuture<Void> set(RetentionPolicy policy) {
    var request = SetRetentionRequest.newBuilder().setPolicy(policy).build();
    return UnaryCall.map(
        client.call(AdminGrpc.getSetRetentionMethod(), request, ALWAYS), set -> null);
  }

  /** Reports what a policy would currently remove, without changing anything. */
  public CompletableFuture<SetRetentionResponse> dryRun(RetentionPolicy policy) {
    var request = SetRetentionRequest.newBuilder().setPolicy(policy).setDryRun(true).build();
    return client.call(AdminGrpc.getSetRetentionMethod(), request, ALWAYS);
  }

  /** Returns all policies. The first policy that matches a subject applies to it. */
  public CompletableFuture<List<RetentionPolicy>> list() {
    var request = ListRetentionRequest.getDefaultInstance();
    return UnaryCall.map(
        client.call(AdminGrpc.getListRetentionMethod(), request, ALWAYS),
        ListRetentionResponse::getPoliciesList);
  }

  /** Deletes the policy for a pattern, or fails with {@code RETENTION_NOT_FOUND}. */
  public CompletableFuture<Void> delete(String pattern) {
    var request = DeleteRetentionRequest.newBuilder().setSubjects(pattern).build();
    return UnaryCall.map(
        client.call(AdminGrpc.getDeleteRetentionMethod(), request, IF_NOT_APPLIED),
        deleted -> null);
  }
}
