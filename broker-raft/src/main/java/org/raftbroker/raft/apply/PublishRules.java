package org.raftbroker.raft.apply;

import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.ContentHash;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessage.Idempotency;
import org.raftbroker.message.Publisher;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.log.LogReserveIds;
import org.raftbroker.raft.command.Command.AppendBatch;
import org.raftbroker.raft.legacy.LegacyRule;
import org.raftbroker.storage.Changes.NewKey;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.KeyState;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.SubjectState;
import org.raftbroker.storage.SubjectState.Gap;

/**
 * Assigns IDs to one entry's publishes and reservations, and checks their idempotency keys and
 * publisher epochs.
 */
final class PublishRules {
  final List<StoredMessage> messages = new ArrayList<>();

  private final EntryEdits edits;
  private final Map<KeyName, NewKey> keys = new LinkedHashMap<>();

  PublishRules(EntryEdits edits) {
    this.edits = edits;
  }

  Outcome append(AppendBatch batch) {
    long[] ids = new long[batch.messages().size()];
    List<Integer> reused = new ArrayList<>(0);
    Publisher admitted = Publisher.NONE;
    for (int i = 0; i < ids.length; i++) {
      NewMessage message = batch.messages().get(i);
      if (!message.publisher().equals(admitted) && !admit(message.publisher())) {
        ids[i] = Outcome.FENCED;
        continue;
      }
      admitted = message.publisher();
      Idempotency idempotency = message.idempotency();
      if (idempotency == null) {
        ids[i] = append(message);
        continue;
      }
      KeyName name = new KeyName(message.subject(), idempotency.key());
      long contentHash = ContentHash.of(message);
      KeyState known = key(name);
      if (known == null) {
        ids[i] = append(message);
        if (ids[i] < 0) {
          continue; // rejected: the idempotency key remains unused
        }
        put(name, ids[i], contentHash, idempotency.windowSeconds());
      } else {
        ids[i] = known.id();
        if (known.contentHash() != contentHash) {
          reused.add(i);
        }
      }
    }
    return new Outcome(ids, reused.stream().mapToInt(Integer::intValue).toArray());
  }

  /**
   * Returns false if the publisher has a later epoch, and otherwise records this one. An epoch is
   * stored as a key of the shard, so it expires like an idempotency key.
   */
  private boolean admit(Publisher publisher) {
    if (publisher.isNone()) {
      return true;
    }
    KeyName name = new KeyName(null, "publisher " + Long.toHexString(publisher.id()));
    KeyState known = key(name);
    long latest = known == null ? 0 : known.id();
    if (publisher.epoch() > latest) {
      put(name, publisher.epoch(), 0, publisher.windowSeconds());
    }
    return publisher.epoch() >= latest;
  }

  private void put(KeyName name, long id, long contentHash, int windowSeconds) {
    long forgottenAt = edits.nowMillis + Duration.ofSeconds(windowSeconds).toMillis();
    keys.put(
        name, new NewKey(name.subject(), name.key(), new KeyState(id, contentHash, forgottenAt)));
  }

  /** Stores a message or a whole append. Returns the last ID, or {@link Outcome#unexpected}. */
  private long append(NewMessage message) {
    OptionalLong conflict =
        message.expectedLastId() == NewMessage.ANY_HEAD ? OptionalLong.empty() : conflict(message);
    if (conflict.isPresent()) {
      return Outcome.unexpected(conflict.getAsLong());
    }
    long id = store(message);
    for (NewMessage next : message.rest()) {
      id = store(next);
    }
    return id;
  }

  /** Returns the subject's last ID if a message's condition does not hold. */
  private OptionalLong conflict(NewMessage message) {
    Subject subject = message.subject();
    long expectedId = message.expectedLastId();
    SubjectState state = edits.known(subject);
    if (state == null) {
      return expectedId == 0 ? OptionalLong.empty() : OptionalLong.of(0);
    }
    long idFloor = edits.backlog.state().idFloor();
    if (edits.follows(LegacyRule.RESERVED_IDS_CONFLICT)) {
      boolean isFirst = expectedId == 0 && (state.isUnused() || state.lastId() == idFloor);
      return isFirst || expectedId == state.lastId()
          ? OptionalLong.empty()
          : OptionalLong.of(state.lastId());
    }
    long lostEnd = Math.max(idFloor, state.lostHistoryEnd(subject, edits.retention));
    boolean isReservedId =
        Math.max(lostEnd, state.head().messageId()) <= expectedId && expectedId <= state.lastId();
    boolean holds =
        message.expectedLastKey().isEmpty()
            ? expectedId == state.head().messageId() || isReservedId
            : isPredecessor(state.head().messageId(), message);
    if (holds) {
      return OptionalLong.empty();
    }
    if (expectedId == state.lastId() && lostEnd > expectedId && !state.isDeleted()) {
      // Skip the recovery's IDs now. Otherwise, a writer that expects the head would never succeed.
      beforeNextId(subject);
    }
    return OptionalLong.of(state.head().messageId());
  }

