package org.raftbroker.cli;

import java.io.IOException;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cli.GroupsCommand.Named;
import org.raftbroker.client.Groups;
import org.raftbroker.proto.admin.DeadLetter;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParentCommand;

/** Manages the messages that groups have given up. */
@Command(
    name = "dead-letters",
    description = "Lists, reads, resends and drops the messages that a group has given up.")
final class DeadLettersCommand {
  @ParentCommand Brokerctl parent;

  private record Key(String subject, long id) {
    @Override
    public String toString() {
      return "message " + id + " of " + subject;
    }
  }

  /** One dead letter of a group, or all. */
  static final class Selection {
    @Parameters(index = "0", paramLabel = "GROUP", description = "The group's name.")
    String group;

    @Parameters(
        index = "1",
        arity = "0..1",
        paramLabel = "SUBJECT",
        description = "The dead letter's subject.")
    @Nullable String subject;

    @Parameters(index = "2", arity = "0..1", paramLabel = "ID", description = "Its id.")
    @Nullable Long id;

    @Option(
        names = "--all",
        description = "All dead letters that the group has when the command begins.")
    boolean all;
  }

  private interface Removal {
    void remove(Key letter) throws InterruptedException;
  }

  @Command(description = "Lists a group's dead letters by subject and id, with their reasons.")
  void list(@Mixin Named group) {
    parent.print(
        groups().deadLetters(group.name),
        "SUBJECT,ID,ATTEMPTS,DEAD-LETTERED,WORKER,REASON",
        letter ->
            List.of(
                letter.getSubject(),
                letter.getId(),
                letter.getAttempts(),
                Instant.ofEpochMilli(letter.getDeadLetteredAtMillis()),
                cell(letter.getWorker()),
                cell(letter.getReason())));
  }

  @Command(description = "Prints the body of a dead letter; in JSON, also its headers and reason.")
  void read(
      @Mixin Named group,
      @Parameters(index = "1", paramLabel = "SUBJECT", description = "The dead letter's subject.")
          String subject,
      @Parameters(index = "2", paramLabel = "ID", description = "Its id.") long id,
      @Option(names = "--raw", description = "Write the body's bytes only, without a line end.")
          boolean raw)
      throws InterruptedException {
    DeadLetter letter = Servers.answer(groups().readDeadLetter(group.name, subject, id));
    if (parent.json()) {
      parent.terminal.line(Json.line(letter));
    } else {
      parent.terminal.body(letter.getBody(), raw);
    }
  }

  @Command(
      description = {
        "Publishes dead letters on their subjects again, removes them, and prints the new ids.",
        "Other groups and subscribers receive the new messages, too."
      })
  void resend(@Mixin Selection selection) throws InterruptedException {
    remove(
        selection,
        letters(selection),
        letter -> {
          long newId =
              Servers.answer(groups().resendDeadLetter(selection.group, letter.subject, letter.id));
          parent.print(
              "resent " + letter + " as id " + newId,
              Json.object("subject", letter.subject, "id", letter.id, "newId", newId));
        });
  }

  @Command(description = "Removes dead letters. Asks for the group's name first.")
  void drop(@Mixin Selection selection, @Mixin Confirmation confirmation)
      throws InterruptedException, IOException {
    List<Key> letters = letters(selection);
    if (confirmation.needed(parent.terminal) && !letters.isEmpty()) {
      confirmation.ask(
          parent.terminal,
          "group",
          selection.group,
          "this removes %s of %s for good"
              .formatted(Quantity.count(letters.size(), "dead letter"), selection.group));
    }
    remove(
        selection,
        letters,
        letter -> {
          Servers.answer(groups().dropDeadLetter(selection.group, letter.subject, letter.id));
          parent.print(
              "dropped " + letter, Json.object("subject", letter.subject, "id", letter.id));
        });
  }

  /** Reads the whole list first. Otherwise, it would grow by resent messages that fail again. */
  private List<Key> letters(Selection selection) {
    if (selection.all && selection.subject == null) {
      return groups()
          .deadLetters(selection.group)
          .map(letter -> new Key(letter.getSubject(), letter.getId()))
          .toList();
    }
    if (selection.all || selection.subject == null || selection.id == null) {
      throw Failure.usage("give either SUBJECT and ID, or --all");
    }
    return List.of(new Key(selection.subject, selection.id));
  }

  /** Removes one after the other, so that resent messages keep their order. */
  private void remove(Selection selection, List<Key> letters, Removal removal)
      throws InterruptedException {
    if (letters.isEmpty()) {
      parent.terminal.note(selection.group + " has no dead letters");
    }
    for (Key letter : letters) {
      try {
        removal.remove(letter);
      } catch (Failure e) {
        if (!selection.all || !e.reason().equals("DEAD_LETTER_NOT_FOUND")) {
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

  /** Replaces line ends and escape sequences, because workers may report any text. */
  private static String cell(String text) {
    return text.isEmpty() ? "-" : text.replaceAll("\\p{Cc}+", " ");
  }
}
