package org.raftbroker.cli.security;

import java.util.List;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.client.RetryPolicy;
import org.raftbroker.proto.admin.AccessPolicy;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.ChangeAccessRequest;
import org.raftbroker.proto.admin.DescribeAccessRequest;
import picocli.CommandLine.ParentCommand;

/** The base class of the key, permission and tenant commands. */
abstract class PolicyCommand {
  @ParentCommand CommandContext parent;

  final AccessPolicy policy() throws InterruptedException {
    return parent
        .servers()
        .ask(AdminGrpc.getDescribeAccessMethod(), DescribeAccessRequest.getDefaultInstance());
  }

  /** Adds or updates a policy entry. Safe to retry. */
  final void put(ChangeAccessRequest.Builder change) throws InterruptedException {
    change(change, RetryPolicy.ALWAYS);
  }

  /** Removes a policy entry. Not idempotent: a retry would report that the entry does not exist. */
  final void remove(ChangeAccessRequest.Builder change) throws InterruptedException {
    change(change, RetryPolicy.IF_NOT_APPLIED);
  }

  private void change(ChangeAccessRequest.Builder change, RetryPolicy retryPolicy)
      throws InterruptedException {
    List<String> behind =
        parent
            .servers()
            .change(AdminGrpc.getChangeAccessMethod(), change.build(), retryPolicy)
            .getUnconfirmedMembersList();
    if (!behind.isEmpty()) {
      parent.terminal.note(
          "warning: not confirmed by "
              + String.join(", ", behind)
              + "; a node applies the change when it reconnects to the cluster");
    }
  }
}
