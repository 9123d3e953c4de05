package org.raftbroker.cli.subjects;

import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.Confirmation;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.Json;
import org.raftbroker.cli.framework.Servers;
import org.raftbroker.cli.framework.TextTable;
import org.raftbroker.client.Subjects;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.ListPositionsRequest;
import org.raftbroker.proto.admin.ListSubjectsRequest;
import org.raftbroker.proto.admin.ListSubjectsResponse;
import org.raftbroker.proto.admin.Position;
import org.raftbroker.proto.admin.RetentionPolicy;
import org.raftbroker.proto.admin.SubjectDescription;
import org.raftbroker.proto.admin.SubjectSettings;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParentCommand;

/** Manages subjects, with a subcommand per operation. */
@Command(
    name = "subjects",
    description = {
      "Lists and removes subjects, and changes their settings and messages.",
      "Creating subjects is optional: the first publish creates a subject with"
          + " default settings."
    })
public final class SubjectsCommand {
  /** The maximum page size that a node supports. */
  private static final int MAX_PAGE_SIZE = 1000;

  private static final int DELETIONS_AT_A_TIME = 200;

  @ParentCommand CommandContext parent;

  @Command(
      description = {
        "Creates a subject with the given settings and prints its description.",
        "Omitted settings default to 0. Fails if the subject exists; see 'subjects update'."
      })
  void create(
      @Parameters(paramLabel = "SUBJECT", description = "The subject to create.") String subject,
      @Mixin SubjectOptions options)
      throws InterruptedException {
    print(Servers.response(subjects().create(subject, options.settings())));
  }

  @Command(
      description = {
        "Updates a subject's settings and prints its description.",
        "Omitted settings are unchanged; 0 removes a limit."
      })
  void update(
      @Parameters(paramLabel = "SUBJECT", description = "The subject to update.") String subject,
      @Mixin SubjectOptions options)
      throws InterruptedException {
    SubjectSettings settings = options.settings();
    if (settings.equals(SubjectSettings.getDefaultInstance())) {
      throw Failure.usage("nothing to change; specify at least one setting, such as --max-age 30d");
    }
    print(Servers.response(parent.servers().retrying().subjects().update(subject, settings)));
  }

  @Command(
      description =
          "Prints a subject's IDs, sizes, settings and retention policy, and its"
              + " groups' positions.")
  void describe(
      @Parameters(paramLabel = "SUBJECT", description = "The subject to describe.") String subject)
      throws InterruptedException {
    SubjectDescription description = description(subject);
    RetentionPolicy policy =
        RetentionCommand.policies(parent.servers()).stream()
            .filter(each ->
                SubjectPattern.accepted(each.getSubjects()).matches(Subject.accepted(subject)))
            .findFirst()
            .orElse(null);
    var request = ListPositionsRequest.newBuilder().setSubject(subject).build();
    List<Position> positions =
        parent.servers().ask(AdminGrpc.getListPositionsMethod(), request).getPositionsList();
    if (parent.json()) {
      Map<String, Object> json = new LinkedHashMap<>(Json.fields(description));
      json.put("retention", policy == null ? null : Json.fields(policy));
      json.put("positions", positions.stream().map(Json::fields).toList());
      parent.terminal.line(Json.line(json));
      return;
    }
    print(description);
    parent.terminal.line(
        "retention policy: "
            + (policy == null ? "none" : policy.getSubjects() + " " + SubjectReport.rules(policy)));
    SubjectReport.positions(positions, policy).forEach(parent.terminal::line);
  }

  private SubjectDescription description(String subject) throws InterruptedException {
    return Servers.response(subjects().describe(subject));
  }

  private Subjects subjects() {
    return parent.servers().client().subjects();
  }

  private void print(SubjectDescription subject) {
    if (parent.json()) {
      parent.terminal.line(SubjectReport.json(subject));
    } else {
      SubjectReport.text(subject).forEach(parent.terminal::line);
    }
  }

  @Command(description = "Lists subjects by name, with IDs and settings.")
  void list(
      @Option(
              names = "--prefix",
              paramLabel = "TEXT",
              defaultValue = "",
              description = "Only subjects whose name begins with TEXT. Default: all.")
          String prefix,
      @Option(
              names = "--limit",
              paramLabel = "N",
              defaultValue = "" + Long.MAX_VALUE,
              description = "List at most N subjects. Default: all.")
          long limit)
      throws InterruptedException {
    if (limit < 1) {
      throw Failure.usage("--limit is " + limit + "; the minimum is 1");
    }
    TextTable table = SubjectReport.table();
    ListSubjectsRequest.Builder request = ListSubjectsRequest.newBuilder().setPrefix(prefix);
    long left = limit;
    Servers servers = parent.servers();
    // Print each page immediately, because the full subject list may not fit into memory.
    do {
      request.setPageSize((int) Math.min(left, MAX_PAGE_SIZE));
      ListSubjectsResponse page = servers.ask(AdminGrpc.getListSubjectsMethod(), request.build());
      print(page, table);
      request.setPageToken(page.getNextPageToken());
      left -= page.getSubjectsCount();
    } while (parent.terminal.flush() && !request.getPageToken().isEmpty() && left > 0);
  }

