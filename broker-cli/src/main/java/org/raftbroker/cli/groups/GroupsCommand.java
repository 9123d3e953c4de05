package org.raftbroker.cli.groups;

import java.io.IOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.Confirmation;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.Json;
import org.raftbroker.cli.framework.Quantity;
import org.raftbroker.cli.framework.Servers;
import org.raftbroker.cli.framework.TextTable;
import org.raftbroker.client.Groups;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.GroupDescription;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.GroupStart;
import org.raftbroker.proto.admin.ListRetriesRequest;
import org.raftbroker.proto.admin.ListRetriesResponse;
import org.raftbroker.proto.admin.ListWorkersRequest;
import org.raftbroker.proto.admin.WorkerDescription;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParentCommand;

/** Manages groups, with a subcommand per operation. */
@Command(
    name = "groups",
    description = "Creates and manages groups: queues of messages that workers share.")
public final class GroupsCommand {
  @ParentCommand CommandContext parent;

  static final class Named {
    @Parameters(index = "0", paramLabel = "GROUP", description = "The group's name.")
    String name;
  }

  @Command(
      description = {
        "Creates a group.",
        "An existing group with the same subjects, ordering and fairness depth is"
            + " left unchanged; see 'groups update'."
      })
  void create(
      @Mixin Named group,
      @Option(
              names = "--subjects",
              required = true,
              split = ",",
              paramLabel = "PATTERN",
              description =
                  "1 to 16 subjects or patterns: * matches one token, > matches all"
                      + " remaining tokens. Quote them for the shell: 'orders.>'. Cannot be"
                      + " changed.")
          List<String> subjects,
      @Option(
              names = "--from",
              paramLabel = "START",
              defaultValue = "earliest",
              converter = GroupStartConverter.class,
              description = "One of: " + GroupStartConverter.FORMS + ". Default: earliest.")
          GroupStart from,
      @Option(
              names = "--unordered",
              description =
                  "Let multiple workers process a subject's messages concurrently, in"
                      + " any order. Cannot be changed.")
          boolean unordered,
      @Option(
              names = "--fairness-depth",
              paramLabel = "N",
              description =
                  "Subjects with the same first N tokens form one share: with 2, each"
                      + " jobs.TENANT gets equal worker capacity. Cannot be changed."
                      + " Default: 0 (oldest message first).")
          int fairnessDepth,
      @Option(names = "--paused", description = "Deliver nothing until 'groups resume'.")
          boolean paused,
      @Mixin GroupOptions options)
      throws InterruptedException {
    for (String pattern : subjects) {
      if (("." + pattern + ".").contains(".#.")) {
        parent.terminal.note(
            "warning: # in '%s' is not a wildcard; use > to match all remaining tokens"
                .formatted(pattern));
      }
    }
    GroupSettings.Builder settings =
        options
            .settings()
            .addAllSubjects(subjects)
            .setUnordered(unordered)
            .setFairnessDepth(fairnessDepth)
            .setPaused(paused);
    GroupDescription created =
        Servers.response(
            parent.servers().retrying().groups().create(group.name, settings.build(), from));
    parent.print(
        "group %s consumes %s"
            .formatted(group.name, String.join(", ", created.getSettings().getSubjectsList())),
        created);
  }

  @Command(
      description =
          "Lists groups by name, with their backlogs; + means that the group is still"
              + " scanning subjects.")
  void list() {
    parent.print(groups().list(), GroupReport.TITLES, GroupReport::row);
  }

  @Command(description = "Prints a group's state and settings.")
  void describe(@Mixin Named group) throws InterruptedException {
    print(groups().describe(group.name));
  }

  @Command(description = "Lists a group's workers, with the first message of each leased batch.")
  void workers(@Mixin Named group) throws InterruptedException {
    var request = ListWorkersRequest.newBuilder().setGroup(group.name).build();
    List<WorkerDescription> workers =
        parent.servers().ask(AdminGrpc.getListWorkersMethod(), request).getWorkersList();
    if (parent.json()) {
      workers.forEach(worker -> parent.terminal.line(Json.line(worker)));
      return;
    }
    TextTable table = new TextTable(GroupReport.WORKER_TITLES);
    workers.forEach(worker -> GroupReport.addRows(table, worker));
    table.take().forEach(parent.terminal::line);
  }

