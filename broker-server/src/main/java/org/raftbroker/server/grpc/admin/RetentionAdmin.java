package org.raftbroker.server.grpc.admin;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.engine.retention.RetentionPolicies;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.DeleteRetentionRequest;
import org.raftbroker.proto.admin.DeleteRetentionResponse;
import org.raftbroker.proto.admin.ListRetentionRequest;
import org.raftbroker.proto.admin.ListRetentionResponse;
import org.raftbroker.proto.admin.ResumeRetentionRequest;
import org.raftbroker.proto.admin.ResumeRetentionResponse;
import org.raftbroker.proto.admin.SetRetentionRequest;
import org.raftbroker.proto.admin.SetRetentionResponse;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.server.access.Caller;
import org.raftbroker.server.grpc.call.ServiceBinding;

/**
 * Administration of retention policies. Runs on event loops and never blocks.
 *
 * @param idempotencyWindow how long idempotency keys are remembered. A policy must not delete a
 *     subject sooner, because that would also delete the subject's keys
 */
record RetentionAdmin(RetentionPolicies policies, Duration idempotencyWindow) {
  ServiceBinding bindTo(ServiceBinding admin) {
    return admin
        .audited(AdminGrpc.getSetRetentionMethod(), this::set)
        .unary(AdminGrpc.getListRetentionMethod(), this::list)
        .audited(AdminGrpc.getDeleteRetentionMethod(), this::delete)
        .audited(AdminGrpc.getResumeRetentionMethod(), this::resume);
  }

  private CompletableFuture<SetRetentionResponse> set(Caller caller, SetRetentionRequest request) {
    var given = request.getPolicy();
    var policy =
        new RetentionPolicy(
            SubjectPattern.of(given.getSubjects()),
            SettingsFormat.change(given.getLimits()).appliedTo(SubjectSettings.DEFAULT),
            given.getRemoveSettled(),
            given.getForgetAfterSeconds());
    caller.require(Action.ADMINISTER, policy.subjects());
    if (policy.forgetAfterSeconds() != 0
        && policy.forgetAfterSeconds() < idempotencyWindow.toSeconds()) {
      throw new BrokerException(
          Reason.RETENTION_INVALID,
          ("forget_after_seconds is %s; specify at least %s (limits.idempotencyWindow), so that"
                  + " retried publishes are still deduplicated, or 0 to keep idle subjects")
              .formatted(policy.forgetAfterSeconds(), idempotencyWindow.toSeconds()));
    }
    return request.getDryRun()
        ? policies.preview(policy)
        : policies
            .set(policy, caller.share(List.of(policy.subjects())))
            .thenApply(done -> SetRetentionResponse.getDefaultInstance());
  }

  /** Lists the policies that can match a subject visible to the caller. */
  private CompletableFuture<ListRetentionResponse> list(
      Caller caller, ListRetentionRequest request) {
    List<SubjectPattern> visible = caller.visible();
    return policies
        .current()
        .thenApply(retention -> {
          ListRetentionResponse.Builder response =
              ListRetentionResponse.newBuilder().setPaused(retention.isPaused());
          for (RetentionPolicy policy : retention.policies()) {
            SubjectPattern subjects = policy.subjects();
            if (visible.stream().anyMatch(subjects::overlaps)) {
              response
                  .addPoliciesBuilder()
                  .setSubjects(subjects.toString())
                  .setLimits(SettingsFormat.toProto(policy.limits()))
                  .setRemoveSettled(policy.removeSettled())
                  .setForgetAfterSeconds(policy.forgetAfterSeconds());
            }
          }
          return response.build();
        });
  }

  private CompletableFuture<DeleteRetentionResponse> delete(
      Caller caller, DeleteRetentionRequest request) {
    SubjectPattern subjects = SubjectPattern.of(request.getSubjects());
    caller.require(Action.ADMINISTER, subjects);
    return policies
        .delete(subjects)
        .thenApply(done -> DeleteRetentionResponse.getDefaultInstance());
  }

  private CompletableFuture<ResumeRetentionResponse> resume(
      Caller caller, ResumeRetentionRequest request) {
    caller.require(Action.ADMINISTER, SubjectPattern.ALL);
    return policies.resume().thenApply(done -> ResumeRetentionResponse.getDefaultInstance());
  }
}
