package org.raftbroker.raft;

import com.google.protobuf.ByteString;
import java.util.List;
import java.util.Map;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.group.Step;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.SettingsChange;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.proto.log.LogGroupSettings;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.AdvanceGroup;
import org.raftbroker.raft.command.Command.CommandBatch;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.raft.command.Command.SplitShard;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.Incarnation;

/** A command of every type. {@code ApplierTest} checks that none is missing. */
public final class SampleCommands {
  public static final Subject ORDERS = new Subject("orders");

  public static final List<Command> ONE_OF_EACH =
      List.of(
          TestStore.publish(ORDERS, 1),
          new CommandBatch(List.of(Command.reserveIds(ORDERS, 2), Command.deleteSubject(ORDERS))),
          Command.reserveIds(ORDERS, 1),
          Command.createSubject(ORDERS, SettingsChange.NONE),
          Command.updateSubject(ORDERS, new SettingsChange(1, 2, 3L, 4, 5L)),
          Command.purgeSubject(ORDERS, 1),
          Command.deleteSubject(ORDERS),
          Command.markRemoved(ORDERS, 1),
          Command.expire(1),
          Command.skipIds(),
          Command.adoptSubjects(new Incarnation(1, 7), List.of()),
          Command.openArchive(1),
          Command.markArchived(1),
          new ReplaceGroup(
              "billing",
              0,
              new Group(
                  "billing",
                  LogGroupSettings.newBuilder().addSubjects("orders").build(),
                  1,
                  2,
                  3,
                  4,
                  5,
                  Progress.NONE)),
          Command.registerWorker("billing", 2, 3, 4),
          Command.replaceRetention(
              1,
              List.of(
                  new RetentionPolicy(
                      SubjectPattern.ALL, new SubjectSettings(1, 2, 3, 4, 5), true, 6)),
              false),
          Command.applyRetention(List.of(ORDERS), List.of()),
          new AdvanceGroup(
              "billing",
              2,
              List.of(
                  Step.retry(ORDERS, 1, 1, 7, "why"),
                  Step.hold(ORDERS, 1, 2, 9, 8),
                  Step.deadLetter(
                      LogDeadLetter.newBuilder()
                          .setSubject("orders")
                          .setId(1)
                          .setAttempts(2)
                          .build()))),
          Command.raiseLevel(FeatureLevel.FIRST),
          Command.evict(ORDERS, 1, 2, List.of(new EvictedRange(1, 2, 3, 4, false))),
          Command.skipLost(ORDERS, 1, 2),
          Command.pruneSubjects(),
          Command.replaceClusterMap(0, ByteString.copyFromUtf8("map")),
          new SplitShard(HashRange.ALL, Map.of("n1", "host:1")));

  private SampleCommands() {}
}
