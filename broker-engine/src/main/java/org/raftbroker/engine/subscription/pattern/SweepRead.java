package org.raftbroker.engine.subscription.pattern;

import java.util.List;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.peer.MatchAnswer;
import org.raftbroker.proto.peer.ShardPosition;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.storage.JournalPosition;
import org.raftbroker.storage.MessageRun;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.ShardReader.KnownSubject;

/**
 * One read of a pattern where the journal no longer reaches: the messages of a closed range of
 * time, subject by subject. The journal takes over at the end of the range. Blocks, also for the
 * archive.
 */
final class SweepRead {
  private static final int PAGE = 256;

  private final ReplicatedShard shard;
  private final SubjectPattern pattern;
  private final ShardPosition.Builder position;
  private final MatchAnswer.Builder answer = MatchAnswer.newBuilder();
  private int left = Matches.MAX_BYTES;

  SweepRead(ReplicatedShard shard, SubjectPattern pattern, ShardPosition from) {
    this.shard = shard;
    this.pattern = pattern;
    this.position = from.toBuilder();
  }

  /** Returns the beginning of a sweep from a time up to now. */
  static ShardPosition since(long timeMillis, ShardReader reader) {
    long nowMillis = reader.lastTimeMillis();
    // Only a journal that has just begun lacks a part of the current millisecond.
    boolean hasNow = reader.journal(JournalPosition.at(nowMillis), subject -> false, 0) != null;
    return ShardPosition.newBuilder()
        .setTimeMillis(timeMillis)
        .setUntilMillis(hasNow ? nowMillis : nowMillis + 1)
        .build();
  }

  MatchAnswer messages() {
    // Clients keep positions, so this one may name any subject.
    if (position.getNextId() > 0 && pattern.matches(Subject.accepted(position.getSubject()))) {
      read(Subject.accepted(position.getSubject()), position.getNextId());
    }
    List<KnownSubject> page =
        left <= 0
            ? List.of()
            : shard.reader().subjects(pattern.prefix(), position.getSubject(), PAGE);
    for (int i = 0; i < page.size() && left > 0; i++) {
      Subject subject = page.get(i).subject();
      position.setSubject(subject.name()).setNextId(0);
      if (pattern.matches(subject)) {
        read(subject, shard.firstIdHere(subject, position.getTimeMillis()).join());
      }
    }
    boolean isOver = left > 0 && page.size() < PAGE;
    return answer
        .setNext(
            isOver
                ? Matches.toProto(JournalPosition.at(position.getUntilMillis()))
                : position.build())
        .build();
  }

  private void read(Subject subject, long fromId) {
    long head = shard.reader().head(subject);
    long id = fromId;
    while (id <= head && left > 0) {
      MessageRun run = shard.readHere(subject, id, left).join();
      for (StoredMessage message : run.messages()) {
        if (MessageFrame.publishedAtMillis(message.frame()) >= position.getUntilMillis()) {
          position.setNextId(0);
          return;
        }
        answer.addMessages(Matches.matched(message, position.setNextId(message.id() + 1).build()));
        left -= message.frame().length;
      }
      id = run.knownHead() + 1;
    }
    position.setNextId(id <= head ? id : 0);
  }
}
