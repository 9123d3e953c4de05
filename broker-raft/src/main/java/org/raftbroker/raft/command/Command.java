package org.raftbroker.raft.command;

import com.google.protobuf.ByteString;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Group;
import org.raftbroker.group.Step;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.SettingsChange;
import org.raftbroker.message.Subject;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.storage.Catalog.ArchivedSubject;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.Incarnation;

/** A change to one shard; every replica applies the commands of the Raft log in the same order. */
public sealed interface Command {
  /** Most encoded bytes of a submission beside the content of its command. */
  int OVERHEAD_BYTES = 64;

  /** Encoded bytes of a run of ids. */
  int ID_RUN_BYTES = 24;

  /** Returns an upper bound of its bytes in the log, close enough to limit memory as well. */
  default int weight() {
    return OVERHEAD_BYTES;
  }

  /** Returns how many messages it publishes. */
  default int messageCount() {
    return 0;
  }

  /** Returns the lowest feature level whose logs may contain it. */
  default int minLevel() {
    return FeatureLevel.FIRST;
  }

  /** Returns whether a shard with these subjects may apply it; otherwise it was sent too late. */
  default boolean isWithin(HashRange range) {
    return true;
  }

  /** Gives each message the next id of its subject. */
  record AppendBatch(List<NewMessage> messages) implements Command {
    public AppendBatch {
      messages = List.copyOf(messages);
    }

    @Override
    public int weight() {
      int weight = OVERHEAD_BYTES;
      for (NewMessage message : messages) {
        weight += message.weight();
      }
      return weight;
    }

    @Override
    public int messageCount() {
      return messages.size();
    }

    @Override
    public boolean isWithin(HashRange range) {
      return range.modulus() == 1
          || messages.stream().allMatch(one -> range.contains(one.subject()));
    }
  }

  /** Applies commands one after another, and returns the number of each. */
  record CommandBatch(List<SingleCommand> commands) implements Command {
    public CommandBatch {
      commands = List.copyOf(commands);
    }

    @Override
    public int weight() {
      return OVERHEAD_BYTES + commands.stream().mapToInt(Command::weight).sum();
    }

    @Override
    public boolean isWithin(HashRange range) {
      return commands.stream().allMatch(command -> command.isWithin(range));
    }
  }

  /** A command that any node submits, and that returns one number. */
  sealed interface SingleCommand extends Command {}

  /**
   * Replaces the cluster map that has version {@code basedOnVersion}. Returns the new version; 0 if
   * the map has another version by now.
   */
  record ReplaceClusterMap(long basedOnVersion, ByteString map) implements SingleCommand {
    @Override
    public int weight() {
      return OVERHEAD_BYTES + map.size();
    }
  }

  /** Raises the shard's feature level for all later entries. Returns the level; it never falls. */
  record RaiseLevel(int level) implements SingleCommand {}

  /**
   * Splits the shard after this entry, unless that has happened before. Each of the voters makes
   * its replica of the new shard from its own store.
   *
   * @param range the shard's subjects before the split
   * @param voters Raft addresses by member id
   */
  record SplitShard(HashRange range, Map<String, String> voters) implements Command {
    public SplitShard {
      voters = Map.copyOf(voters);
    }

    /** Returns whether it splits a store with these subjects. */
    public boolean splits(HashRange stored) {
      return range.modulus() >= stored.modulus();
    }

    @Override
    public int weight() {
      return OVERHEAD_BYTES + 8 * OVERHEAD_BYTES * voters.size();
    }

    @Override
    public int minLevel() {
      return FeatureLevel.SPLITS;
    }
  }

  /** Confirms that the new shard of the last split runs, and deletes some foreign subjects. */
  record PruneSubjects() implements Command {
    @Override
    public int minLevel() {
      return FeatureLevel.SPLITS;
    }
  }

  /** A command that changes one subject and returns one of its ids. */
  sealed interface SubjectCommand extends SingleCommand {
    Subject subject();