  private void print(ListSubjectsResponse page, TextTable table) {
    if (parent.json()) {
      page.getSubjectsList().forEach(subject -> parent.terminal.line(SubjectReport.json(subject)));
      return;
    }
    page.getSubjectsList().forEach(subject -> SubjectReport.row(table, subject));
    // If the first page is empty, defer the header until the column widths are known.
    if (page.getSubjectsCount() > 0 || page.getNextPageToken().isEmpty()) {
      table.take().forEach(parent.terminal::line);
    }
  }

  @Command(
      description = {
        "Removes all or only the oldest messages from a subject, and prints the first"
            + " ID that may still exist.",
        "The subject keeps its settings, and its IDs are not reused. Prompts for the"
            + " subject name to confirm."
      })
  void purge(
      @Parameters(paramLabel = "SUBJECT", description = "The subject to purge.") String subject,
      @Option(
              names = "--up-to",
              paramLabel = "ID",
              description = "The last ID to remove. Default: all messages.")
          @Nullable Long upToId,
      @Mixin Confirmation confirmation)
      throws InterruptedException, IOException {
    // Reject IDs below 1. The server treats 0 as "all messages", so a script that computed 0 would
    // purge the whole subject by accident.
    if (upToId != null && upToId < 1) {
      throw Failure.usage("--up-to " + upToId + ": IDs start at 1; omit it to remove all messages");
    }
    if (confirmation.needed(parent.terminal)) {
      String removed =
          upToId == null
              ? "all messages of " + subject
              : "the messages of " + subject + " up to id " + upToId;
      confirm(confirmation, subject, removed);
    }
    long firstId =
        Servers.response(
            upToId == null
                ? subjects().purge(subject, 0)
                : parent.servers().retrying().subjects().purge(subject, upToId));
    parent.print(
        "purged " + subject + ": the first id that may still exist is " + firstId,
        Json.object("subject", subject, "firstId", firstId));
  }

  @Command(
      description = {
        "Removes a subject with its messages and settings, and prints the next ID.",
        "IDs are never reused: a later publish to the subject gets the next ID."
            + " Prompts for the subject name to confirm."
      })
  void delete(
      @Parameters(paramLabel = "SUBJECT", arity = "0..1", description = "The subject to remove.")
          @Nullable String subject,
      @Option(
              names = "--prefix",
              paramLabel = "TEXT",
              description = "Remove all subjects whose name begins with TEXT.")
          @Nullable String prefix,
      @Mixin Confirmation confirmation)
      throws InterruptedException, IOException {
    if (subject != null && prefix == null) {
      if (confirmation.needed(parent.terminal)) {
        confirm(confirmation, subject, subject + ", its messages and its settings");
      }
      printDeleted(subject, Servers.response(subjects().delete(subject)));
    } else if (subject == null && prefix != null) {
      deleteAll(prefix, confirmation);
    } else {
      throw Failure.usage("specify either SUBJECT or --prefix");
    }
  }

  private void deleteAll(String prefix, Confirmation confirmation)
      throws InterruptedException, IOException {
    // Reject an empty prefix, so that an unset shell variable cannot delete all subjects.
    if (prefix.isEmpty()) {
      throw Failure.usage("--prefix is empty, which would remove all subjects");
    }
    if (confirmation.needed(parent.terminal)) {
      confirmation.ask(
          parent.terminal,
          "prefix",
          prefix,
          "this permanently removes all subjects that begin with "
              + prefix
              + " and their messages");
    }
    ListSubjectsRequest.Builder request =
        ListSubjectsRequest.newBuilder().setPrefix(prefix).setPageSize(DELETIONS_AT_A_TIME);
    boolean found = false;
    do {
      ListSubjectsResponse page =
          parent.servers().ask(AdminGrpc.getListSubjectsMethod(), request.build());
      deleteTogether(page.getSubjectsList().stream().map(SubjectDescription::getSubject).toList());
      found |= page.getSubjectsCount() > 0;
      request.setPageToken(page.getNextPageToken());
    } while (!request.getPageToken().isEmpty());
    if (!found) {
      parent.terminal.note("no subject begins with " + prefix);
    }
  }

  /**
   * Deletes a batch of subjects. All successful deletions are printed before any failure is
   * reported.
   */
  private void deleteTogether(List<String> subjects) throws InterruptedException {
    List<CompletableFuture<Long>> calls = subjects.stream().map(subjects()::delete).toList();
    Failure failed = null;
    for (int i = 0; i < calls.size(); i++) {
      try {
        printDeleted(subjects.get(i), Servers.response(calls.get(i)));
      } catch (Failure e) {
        if (e.exitCode() != ExitCode.NOT_FOUND) { // NOT_FOUND: another client deleted it
          failed = e;
        }
      }
    }
    parent.terminal.flush();
    if (failed != null) {
      throw failed;
    }
  }

  private void printDeleted(String subject, long nextId) {
    parent.print(
        "deleted " + subject + ": a message published on it later gets id " + nextId,
        Json.object("subject", subject, "nextId", nextId));
  }

  private void confirm(Confirmation confirmation, String subject, String removed)
      throws InterruptedException, IOException {
    confirmation.ask(
        parent.terminal,
        "subject",
        subject,
        "this permanently removes %s; %s"
            .formatted(removed, SubjectReport.contents(description(subject))));
  }
}
