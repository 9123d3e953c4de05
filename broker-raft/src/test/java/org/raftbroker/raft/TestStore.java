package org.raftbroker.raft;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Stream;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.group.Step;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.proto.log.LogGroupSettings;
import org.raftbroker.raft.apply.Applied;
import org.raftbroker.raft.apply.Applier;
import org.raftbroker.raft.apply.GroupInvariants;
import org.raftbroker.raft.apply.RecoveryRules;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.AdvanceGroup;
import org.raftbroker.raft.command.Command.AppendBatch;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.ShardView;
import org.raftbroker.storage.SubjectState;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.storage.rocksdb.StoreConfig;

/** A real store to which a test applies entries with the real rules, at a time that it sets. */
public final class TestStore implements AutoCloseable {
  public long nowMillis = 1_800_000_000_000L;

  public final RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
  public final RocksShardStore store;

  public TestStore(Path directory) {
    this(directory, FeatureLevel.supported());
  }

  public TestStore(Path directory, int level) {
    store = stores.open(directory);
    apply(Command.raiseLevel(level));
  }

  /** Returns a command that publishes empty messages. */
  public static AppendBatch publish(Subject subject, int count) {
    return new AppendBatch(
        Collections.nCopies(count, NewMessages.of(subject, ByteString.EMPTY, 0, Map.of(), null)));
  }

  public static AppendBatch delayed(Subject subject, long delayMillis) {
    return new AppendBatch(
        List.of(
            NewMessages.of(
                subject, ByteString.EMPTY, 0, Map.of(), null, NewMessage.ANY_HEAD, delayMillis)));
  }

  public static AppendBatch expiring(Subject subject, int seconds) {
    return new AppendBatch(
        List.of(NewMessages.of(subject, ByteString.EMPTY, seconds, Map.of(), null)));
  }

  /** Returns the step that dead-letters a message on its first attempt. */
  public static Step deadLetter(Subject subject, long id) {
    return Step.deadLetter(
        LogDeadLetter.newBuilder().setSubject(subject.name()).setId(id).setAttempts(1).build());
  }

  public ShardReader reader() {
    return store.reader();
  }

  public ShardView view() {
    return store.view();
  }

  public long appliedIndex() {
    return store.appliedIndex();
  }

  /** Applies the commands as one entry. */
  public Applied apply(Command... commands) {
    return apply(
        Stream.of(commands)
            .map(command -> new Submission(Submission.NO_ORIGIN, 0, command))
            .toList());
  }

  public Applied apply(List<Submission> submissions) {
    Applied applied =
        Applier.apply(view(), new Entry(1, appliedIndex() + 1, nowMillis, submissions));
    GroupInvariants.checkWrite(view(), applied.changes(), () -> store.write(applied.changes()));
    return applied;
  }

  /** Applies a command, and returns its first result. */
  public long result(Command command) {
    return apply(command).outcomes().get(0).id(0);
  }

  public void recover(Function<RecoveryRules, Changes> rule) {
    store.write(rule.apply(new RecoveryRules(view(), 1, appliedIndex() + 1)));
  }

  public SubjectState state(Subject subject) {
    return requireNonNull(view().subject(subject));
  }

  public void enableArchive() {
    apply(Command.adoptSubjects(new Incarnation(1, 7), List.of()), Command.openArchive(1));
  }

  public void archiveAll() {
    apply(Command.markArchived(appliedIndex()));
  }

  /** Creates the group "g", which covers all subjects. */
  public void createGroup(LogGroupSettings.Builder settings, long startMillis) {
    apply(
        new ReplaceGroup(
            "g",
            0,
            new Group(
                "g", settings.addSubjects(">").build(), 1, 1, 1, 1, startMillis, Progress.NONE)));
  }

  public Group group() {
    return requireNonNull(reader().group("g"));
  }

  public Cursor cursor(Subject subject) {
    return reader().cursor(group(), subject);
  }

  /** Applies steps to the group, and returns the result of the last step. */
  public long advance(Step... steps) {
    return apply(new AdvanceGroup("g", group().epoch(), List.of(steps)))
        .outcomes()
        .get(0)
        .id(steps.length - 1);
  }

  @Override
  public void close() {
    store.close();
    stores.close();
  }
}