    @Override
    default int weight() {
      return NewMessage.UTF8_BYTES_PER_CHAR * subject().name().length() + 2 * OVERHEAD_BYTES;
    }

    @Override
    default boolean isWithin(HashRange range) {
      return range.contains(subject());
    }
  }

  /**
   * Takes the next {@code count} ids of a subject without messages. Returns the last one; 0 if too
   * many ids are not archived.
   */
  record ReserveIds(Subject subject, int count) implements SubjectCommand {
    public ReserveIds {
      if (count < 1) {
        throw new IllegalArgumentException("cannot reserve " + count + " ids of " + subject);
      }
    }
  }

  /** Creates a subject. Returns the id that its next message gets; 0 if it exists already. */
  record CreateSubject(Subject subject, SettingsChange settings) implements SubjectCommand {}

  /** Changes settings. Returns the id that the next message gets; 0 if the subject is unknown. */
  record UpdateSubject(Subject subject, SettingsChange settings) implements SubjectCommand {}

  /**
   * Makes messages up to an id unreadable, or all existing ones if the id is above the head.
   * Returns the first id that can still be read; 0 if the subject does not exist.
   */
  record PurgeSubject(Subject subject, long upToId) implements SubjectCommand {}

  /** Deletes a subject, but never reuses its ids. Returns the next one; 0 if it does not exist. */
  record DeleteSubject(Subject subject) implements SubjectCommand {}

  /**
   * Creates, changes or, with null, deletes the group that has revision {@code basedOnRevision}. A
   * start after the log time becomes the log time. Returns 1; 0 if the group has another revision
   * by now.
   */
  record ReplaceGroup(String name, long basedOnRevision, @Nullable Group group) implements Command {
    @Override
    public int weight() {
      return 4 * OVERHEAD_BYTES + (group == null ? 0 : group.settings().getSerializedSize());
    }
  }

  /**
   * Applies steps to a group that still has this epoch. Returns one number for each step: 0 if it
   * is refused, the id of the message if it resends, otherwise 1.
   */
  record AdvanceGroup(String name, long epoch, List<Step> steps) implements Command {
    public AdvanceGroup {
      steps = List.copyOf(steps);
    }

    @Override
    public int weight() {
      return 2 * OVERHEAD_BYTES + steps.stream().mapToInt(Step::weight).sum();
    }
  }

  /**
   * Records that a worker may hold leases of a group that still has this epoch, so that the next
   * leader waits for it.
   *
   * @param generation rises with each link of the worker; {@link #LEFT} if it holds nothing any
   *     more
   */
  record RegisterWorker(String name, long epoch, long session, long generation) implements Command {
    public static final long LEFT = -1;

    @Override
    public int weight() {
      return 3 * OVERHEAD_BYTES;
    }
  }

  /** Replaces the retention policies by a higher version. Returns 1; 0 if it is not higher. */
  record ReplaceRetention(long version, List<RetentionPolicy> policies, boolean isPaused)
      implements SingleCommand {
    public ReplaceRetention {
      policies = List.copyOf(policies);
    }

    public ReplaceRetention(long version, List<RetentionPolicy> policies) {
      this(version, policies, false);
    }

    @Override
    public int weight() {
      return OVERHEAD_BYTES
          + policies.stream().mapToInt(policy -> 4 + policy.toProto().getSerializedSize()).sum();
    }
  }

  /**
   * Removes what their retention policies allow from these subjects.
   *
   * @param tenantPrefixes the prefixes of their tenants, which confine the ID floors
   */
  record ApplyRetention(List<Subject> subjects, List<String> tenantPrefixes) implements Command {
    public ApplyRetention {
      subjects = List.copyOf(subjects);
      tenantPrefixes = List.copyOf(tenantPrefixes);
    }

    public ApplyRetention(List<Subject> subjects) {
      this(subjects, List.of());
    }

