package org.raftbroker.cli.security;

import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.stream.Stream;
import org.raftbroker.cli.framework.Choice;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.admin.ChangeAccessRequest;
import org.raftbroker.proto.admin.Permission;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

/** Manages permissions. */
@Command(
    name = "permissions",
    description = "Grants, lists and revokes permissions. Actions that are not granted are denied.")
public final class PermissionsCommand extends PolicyCommand {
  static final class Actions extends Choice<Action> {
    Actions() {
      super(
          Stream.of(Action.values())
              .filter(
                  action -> action != Action.ACTION_UNSPECIFIED && action != Action.UNRECOGNIZED)
              .toList());
    }
  }

  static final class Arguments {
    @Parameters(
        index = "0",
        paramLabel = "PRINCIPAL",
        description = "key:NAME, cert:NAME, ISSUER:SUB or ISSUER.CLAIM:VALUE.")
    String principal;

    @Parameters(
        index = "1",
        arity = "1",
        split = ",",
        paramLabel = "ACTION",
        converter = Actions.class,
        completionCandidates = Actions.class,
        description = "Any of ${COMPLETION-CANDIDATES}.")
    List<Action> actions;

    @Parameters(
        index = "2",
        paramLabel = "PATTERN",
        description =
            "The subjects: * matches one token, > matches all remaining tokens. Quote"
                + " it for the shell: 'orders.>'.")
    String subjects;

    Permission permission() {
      return Permission.newBuilder()
          .setPrincipal(principal)
          .addAllActions(actions)
          .setSubjects(subjects)
          .build();
    }
  }

  @Command(description = "Allows actions on subjects.")
  void grant(@Mixin Arguments given) throws InterruptedException {
    put(ChangeAccessRequest.newBuilder().setGrant(given.permission()));
  }

  @Command(
      description =
          "Revokes actions that were granted on exactly this pattern. Also applies to"
              + " open streams.")
  void revoke(@Mixin Arguments given) throws InterruptedException {
    remove(ChangeAccessRequest.newBuilder().setRevoke(given.permission()));
  }

  @Command(description = "Lists all permissions.")
  void list() throws InterruptedException {
    parent.print(
        policy().getPermissionsList().stream()
            .sorted(Comparator.comparing(Permission::getPrincipal)),
        "PRINCIPAL,ACTIONS,SUBJECTS",
        each -> List.of(each.getPrincipal(), String.join(",", actions(each)), each.getSubjects()));
  }

  private static List<String> actions(Permission permission) {
    return permission.getActionsList().stream()
        .map(action -> action.name().toLowerCase(Locale.ROOT))
        .toList();
  }
}