  private boolean isPredecessor(long id, NewMessage chained) {
    KeyState known = key(new KeyName(chained.subject(), chained.expectedLastKey()));
    Long hash = chained.expectedLastHash();
    return known != null && known.id() == id && (hash == null || hash == known.contentHash());
  }

  private long store(NewMessage message) {
    Subject subject = message.subject();
    SubjectState state = beforeNextId(subject);
    SubjectSettings settings = edits.retention.limits(subject, edits.settings(subject));
    long id = Math.incrementExact(state.lastId());
    int checksum = MessageFrame.checksum(state.head().checksum(), id, message.body());
    int expirationSeconds = settings.expirationSeconds(message.expirationSeconds());
    if (edits.follows(LegacyRule.CAPPED_EXPIRATION)) {
      expirationSeconds = LegacyRule.cappedExpiration(expirationSeconds, settings.maxAgeSeconds());
    } else if (settings.maxAgeSeconds() > 0 && edits.agingId(subject) == 0) {
      edits.aging.put(subject, id);
    }
    long expiresAt =
        expirationSeconds == 0
            ? 0
            : edits.nowMillis + Duration.ofSeconds(expirationSeconds).toMillis();
    byte[] frame =
        MessageFrame.encode(
            message, id, edits.nowMillis, expiresAt, state.head().messageId(), checksum);
    messages.add(new StoredMessage(subject, id, expiresAt, frame));
    SubjectState appended = state.withMessage(id, checksum, frame.length, edits.nowMillis);
    if (expiresAt != 0 && state.defersRemovals()) {
      appended = appended.withExpiringId(id);
    }
    long dueMillis = edits.nowMillis + message.deliverAfterMillis();
    edits.work.published(
        subject, state, appended, expiresAt == 0 ? dueMillis : Math.min(dueMillis, expiresAt));
    edits.keep(
        subject,
        appended,
        edits.limits.enforce(
            subject, edits.enforced(settings), appended, state.kept().publishedBytes()));
    edits.backlog.addMessage(subject, state, id, frame.length);
    return id;
  }

  Outcome reserve(LogReserveIds reserve) {
    // Enforce the limit on unarchived IDs here as well as on the submitting node. Otherwise, many
    // concurrent reservations could together exceed the number of IDs that a recovery skips.
    return edits.backlog.state().hasTooManyIds()
        ? Outcome.NOT_DONE
        : Outcome.of(reserve(Subject.accepted(reserve.getSubject()), reserve.getCount()));
  }

  /** Reserves {@code count} IDs and returns the last reserved ID. */
  long reserve(Subject subject, int count) {
    SubjectState state = beforeNextId(subject);
    long lastId = reserveUpTo(subject, state, Math.addExact(state.lastId(), count)).lastId();
    edits.backlog.addReserved(subject, state, lastId);
    return lastId;
  }

  /**
   * Returns the state from which the next ID is assigned. After a restore, its head is advanced
   * past the skipped IDs.
   */
  private SubjectState beforeNextId(Subject subject) {
    SubjectState state = edits.subject(subject).createdAt(edits.nowMillis);
    long usedId = state.highestUsedId(subject, edits.retention);
    if (usedId > state.lastId()) {
      edits.backlog.addGap(subject, state, usedId);
      return reserveUpTo(subject, state.withGap(new Gap(state.lastId() + 1, usedId)), usedId);
    }
    long floor = edits.retention.restoreFloor(); // set by a release 1.1 restore
    if (state.lastId() >= floor) {
      return state;
    }
    // With tiered storage, keep the skipped IDs out of the archive backlog, because they would fill
    // it.
    if (!edits.isTiered) {
      edits.backlog.addReserved(subject, state, floor);
    }
    return reserveUpTo(subject, state, floor);
  }

  private SubjectState reserveUpTo(Subject subject, SubjectState state, long to) {
    // Adjacent reserved ranges are merged, so that a subject that only reserves IDs needs a single
    // row.
    long reservedFrom = state.head().reservedFrom();
    long from = reservedFrom == 0 ? state.lastId() + 1 : reservedFrom;
    SubjectState after = state.withReserved(from, to, edits.nowMillis);
    edits.add(new ReservedRange(subject, from, to));
    edits.put(subject, after);

    return after;
  }

  private @Nullable KeyState key(KeyName name) {
    NewKey added = keys.get(name);
    return added == null
        ? edits.view.key(name.subject(), name.key(), edits.nowMillis)
        : added.state();
  }

  List<NewKey> newKeys() {
    return List.copyOf(keys.values());
  }

  private record KeyName(@Nullable Subject subject, String key) {}
}
