package org.raftbroker.raft;

import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessage.Idempotency;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.SettingsChange;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.AdoptedSubject;
import org.raftbroker.raft.command.Command.AppendBatch;
import org.raftbroker.storage.Catalog.ArchivedSubject;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.Incarnation;

/** Creates random commands on a few subjects and keys, so that they affect each other. */
public final class RandomCommands {
  public static final List<Subject> SUBJECTS =
      List.of(new Subject("a"), new Subject("b.中"), new Subject("c".repeat(255)));

  private final Random random;

  public RandomCommands(Random random) {
    this.random = random;
  }

  /** Runs {@code check} with seeds 0, 1, 2, …; a failure names its seed. */
  public static void forEachSeed(int seeds, Consumer<Random> check) {
    for (int seed = 0; seed < seeds; seed++) {
      try {
        check.accept(new Random(seed));
      } catch (RuntimeException | AssertionError e) {
        throw new AssertionError("failed with seed " + seed, e);
      }
    }
  }

  /** Returns any command except those that occur only at the beginning of a log. */
  public Command command() {
    return switch (random.nextInt(14)) {
      case 0, 1 -> Command.reserveIds(subject(), 1 + random.nextInt(5));
      case 2 -> Command.expire(1 + random.nextInt(5));
      case 3 -> Command.markArchived(random.nextInt(60));
      case 4 -> administration();
      case 5 ->
          Command.replaceClusterMap(
              random.nextInt(5), ByteString.copyFromUtf8("map" + random.nextInt(9)));
      default -> append();
    };
  }

  private Command administration() {
    return switch (random.nextInt(9)) {
      case 0, 1 -> Command.createSubject(subject(), settings());
      case 2, 3, 4 -> Command.updateSubject(subject(), settings());
      case 5, 6 -> Command.purgeSubject(subject(), random.nextInt(60));
      case 7 -> Command.deleteSubject(subject());
      default -> Command.markRemoved(subject(), random.nextInt(60));
    };
  }

  private SettingsChange settings() {
    return new SettingsChange(
        random.nextBoolean() ? random.nextInt(3) * 30 : null,
        random.nextBoolean() ? random.nextInt(100) : null,
        random.nextBoolean() ? (long) random.nextInt(8) : null,
        random.nextBoolean() ? random.nextInt(3) * 40 : null,
        random.nextBoolean() ? (long) random.nextInt(2) << 20 : null);
  }

  public Command anyCommand() {
    return switch (random.nextInt(8)) {
      case 0 -> Command.openArchive(1 + random.nextInt(9));
      case 1 -> adopt();
      default -> command();
    };
  }

  private Command adopt() {
    List<AdoptedSubject> adopted = new ArrayList<>();
    for (Subject subject : SUBJECTS.subList(0, random.nextInt(SUBJECTS.size() + 1))) {
      List<ReservedRange> reserved = new ArrayList<>();
      for (int left = random.nextInt(4); left > 0; left--) {
        reserved.add(new ReservedRange(subject, random.nextLong(), random.nextLong()));
      }
      adopted.add(
          new AdoptedSubject(
              new ArchivedSubject(
                  subject,
                  random.nextLong(),
                  random.nextLong(),
                  random.nextLong(),
                  random.nextInt(),
                  random.nextLong(),
                  random.nextLong(),
                  1 + random.nextInt(100),
                  random.nextLong(),
                  settings().appliedTo(SubjectSettings.DEFAULT)),
              reserved,
              random.nextBoolean()));
    }
    return Command.adoptSubjects(new Incarnation(random.nextLong(), random.nextLong()), adopted);
  }

  private AppendBatch append() {
    List<NewMessage> messages = new ArrayList<>();
    // The store writes 16 or more messages of a single subject differently.
    Subject only = random.nextInt(16) == 0 ? subject() : null;
    for (int left = only == null ? random.nextInt(5) : random.nextInt(14, 24); left > 0; left--) {
      messages.add(message(only == null ? subject() : only));
    }
    return new AppendBatch(messages);
  }

  private NewMessage message(Subject subject) {
    // Frames go to the message log from 256 bytes, or from 1 KiB with a group or an archive.
    byte[] body = new byte[random.nextInt(random.nextInt(3) == 0 ? 1_500 : 30)];
    random.nextBytes(body);
    // Use lifetimes of both seconds and minutes, because the tests advance their clocks by both.
    int expirationSeconds = random.nextInt(3) == 0 ? 1 + random.nextInt(100) : 0;
    return NewMessages.of(
        subject, ByteString.copyFrom(body), expirationSeconds, headers(), idempotency());
  }

  private Map<String, String> headers() {
    Map<String, String> headers = new HashMap<>();
    for (int left = random.nextInt(4) == 0 ? 3 : 0; left > 0; left--) {
      headers.put("h€" + random.nextInt(9), "v".repeat(random.nextInt(9)));
    }
    return headers;
  }

  private @Nullable Idempotency idempotency() {
    return random.nextInt(3) == 0
        ? new Idempotency("key" + random.nextInt(4), 1 + random.nextInt(60))
        : null;
  }

  private Subject subject() {
    return SUBJECTS.get(random.nextInt(SUBJECTS.size()));
  }
}
