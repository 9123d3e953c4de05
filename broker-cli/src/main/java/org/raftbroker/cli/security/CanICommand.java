package org.raftbroker.cli.security;

import java.util.concurrent.Callable;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.CheckAccessRequest;
import org.raftbroker.proto.admin.CheckAccessResponse;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParentCommand;

/** Checks whether the caller has a permission. */
@Command(
    name = "can-i",
    description = "Checks whether an action is allowed. Prints yes, or prints no and exits with 1.")
public final class CanICommand implements Callable<Integer> {
  @ParentCommand CommandContext parent;

  @Parameters(
      index = "0",
      paramLabel = "ACTION",
      converter = PermissionsCommand.Actions.class,
      completionCandidates = PermissionsCommand.Actions.class,
      description = "One of ${COMPLETION-CANDIDATES}.")
  Action action;

  @Parameters(
      index = "1",
      paramLabel = "PATTERN",
      description = "A subject, or a pattern such as 'orders.>'.")
  String subjects;

  @Option(
      names = "--as",
      paramLabel = "PRINCIPAL",
      defaultValue = "",
      description = "Check on behalf of another principal (administrators only).")
  String principal;

  @Override
  public Integer call() throws InterruptedException {
    CheckAccessResponse response =
        parent
            .servers()
            .ask(
                AdminGrpc.getCheckAccessMethod(),
                CheckAccessRequest.newBuilder()
                    .setAction(action)
                    .setSubjects(subjects)
                    .setPrincipal(principal)
                    .build());
    if (!response.getAllowed()) {
      parent.terminal.note(
          "checked the permissions of " + String.join(", ", response.getPrincipalsList()));
    }
    parent.print(response.getAllowed() ? "yes" : "no", response);
    return response.getAllowed() ? ExitCode.OK : ExitCode.REJECTED;
  }
}
