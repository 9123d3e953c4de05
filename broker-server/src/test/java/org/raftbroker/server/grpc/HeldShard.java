package org.raftbroker.server.grpc;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.raft.RaftState;
import org.raftbroker.raft.ReplicaStatus;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.SubjectBounds;
import org.raftbroker.raft.command.Command.SingleCommand;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.ShardReader.KnownSubject;

/** A shard whose publishes wait until they are released, as they do without a majority. */
public final class HeldShard implements Shard {
  private final Shard shard;

  // Guarded by this.
  private final List<Held> held = new ArrayList<>();
  private boolean released;

  private record Held(List<NewMessage> messages, CompletableFuture<Outcome> outcome) {}

  public HeldShard(Shard shard) {
    this.shard = shard;
  }

  public synchronized int heldMessages() {
    return held.stream().mapToInt(h -> h.messages.size()).sum();
  }

  /** Releases all waiting publishes. Later ones do not wait. */
  public synchronized void release() {
    released = true;
    for (Held h : held) {
      var unused =
          shard
              .publish(h.messages)
              .whenComplete(
                  (outcome, failure) -> {
                    if (failure != null) {
                      h.outcome.completeExceptionally(failure);
                    } else {
                      h.outcome.complete(outcome);
                    }
                  });
    }
    held.clear();
  }

  /** Rejects the waiting publishes. */
  synchronized void fail(BrokerException refusal) {
    held.forEach(h -> h.outcome.completeExceptionally(refusal));
    held.clear();
  }

  @Override
  public synchronized CompletableFuture<Outcome> publish(List<NewMessage> messages) {
    if (released) {
      return shard.publish(messages);
    }
    CompletableFuture<Outcome> outcome = new CompletableFuture<>();
    held.add(new Held(messages, outcome));
    return outcome;
  }

  @Override
  public int number() {
    return shard.number();
  }

  @Override
  public CompletableFuture<Long> submit(SingleCommand command) {
    return shard.submit(command);
  }

  @Override
  public CompletableFuture<@Nullable KnownSubject> describe(Subject subject) {
    return shard.describe(subject);
  }

  @Override
  public int maxBodyBytes(Subject subject) {
    return shard.maxBodyBytes(subject);
  }

  @Override
  public CompletableFuture<SubjectSettings> readSettings(Subject subject) {
    return shard.readSettings(subject);
  }

  @Override
  public CompletableFuture<ArchiveState> readArchiveState() {
    return shard.readArchiveState();
  }

  @Override
  public CompletableFuture<List<KnownSubject>> subjects(
      String prefix, String afterName, int limit) {
    return shard.subjects(prefix, afterName, limit);
  }

  @Override
  public CompletableFuture<StoredMessage> fetch(Subject subject, long id) {
    return shard.fetch(subject, id);
  }

  @Override
  public CompletableFuture<MessageRange> read(
      Subject subject, long fromId, int maxBytes, long knownHead) {
    return shard.read(subject, fromId, maxBytes, knownHead);
  }

  @Override
  public CompletableFuture<SubjectBounds> bounds(Subject subject, boolean upToDate) {
    return shard.bounds(subject, upToDate);
  }

  @Override
  public CompletableFuture<Long> firstIdAtOrAfter(Subject subject, long timeMillis) {
    return shard.firstIdAtOrAfter(subject, timeMillis);
  }

  @Override
  public CompletableFuture<Void> readBarrier() {
    return shard.readBarrier();
  }

  @Override
  public CompletableFuture<RaftState> raftState() {
    return shard.raftState();
  }

  @Override
  public boolean servesHere() {
    return shard.servesHere();
  }

  @Override
  public boolean servesElsewhere() {
    return shard.servesElsewhere();
  }

  @Override
  public boolean isStoredHere(Subject subject, long fromId) {
    return shard.isStoredHere(subject, fromId);
  }

  @Override
  public @Nullable String leaderId() {
    return shard.leaderId();
  }

  @Override
  public boolean isInTouch() {
    return shard.isInTouch();
  }

  @Override
  public long headHere(Subject subject) {
    return shard.headHere(subject);
  }

  @Override
  public ReplicaStatus status() {
    return shard.status();
  }

  @Override
  public CompletableFuture<String> transferLeadership(@Nullable String toMemberId) {
    return shard.transferLeadership(toMemberId);
  }
}
