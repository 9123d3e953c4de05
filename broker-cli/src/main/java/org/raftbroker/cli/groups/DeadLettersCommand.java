package org.raftbroker.cli.groups;

import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.Confirmation;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.Json;
import org.raftbroker.cli.framework.Quantity;
import org.raftbroker.cli.framework.Servers;
import org.raftbroker.cli.framework.TextTable;
import org.raftbroker.cli.groups.GroupsCommand.Named;
import org.raftbroker.client.Groups;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.DeadLetter;
import org.raftbroker.proto.admin.ListDeadLettersRequest;
import org.raftbroker.proto.admin.ListDeadLettersResponse;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParentCommand;

/** Manages dead letters. */
@Command(
    name = "dead-letters",
    description = "Lists, reads, resends and drops the messages that a group has stopped retrying.")
public final class DeadLettersCommand {
  @ParentCommand CommandContext parent;

  private record Key(String subject, long id) {
    @Override
    public String toString() {
      return "message " + id + " of " + subject;
    }
  }

  static final class Filter {
    @Option(
        names = "--subjects",
        paramLabel = "PATTERN",
        description = "Only the dead letters of this subject or pattern, such as 'mail.>'.")
    @Nullable String subjects;

    @Option(
        names = "--reason",
        paramLabel = "TEXT",
        description = "Only the dead letters whose reason contains TEXT (case-insensitive).")
    @Nullable String reason;

    boolean isSet() {
      return subjects != null || reason != null;
    }
  }

  /**
   * Selects a group's dead letters: a single dead letter, all that match a filter, or all of them.
   */
  static final class Selection {
    @Parameters(index = "0", paramLabel = "GROUP", description = "The group's name.")
    String group;

    @Parameters(
        index = "1",
        arity = "0..1",
        paramLabel = "SUBJECT",
        description = "The dead letter's subject.")
    @Nullable String subject;

    @Parameters(
        index = "2",
        arity = "0..1",
        paramLabel = "ID",
        description = "The dead letter's message ID.")
    @Nullable Long id;

    @Option(
        names = "--all",
        description = "Select all of the group's dead letters that exist when the command starts.")
    boolean all;

    @Mixin Filter filter;
  }

  private interface Removal {
    void remove(Key letter) throws InterruptedException;
  }

  @Command(description = "Lists a group's dead letters by subject and ID, with their reasons.")
  void list(@Mixin Named group, @Mixin Filter filter) {
    parent.print(
        matching(group.name, filter),
        "SUBJECT,ID,ATTEMPTS,DEAD-LETTERED,WORKER,REASON",
        letter ->
            List.of(
                letter.getSubject(),
                letter.getId(),
                letter.getAttempts(),
                Instant.ofEpochMilli(letter.getDeadLetteredAtMillis()),
                TextTable.cell(letter.getWorker()),
                TextTable.cell(letter.getReason())));
  }

  @Command(description = "Prints the body of a dead letter; in JSON, also its headers and reason.")
  void read(
      @Mixin Named group,
      @Parameters(index = "1", paramLabel = "SUBJECT", description = "The dead letter's subject.")
          String subject,
      @Parameters(index = "2", paramLabel = "ID", description = "The dead letter's message ID.")
          long id,
      @Option(names = "--raw", description = "Write only the raw body, without a trailing newline.")
          boolean raw)
      throws InterruptedException {
    DeadLetter letter = Servers.response(groups().readDeadLetter(group.name, subject, id));
    if (parent.json()) {
      parent.terminal.line(Json.line(letter));
    } else {
      parent.terminal.body(letter.getBody(), raw);
    }
  }

  @Command(
      description = {
        "Redelivers dead letters to their group, removes them, and prints their IDs.",
        "Other groups and subscribers do not receive them. A dead letter that has"
            + " stopped its subject keeps its ID and position; any other dead letter gets"
            + " the subject's next ID."
      })
  void resend(@Mixin Selection selection) throws InterruptedException {
    remove(
        selection,
        letters(selection),
        letter -> {
          long newId =
              Servers.response(
                  groups().resendDeadLetter(selection.group, letter.subject, letter.id));
          parent.print(
              "resent " + letter + " as id " + newId,
              Json.object("subject", letter.subject, "id", letter.id, "newId", newId));
        });
  }

  @Command(description = "Removes dead letters. Prompts for the group name to confirm.")
  void drop(@Mixin Selection selection, @Mixin Confirmation confirmation)
      throws InterruptedException, IOException {
    List<Key> letters = letters(selection);
    if (confirmation.needed(parent.terminal) && !letters.isEmpty()) {
      confirmation.ask(
          parent.terminal,
          "group",
          selection.group,
          "this permanently removes %s of %s"
              .formatted(Quantity.count(letters.size(), "dead letter"), selection.group));
    }
    remove(
        selection,
        letters,
        letter -> {
          Servers.response(groups().dropDeadLetter(selection.group, letter.subject, letter.id));
          parent.print(
              "dropped " + letter, Json.object("subject", letter.subject, "id", letter.id));
        });
  }

  /**
   * Returns the keys of the selected dead letters. The whole list is read up front, because resent
   * messages that fail again would keep extending it.
   */
  private List<Key> letters(Selection selection) {
    boolean many = selection.all || selection.filter.isSet();
    if (many && selection.subject == null) {
      return matching(selection.group, selection.filter)
          .map(letter -> new Key(letter.getSubject(), letter.getId()))
          .toList();
    }
    if (many || selection.subject == null || selection.id == null) {
      throw Failure.usage(
          "specify either SUBJECT and ID, or one or more of --all, --subjects and --reason");
    }
    return List.of(new Key(selection.subject, selection.id));
  }

  private Stream<DeadLetter> matching(String group, Filter filter) {
    // Reject empty filters, so that an unset shell variable cannot drop all dead letters.
    if ("".equals(filter.subjects) || "".equals(filter.reason)) {
      throw Failure.usage("--subjects or --reason is empty, which would match all dead letters");
    }
    var request =
        ListDeadLettersRequest.newBuilder()
            .setGroup(group)
            .setSubjects(filter.subjects == null ? "" : filter.subjects)
            .setReasonContains(filter.reason == null ? "" : filter.reason);
    return parent
        .servers()
        .pages(
            AdminGrpc.getListDeadLettersMethod(),
            token -> request.setPageToken(token).build(),
            ListDeadLettersResponse::getNextPageToken)
        .flatMap(page -> page.getDeadLettersList().stream());
  }

  /** Removes the dead letters sequentially, so that resent messages keep their order. */
  private void remove(Selection selection, List<Key> letters, Removal removal)
      throws InterruptedException {
    if (letters.isEmpty()) {
      parent.terminal.note(
          selection.group
              + " has no "
              + (selection.filter.isSet() ? "such " : "")
              + "dead letters");
    }
    for (Key letter : letters) {
      try {
        removal.remove(letter);
      } catch (Failure e) {
        if (selection.subject != null || !e.reason().equals("DEAD_LETTER_NOT_FOUND")) {
          throw e;
        }
        parent.terminal.note("another client has resent or dropped " + letter);
      }
      parent.terminal.flush();
    }
  }

  private Groups groups() {
    return parent.servers().client().groups();
  }
}