  @Command(description = "Lists a group's failed messages that will be retried.")
  void retries(@Mixin Named group) {
    var request = ListRetriesRequest.newBuilder().setGroup(group.name);
    parent.print(
        parent
            .servers()
            .pages(
                AdminGrpc.getListRetriesMethod(),
                token -> request.setPageToken(token).build(),
                ListRetriesResponse::getNextPageToken)
            .flatMap(page -> page.getRetriesList().stream()),
        GroupReport.RETRY_TITLES,
        GroupReport::row);
  }

  @Command(
      description = {
        "Updates a group's settings and prints its description.",
        "Omitted settings are unchanged."
      })
  void update(@Mixin Named group, @Mixin GroupOptions options) throws InterruptedException {
    if (options.settings().build().equals(GroupSettings.getDefaultInstance())) {
      throw Failure.usage("nothing to change; specify at least one setting, such as --lease 2m");
    }
    change(group, options.settings());
  }

  @Command(
      description = "Pauses delivery for a group. Workers can still settle in-flight messages.")
  void pause(@Mixin Named group) throws InterruptedException {
    change(group, GroupSettings.newBuilder().setPaused(true));
  }

  @Command(description = "Resumes delivery for a paused group.")
  void resume(@Mixin Named group) throws InterruptedException {
    change(group, GroupSettings.newBuilder().setPaused(false));
  }

  @Command(
      description = {
        "Moves a group's cursor backwards or forwards, for all subjects or for one subject.",
        "Seeking backwards redelivers settled messages; seeking forwards skips"
            + " messages. Workers lose their leases on the affected subjects. Dead letters"
            + " are kept, but --to drops resent dead letters that are still pending, so let"
            + " the workers finish those first."
      })
  void seek(
      @Mixin Named group,
      @Option(
              names = "--to",
              paramLabel = "START",
              converter = GroupStartConverter.class,
              description = "Move all subjects to one of: " + GroupStartConverter.FORMS + ".")
          @Nullable GroupStart to,
      @Option(names = "--subject", paramLabel = "SUBJECT", description = "Move only this subject.")
          @Nullable String subject,
      @Option(
              names = "--id",
              paramLabel = "ID",
              description = "The next ID to deliver from --subject.")
          @Nullable Long id)
      throws InterruptedException {
    if (to != null && subject == null && id == null) {
      print(groups().seek(group.name, to));
    } else if (to == null && subject != null && id != null) {
      print(groups().seek(group.name, subject, id));
    } else {
      throw Failure.usage("specify either --to, or both --subject and --id");
    }
  }

  @Command(
      description = {
        "Deletes a group and its dead letters, and disconnects its workers.",
        "The subjects keep their messages. Prompts for the group name to confirm."
      })
  void delete(@Mixin Named group, @Mixin Confirmation confirmation)
      throws InterruptedException, IOException {
    if (confirmation.needed(parent.terminal)) {
      long letters = Servers.response(groups().describe(group.name)).getDeadLetters();
      confirmation.ask(
          parent.terminal,
          "group",
          group.name,
          "this permanently removes %s, its record of settled messages and its %s"
              .formatted(group.name, Quantity.count(letters, "dead letter")));
    }
    Servers.response(groups().delete(group.name));
    parent.print("deleted " + group.name, Json.object("name", group.name));
  }

  private void change(Named group, GroupSettings.Builder settings) throws InterruptedException {
    print(parent.servers().retrying().groups().update(group.name, settings.build()));
  }

  private Groups groups() {
    return parent.servers().client().groups();
  }

  private void print(CompletableFuture<GroupDescription> call) throws InterruptedException {
    GroupDescription group = Servers.response(call);
    parent.print(GroupReport.text(group), group);
  }
}