    @Override
    public int minLevel() {
      return tenantPrefixes.isEmpty() ? FeatureLevel.FIRST : FeatureLevel.ISOLATION;
    }

    @Override
    public int weight() {
      return OVERHEAD_BYTES
          + Stream.concat(subjects.stream().map(Subject::name), tenantPrefixes.stream())
              .mapToInt(name -> 4 + NewMessage.UTF8_BYTES_PER_CHAR * name.length())
              .sum();
    }
  }

  /**
   * Removes up to {@code maxRows} expired messages, expired keys, and unreadable messages each.
   * Also continues the searches of groups for older work.
   */
  record Expire(int maxRows) implements Command {}

  /**
   * Skips every id that a restored shard may have given out after its backup: from the next entry
   * on, ids are above that entry's time in microseconds. A fixed distance would repeat ids if the
   * same backup is restored twice.
   */
  record SkipIds() implements Command {}

  /**
   * Adopts subjects from the archive before it is opened; those that are known already are adopted
   * again. Has an effect only if {@link OpenArchive} would have one.
   *
   * @param incarnation the first such command decides it; later ones do not change it
   */
  record AdoptSubjects(Incarnation incarnation, List<AdoptedSubject> subjects) implements Command {
    public AdoptSubjects {
      subjects = List.copyOf(subjects);
    }

    @Override
    public int weight() {
      int weight = OVERHEAD_BYTES;
      for (AdoptedSubject adopted : subjects) {
        weight +=
            3 * OVERHEAD_BYTES
                + NewMessage.UTF8_BYTES_PER_CHAR * adopted.known.subject().name().length()
                + ID_RUN_BYTES * adopted.reserved.size();
      }
      return weight;
    }
  }

  /**
   * A subject that a new log starts from.
   *
   * @param reserved by rising ids; a run that ends at the head can still grow
   * @param continued whether this only adds {@code reserved} to a subject that was adopted before:
   *     a subject can have more runs than one log entry can hold
   */
  record AdoptedSubject(ArchivedSubject known, List<ReservedRange> reserved, boolean continued) {
    public AdoptedSubject {
      reserved = List.copyOf(reserved);
    }
  }

  /**
   * Opens the archive: from here on, ids may be given out, and what gets one must be archived. Has
   * an effect once per log. Below feature level 3, the log must not have given out an ID.
   */
  record OpenArchive(long incarnation) implements Command {}

  /** Records that the unreadable messages up to this id are removed from the archive as well. */
  record MarkRemoved(Subject subject, long upToId) implements Command {
    @Override
    public int weight() {
      return NewMessage.UTF8_BYTES_PER_CHAR * subject.name().length() + OVERHEAD_BYTES;
    }
  }

  /** Removes everything up to this log index from the backlog, because it is in the archive. */
  record MarkArchived(long upToIndex) implements Command {}

  /**
   * Lets replicas delete their copies of a subject's oldest local messages, which the leader has
   * found in the archive. Also records the ranges of messages that left the store without them. Has
   * no effect unless it continues the subject's last such command.
   *
   * @param ranges the messages among these IDs, in ID order
   */
  record Evict(Subject subject, long fromId, long toId, List<EvictedRange> ranges)
      implements Command {
    public Evict {
      ranges = List.copyOf(ranges);
    }

    @Override
    public int weight() {
      return OVERHEAD_BYTES
          + NewMessage.UTF8_BYTES_PER_CHAR * subject.name().length()
          + 2 * ID_RUN_BYTES * ranges.size();
    }

    @Override
    public int minLevel() {
      return FeatureLevel.ISOLATION;
    }
  }

  /**
   * Gives up evicted messages that the archive has lost, so that readers continue after them.
   * Returns how many messages it has skipped; one command skips a limited number of ranges.
   */
  record SkipLost(Subject subject, long fromId, long toId) implements SubjectCommand {
    @Override
    public int minLevel() {
      return FeatureLevel.ISOLATION;
    }
  }
}
