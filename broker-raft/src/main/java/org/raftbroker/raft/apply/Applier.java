package org.raftbroker.raft.apply;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Group;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessage.Idempotency;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.AdoptSubjects;
import org.raftbroker.raft.command.Command.AdoptedSubject;
import org.raftbroker.raft.command.Command.AdvanceGroup;
import org.raftbroker.raft.command.Command.AppendBatch;
import org.raftbroker.raft.command.Command.ApplyRetention;
import org.raftbroker.raft.command.Command.CommandBatch;
import org.raftbroker.raft.command.Command.CreateSubject;
import org.raftbroker.raft.command.Command.DeleteSubject;
import org.raftbroker.raft.command.Command.Evict;
import org.raftbroker.raft.command.Command.Expire;
import org.raftbroker.raft.command.Command.MarkArchived;
import org.raftbroker.raft.command.Command.MarkRemoved;
import org.raftbroker.raft.command.Command.OpenArchive;
import org.raftbroker.raft.command.Command.PruneSubjects;
import org.raftbroker.raft.command.Command.PurgeSubject;
import org.raftbroker.raft.command.Command.RaiseLevel;
import org.raftbroker.raft.command.Command.RegisterWorker;
import org.raftbroker.raft.command.Command.ReplaceClusterMap;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.raft.command.Command.ReplaceRetention;
import org.raftbroker.raft.command.Command.ReserveIds;
import org.raftbroker.raft.command.Command.SkipIds;
import org.raftbroker.raft.command.Command.SkipLost;
import org.raftbroker.raft.command.Command.SplitShard;
import org.raftbroker.raft.command.Command.UpdateSubject;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.retention.Retention;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.storage.BacklogRange;
import org.raftbroker.storage.Catalog.ArchivedSubject;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.Changes.NewKey;
import org.raftbroker.storage.Changes.RemovedRange;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.KeyState;
import org.raftbroker.storage.OriginState;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.RetentionPlan;
import org.raftbroker.storage.ShardReader.KnownSubject;
import org.raftbroker.storage.ShardView;
import org.raftbroker.storage.ShardView.ExpiringKeys;
import org.raftbroker.storage.ShardView.ExpiringMessage;
import org.raftbroker.storage.SplitState;
import org.raftbroker.storage.SubjectState;
import org.raftbroker.storage.SubjectState.Gap;
import org.raftbroker.storage.VersionedMap;

/**
 * Computes the changes of one committed entry. It is a pure function: the same view and entry give
 * the same result, on every node and in every replay. Only this class assigns IDs.
 *
 * <p>Each instance processes one entry, and layers that entry's pending changes over the view.
 *
 * <p>The apply logic must never change once released, because replicas run different versions
 * during an upgrade. New behavior must be gated on {@link ShardView#level}.
 */
public final class Applier {
  /**
   * How long an origin (producer session) is retained after its last submission. Far longer than
   * any retry takes.
   */
  static final long ORIGIN_MEMORY_MILLIS = Duration.ofHours(1).toMillis();

  /**
   * Maximum total size of the logically deleted messages that one entry removes from the store. The
   * limit is needed because each message must be read to determine its size. Every replica must
   * stop at the same message, so this limit must be identical on all replicas.
   */
  private static final long MAX_REMOVED_BYTES = 8 * 1024 * 1024;

  /**
   * Maximum total number of message IDs (4 MiB) in the results that are cached to respond to
   * duplicate submissions. This is enough for 16 nodes to fill their deduplication windows.
   */
  private static final long MAX_ORIGIN_IDS = 512 * 1024;

  /**
   * Maximum amount by which deleting a subject without a tenant may raise the starting ID (ID
   * floor) of other subjects.
   */
  private static final long MAX_SHARED_FLOOR_STEP = 100_000;

  private static final long MICROS_PER_MILLI = 1_000;

  /**
   * The multiplier for Fibonacci hashing, which distributes log indexes evenly regardless of their
   * stride.
   */
  private static final long GOLDEN_RATIO = 0x9E3779B97F4A7C15L;

  /** The outcome of a command that had no effect. */
  private static final Outcome NOT_DONE = response(0);

  private final ShardView view;
  private final Entry entry;
  private final long nowMillis;
  private final HashRange range;

  private final Map<Subject, SubjectState> subjects = new LinkedHashMap<>();
  private final List<StoredMessage> messages = new ArrayList<>();
  private final Map<RangeStart, ReservedRange> reserved = new LinkedHashMap<>();
  private final Map<Long, OriginState> origins = new LinkedHashMap<>();
  private final Set<Long> forgottenOrigins = new LinkedHashSet<>();
  private final Map<KeyName, NewKey> keys = new LinkedHashMap<>();
  private List<ExpiringMessage> expiredMessages = List.of();
  private List<ExpiringKeys> expiredKeys = List.of();
  private boolean expired;
  private boolean prunes;
  private boolean hasNewOrigin;
  private final Backlog backlog;
  private final Map<Subject, SubjectSettings> newSettings = new LinkedHashMap<>();
  private final SubjectLimits limits;
  private final Set<Subject> removals = new LinkedHashSet<>();
  private final List<RemovedRange> removed = new ArrayList<>();
  private final Map<Subject, Long> aging = new LinkedHashMap<>();
  private final Set<Subject> retained = new LinkedHashSet<>();
  private final Set<Subject> forgotten = new LinkedHashSet<>();
  private final List<String> tenantPrefixes = new ArrayList<>();
  private Retention retention;

  private final boolean isTiered;
  private final TierRules tier;
  private boolean enablesArchive;

  private final GroupEdits groupEdits;
  private final PendingWork work;
  private final GroupRules groups;
  private long lastSubjectNumber;
  private int nextLevel;
  private @Nullable VersionedMap clusterMap;

  private Applier(ShardView view, Entry entry) {
    this.view = view;
    this.entry = entry;
    this.range = view.split().range();
    // Keep the log time monotonic, because a new leader's clock may be behind the previous leader's
    // clock.
    this.nowMillis = Math.max(entry.leaderTimeMillis(), view.lastTimeMillis());
    this.lastSubjectNumber = view.lastSubjectNumber();
    this.nextLevel = view.level();
    this.backlog = new Backlog(view, entry.logIndex());
    this.limits = new SubjectLimits(view, this::newRuns);
    this.retention = view.retention();
    if (retention.restoreFloor() == Retention.UNDECIDED) {
      retention = retention.withRestoreFloor(Math.multiplyExact(nowMillis, MICROS_PER_MILLI));
    }
    this.isTiered = view.archive().isTiered(view.level());
    this.tier = new TierRules(view, subjects, nowMillis);
    this.groupEdits = new GroupEdits(view);
    this.work = new PendingWork(view, groupEdits, nowMillis);
    this.groups = new GroupRules(groupEdits, work, new SubjectsOfGroups(), range, nowMillis);
  }

  public static Applied apply(ShardView view, Entry entry) {
    return new Applier(view, entry).apply(false);
  }

  /**
   * Returns the changes that a split entry makes to the store copy that becomes the child shard.
   *
   * @param view the parent's state before the entry
   */
  public static Changes applyInChild(ShardView view, Entry entry) {
    return new Applier(view, entry).apply(true).changes();
  }

  private Applied apply(boolean isChild) {
    List<Outcome> outcomes = new ArrayList<>(entry.submissions().size());
    for (Submission submission : entry.submissions()) {
      outcomes.add(applyOnce(submission));
    }
    if (hasNewOrigin && view.level() >= FeatureLevel.ISOLATION) {
      retireOldOrigins();
    }
    // Apply retention last, so that no command sees a partially deleted subject.
    retained.stream().filter(range::contains).forEach(this::retain);
    SplitState pruned = prunes ? new Pruning(view, groupEdits, this::prune).next() : null;
    SplitShard split = entry.split(range);
    SplitState nextSplit = split == null ? pruned : split(split.range(), isChild);
    if (enablesArchive) {
      backlog.enable();
    }
    removals.addAll(limits.moved);
    for (Subject subject : removals) {
      subjects.computeIfPresent(subject, (same, state) -> state.withRenewedHold(nowMillis));
    }
    Changes changes =
        new Changes(
            entry.term(),
            entry.logIndex(),
            nowMillis,
            nextLevel,
            subjects,
            messages,
            List.copyOf(reserved.values()),
            origins,
            List.copyOf(forgottenOrigins),
            List.copyOf(keys.values()),
            expiredMessages,
            expiredKeys,
            backlog.state(),
            backlog.added(),
            backlog.archived,
            new Changes.Kept(
                newSettings,
                limits.marks,
                removals(SubjectState::isRemovalDue),
                removed,
                aging,
                forgotten,
                retention.equals(view.retention()) ? null : retention),
            isTiered
                ? tier.changes(removals(SubjectState::isArchiveRemovalDue))
                : Changes.Tier.NONE,
            clusterMap,
            groupEdits.changes(work.wakeups(this::known, forgotten)),
            nextSplit);
    return new Applied(changes, outcomes);
  }

  private SplitState split(HashRange before, boolean isChild) {
    if (isChild) {
      // Reset the groups' counters in the child shard. The parent keeps the totals, so the sums
      // across shards do not change.
      for (Group stored : view.groups("", Integer.MAX_VALUE)) {
        Optional.ofNullable(groupEdits.group(stored.name())).ifPresent(groupEdits::resetTotals);
      }
    }
    return new SplitState(
        isChild ? before.child() : before.kept(),
        entry.logIndex(),
        isChild,
        SplitState.Pruned.NOTHING);
  }

  /**
   * Deletes a subject that a split moved to another shard, and returns its last state. Affects only
   * the local store.
   */
  private SubjectState prune(Subject subject) {
    SubjectState state = subject(subject);
    if (state.kept().removedId() < state.lastId()) {
      removeAll(subject, state);
    }
    subjects.put(subject, subject(subject));
    if (isTiered) {
      tier.remove(subject, subject(subject), state.lastId());
    }
    removals.add(subject);
    forgotten.add(subject);
    if (!settings(subject).equals(SubjectSettings.DEFAULT)) {
      newSettings.put(subject, SubjectSettings.DEFAULT);
    }
    if (agingId(subject) != 0) {
      aging.put(subject, 0L);
    }
    return state;
  }

  /** Returns the updates to an index of subjects with pending removals. */
  private Map<Subject, Boolean> removals(Predicate<SubjectState> hasRemoval) {
    // Always rewrite the index rows of subjects whose messages this entry removed. Rows written
    // before feature level 3 do not match the converted subject state.
    Set<Subject> rewritten =
        isTiered
            ? removed.stream().map(RemovedRange::subject).collect(Collectors.toSet())
            : Set.of();
    Map<Subject, Boolean> due = new LinkedHashMap<>();
    for (Subject subject : removals) {
      SubjectState before = view.subject(subject);
      boolean isDue = hasRemoval.test(subject(subject));
      boolean hasOtherHold = before != null && !before.hold().equals(subject(subject).hold());
      if (isDue != (before != null && hasRemoval.test(before))
          || hasOtherHold
          || rewritten.contains(subject)) {
        due.put(subject, isDue);
      }
    }
    return due;
  }

  private Outcome applyOnce(Submission submission) {
    if (submission.origin() == Submission.NO_ORIGIN) {
      return submission.command().isWithin(range) ? apply(submission.command()) : Outcome.MOVED;
    }
    OriginState origin =
        origins.getOrDefault(submission.origin(), view.origins().get(submission.origin()));
    if (origin == null) {
      forgetSilentOrigins();
      hasNewOrigin = true;
      origin = OriginState.NEW;
    }
    if (submission.sequence() <= origin.lastSequence()) {
      Outcome before = origin.outcomes().get(submission.sequence());
      return before == null ? Outcome.OUT_OF_ORDER : before;
    }
    if (submission.sequence() > origin.lastSequence() + 1) {
      return Outcome.OUT_OF_ORDER;
    }
    // Check the hash range after deduplication, because a retry of a submission that was applied
    // before the split must return the original result.
    if (!submission.command().isWithin(range)) {
      return Outcome.MOVED;
    }
    Outcome outcome = apply(submission.command());
    forgottenOrigins.remove(submission.origin()); // the session is active again
    origins.put(submission.origin(), origin.applied(submission.sequence(), nowMillis, outcome));
    return outcome;
  }

  /**
   * Retires old producer sessions (origins) to bound the deduplication state. Sessions accumulate,
   * because a sender abandons its session whenever a submission is rejected.
   */
  private void retireOldOrigins() {
    List<Map.Entry<Long, OriginState>> newestFirst =
        new ArrayList<>(new TreeMap<>(view.origins()).entrySet());
    newestFirst.removeIf(
        origin ->
            origins.containsKey(origin.getKey()) || forgottenOrigins.contains(origin.getKey()));
    newestFirst.sort(Comparator.comparingLong(origin -> -origin.getValue().lastTimeMillis()));
    long ids = 0;
    for (Map.Entry<Long, OriginState> origin : newestFirst) {
      long own = origin.getValue().ids();
      ids += own;
      if (own > 0 && ids > MAX_ORIGIN_IDS) {
        forgottenOrigins.add(origin.getKey());
        origins.put(origin.getKey(), origin.getValue().retired());
      }
    }
  }

  private void forgetSilentOrigins() {
    new TreeMap<>(view.origins())
        .forEach(
            (id, origin) -> {
              if (origin.lastTimeMillis() + ORIGIN_MEMORY_MILLIS < nowMillis
                  && !origins.containsKey(id)) {
                forgottenOrigins.add(id);
              }
            });
  }

  private Outcome apply(Command command) {
    if (command instanceof AppendBatch batch) {
      return append(batch);
    }
    if (command instanceof CommandBatch batch) {
      return Outcome.joined(batch.commands().stream().map(this::apply).toList());
    }
    if (command instanceof AdvanceGroup advance) {
      return new Outcome(groups.advance(advance), new int[0]);
    }
    if (command instanceof ReplaceGroup replace) {
      return response(groups.replace(replace) ? 1 : 0);
    }
    if (command instanceof RegisterWorker register) {
      groups.register(register);
      return Outcome.NO_IDS;
    }
    if (command instanceof ApplyRetention apply) {
      retained.addAll(apply.subjects());
      tenantPrefixes.addAll(apply.tenantPrefixes());
      return Outcome.NO_IDS;
    }
    if (command instanceof ReplaceRetention replace) {
      return replace(replace);
    }
    if (command instanceof ReserveIds reserve) {
      return reserve(reserve);
    }
    if (command instanceof Expire expire) {
      return expire(expire);
    }
    if (command instanceof SplitShard || command instanceof PruneSubjects) {
      prunes |= command instanceof PruneSubjects; // both take effect at the end of the entry
      return Outcome.NO_IDS;
    }
    if (command instanceof SkipIds) {
      retention = retention.withRestoreFloor(Retention.UNDECIDED);
      return Outcome.NO_IDS;
    }
    if (command instanceof CreateSubject create) {
      return create(create);
    }
    if (command instanceof UpdateSubject update) {
      return update(update);
    }
    if (command instanceof PurgeSubject purge) {
      return purge(purge);
    }
    if (command instanceof DeleteSubject delete) {
      return delete(delete);
    }
    if (command instanceof MarkRemoved mark) {
      return markRemoved(mark);
    }
    if (command instanceof Evict evict) {
      return evict(evict);
    }
    if (command instanceof SkipLost skip) {
      SubjectState state = known(skip.subject());
      return state == null || !isTiered ? NOT_DONE : response(tier.skip(skip, state));
    }
    if (command instanceof AdoptSubjects adopt) {
      return adopt(adopt);
    }
    if (command instanceof OpenArchive open) {
      return open(open);
    }
    if (command instanceof MarkArchived mark) {
      return markArchived(mark);
    }
    if (command instanceof ReplaceClusterMap replace) {
      return replace(replace);
    }
    if (command instanceof RaiseLevel raise) {
      nextLevel = Math.max(nextLevel, raise.level());
      return response(nextLevel);
    }
    // Java 17 cannot check this chain for exhaustiveness; ApplierTest walks Command's permitted
    // subclasses instead.
    throw new IllegalStateException("unhandled command type " + command.getClass().getName());
  }

  private Outcome replace(ReplaceClusterMap replace) {
    long version = clusterMap == null ? view.clusterMap().version() : clusterMap.version();
    if (replace.basedOnVersion() != version) {
      return NOT_DONE;
    }
    clusterMap = new VersionedMap(version + 1, replace.map().asReadOnlyByteBuffer());
    return response(version + 1);
  }

  private Outcome replace(ReplaceRetention replace) {
    if (replace.version() <= retention.version()) {
      return NOT_DONE;
    }
    retention =
        retention.withPolicies(
            replace.version(), replace.policies(), replace.isPaused(), nowMillis);
    return response(1);
  }

  private Outcome append(AppendBatch batch) {
    long[] ids = new long[batch.messages().size()];
    List<Integer> reused = new ArrayList<>(0);
    for (int i = 0; i < ids.length; i++) {
      NewMessage message = batch.messages().get(i);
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
        long forgottenAt = nowMillis + Duration.ofSeconds(idempotency.windowSeconds()).toMillis();
        keys.put(
            name,
            new NewKey(name.subject(), name.key(), new KeyState(ids[i], contentHash, forgottenAt)));
      } else {
        ids[i] = known.id();
        if (known.contentHash() != contentHash) {
          reused.add(i);
        }
      }
    }
    return new Outcome(ids, reused.stream().mapToInt(Integer::intValue).toArray());
  }

  /** Returns the message's ID, or {@link Outcome#unexpected}. */
  private long append(NewMessage message) {
    Subject subject = message.subject();
    if (message.expectedLastId() != NewMessage.ANY_HEAD) {
      SubjectState known = known(subject);
      long head = known == null ? 0 : known.lastId();
      boolean isFirst =
          message.expectedLastId() == 0
              && known != null
              && (known.isUnused() || head == backlog.state().idFloor());
      if (head != message.expectedLastId() && !isFirst) {
        return Outcome.unexpected(head);
      }
    }
    SubjectState state = beforeNextId(subject);
    SubjectSettings settings = retention.limits(subject, settings(subject));
    long id = Math.incrementExact(state.lastId());
    int checksum = MessageFrame.checksum(state.head().checksum(), id, message.body());
    int expirationSeconds =
        sweepsMaxAge()
            ? settings.expirationSeconds(message.expirationSeconds())
            : settings.cappedExpirationSeconds(message.expirationSeconds());
    if (sweepsMaxAge() && settings.maxAgeSeconds() > 0 && agingId(subject) == 0) {
      aging.put(subject, id);
    }
    long expiresAt =
        expirationSeconds == 0 ? 0 : nowMillis + Duration.ofSeconds(expirationSeconds).toMillis();
    byte[] frame =
        MessageFrame.encode(message, id, nowMillis, expiresAt, state.head().messageId(), checksum);
    messages.add(new StoredMessage(subject, id, expiresAt, frame));
    SubjectState appended = state.withMessage(id, checksum, frame.length, nowMillis);
    long dueMillis = nowMillis + message.deliverAfterMillis();
    work.published(
        subject, state, appended, expiresAt == 0 ? dueMillis : Math.min(dueMillis, expiresAt));
    keep(
        subject,
        appended,
        limits.enforce(subject, enforced(settings), appended, state.kept().publishedBytes()));
    backlog.addMessage(subject, state, id, frame.length);
    return id;
  }

  /**
   * Returns whether the maximum age is enforced by purges rather than by per-message expiration
   * times. With purges, raising the maximum age also affects existing messages.
   */
  private boolean sweepsMaxAge() {
    return view.level() >= FeatureLevel.ISOLATION;
  }

  private SubjectSettings enforced(SubjectSettings settings) {
    return retention.isPaused() ? SubjectSettings.DEFAULT : settings;
  }

  /**
   * Stores a subject's new state, and accounts for any messages that a purge or a limit has
   * removed.
   */
  private void keep(Subject subject, SubjectState before, SubjectState after) {
    subjects.put(subject, after);
    if (after.firstId() > before.firstId()) {
      work.removed(subject, before, after);
    }
  }

  private Outcome reserve(ReserveIds reserve) {
    // Enforce the limit on unarchived IDs here as well as on the submitting node. Otherwise, many
    // concurrent reservations could together exceed the number of IDs that a recovery skips.
    return backlog.state().hasTooManyIds()
        ? NOT_DONE
        : response(reserve(reserve.subject(), reserve.count()));
  }

  /** Reserves {@code count} IDs and returns the last reserved ID. */
  private long reserve(Subject subject, int count) {
    SubjectState state = beforeNextId(subject);
    long lastId = reserveUpTo(subject, state, Math.addExact(state.lastId(), count)).lastId();
    backlog.addReserved(subject, state, lastId);
    return lastId;
  }

  /**
   * Returns the state from which the next ID is assigned. After a restore, its head is advanced
   * past the skipped IDs.
   */
  private SubjectState beforeNextId(Subject subject) {
    SubjectState state = subject(subject).createdAt(nowMillis);
    long usedId = state.highestUsedId(subject, retention);
    if (usedId > state.lastId()) {
      backlog.addGap(subject, state, usedId);
      return reserveUpTo(subject, state.withGap(new Gap(state.lastId() + 1, usedId)), usedId);
    }
    long floor = retention.restoreFloor(); // set by a release 1.1 restore
    if (state.lastId() >= floor) {
      return state;
    }
    // With tiered storage, keep the skipped IDs out of the archive backlog, because they would fill
    // it.
    if (!isTiered) {
      backlog.addReserved(subject, state, floor);
    }
    return reserveUpTo(subject, state, floor);
  }

  private SubjectState reserveUpTo(Subject subject, SubjectState state, long to) {
    // Adjacent reserved ranges are merged, so that a subject that only reserves IDs needs a single
    // row.
    long reservedFrom = state.head().reservedFrom();
    long from = reservedFrom == 0 ? state.lastId() + 1 : reservedFrom;
    SubjectState after = state.withReserved(from, to, nowMillis);
    add(new ReservedRange(subject, from, to));
    subjects.put(subject, after);

    return after;
  }

  private Outcome expire(Expire expire) {
    if (expired) {
      // Expire only once per entry, because the view would return the same rows again.
      return Outcome.NO_IDS;
    }
    expired = true;
    expiredMessages = view.expiredMessages(nowMillis, expire.maxRows());
    for (ExpiringMessage message : expiredMessages) {
      // Update the subject's totals only if the message still exists. Messages removed by a purge
      // or a limit remain in the expiry index.
      Subject subject = message.subject();
      if (subject != null
          && !message.isEvictedRange()
          && message.id() > subject(subject).kept().removedId()) {
        subjects.put(subject, subject(subject).without(1, message.frameBytes()));
      }
    }
    expiredKeys = view.expiredKeys(nowMillis, expire.maxRows());
    if (removesLocally()) {
      removeUnreadable(expire.maxRows());
    }
    List<Group> searches = new ArrayList<>(view.searchingGroups());
    if (view.level() >= FeatureLevel.ISOLATION) {
      // Rotate the order of the group scans. They share one budget, which the first group would
      // otherwise always use up.
      Collections.rotate(searches, Long.hashCode(entry.logIndex() * GOLDEN_RATIO));
    }
    for (Group searching : searches) {
      Group group = groupEdits.group(searching.name());
      if (group != null) {
        work.search(group, Map.of());
      }
    }
    return Outcome.NO_IDS;
  }

  /**
   * Returns whether the store removes logically deleted messages without waiting for the archiver.
   */
  private boolean removesLocally() {
    return isTiered || !backlog.isOpen();
  }

  private void removeUnreadable(int maxMessages) {
    Map<Long, List<ExpiringMessage>> expiredByNumber =
        expiredMessages.stream()
            .filter(message -> !message.isEvictedRange())
            .collect(Collectors.groupingBy(ExpiringMessage::subjectNumber));
    for (RemovedRange run : view.unreadable(maxMessages, MAX_REMOVED_BYTES)) {
      long messages = run.messages();
      long bytes = run.bytes();
      for (ExpiringMessage message : expiredByNumber.getOrDefault(run.subjectNumber(), List.of())) {
        if (run.fromId() <= message.id() && message.id() <= run.toId()) {
          messages--;
          bytes -= message.frameBytes();
        }
      }
      SubjectState state = subject(run.subject());
      subjects.put(run.subject(), state.without(messages, bytes).removedUpTo(run.toId()));
      removed.add(run);
      removals.add(run.subject());
    }
  }

  private Outcome create(CreateSubject create) {
    Subject subject = create.subject();
    SubjectState known = known(subject);
    if (known != null && !known.isDeleted()) {
      return NOT_DONE;
    }
    subjects.put(subject, subject(subject).createdAt(nowMillis));
    return set(subject, create.settings().appliedTo(SubjectSettings.DEFAULT));
  }

  private Outcome update(UpdateSubject update) {
    Subject subject = update.subject();
    SubjectState state = known(subject);
    if (state == null || state.isDeleted()) {
      return NOT_DONE;
    }
    SubjectSettings before = settings(subject);
    SubjectSettings after = update.settings().appliedTo(before);
    SubjectSettings effective = retention.limits(subject, after);
    int maxAge = (sweepsMaxAge() ? effective : after).maxAgeSeconds();
    if (maxAge == 0) {
      aging.put(subject, 0L);
    } else if (before.maxAgeSeconds() == 0 || maxAge < before.maxAgeSeconds()) {
      aging.put(subject, state.lastId());
    }
    keep(subject, state, limits.enforce(subject, enforced(effective), state));
    return set(subject, after);
  }

  private Outcome set(Subject subject, SubjectSettings after) {
    newSettings.put(subject, after);
    SubjectState state = subject(subject);
    subjects.put(subject, backlog.addSubject(subject, state));
    return response(state.lastId() + 1);
  }

  private Outcome purge(PurgeSubject purge) {
    Subject subject = purge.subject();
    SubjectState state = known(subject);
    if (state == null || state.isDeleted()) {
      return NOT_DONE;
    }
    SubjectState purged = limits.purged(subject, state, purge.upToId());
    keep(subject, state, backlog.addSubject(subject, purged));
    endAging(subject, purged);
    return response(purged.firstId());
  }

  private void endAging(Subject subject, SubjectState state) {
    long agingId = agingId(subject);
    boolean hasMaxAge = retention.limits(subject, settings(subject)).maxAgeSeconds() > 0;
    long lastAgingId = sweepsMaxAge() ? state.lastId() : agingId;
    if (agingId != 0 && (lastAgingId < state.firstId() || !hasMaxAge)) {
      aging.put(subject, 0L);
    }
  }

  /** Applies a subject's retention policy. */
  private void retain(Subject subject) {
    SubjectState state = known(subject);
    RetentionPolicy policy = retention.policy(subject);
    if (state == null || policy == null || retention.isPaused()) {
      return;
    }
    // A bulk delete is possible only if this entry has not changed the subject, because all
    // affected rows must already be in the store.
    boolean isStored = !subjects.containsKey(subject);
    SubjectSettings own = settings(subject);
    RetentionPlan plan =
        RetentionPlan.of(
            new KnownSubject(subject, state, own),
            policy,
            groupEdits,
            backlog.state(),
            retention,
            nowMillis);
    SubjectState after =
        limits.enforce(
            subject, own.orElse(policy.limits()), limits.purged(subject, state, plan.upToId()));
    if (after.firstId() > state.firstId()) {
      keep(subject, state, backlog.addSubject(subject, after));
      if (sweepsMaxAge()) {
        endAging(subject, after);
      }
    }
    if (isStored && removesLocally() && after.firstId() > after.lastId() && after.isRemovalDue()) {
      removeAll(subject, subject(subject));
    }
    Retention raised =
        isStored && plan.forgets()
            ? withFloor(subject, policy, state.highestUsedId(subject, retention))
            : null;
    if (raised != null) {
      subjects.put(subject, subject(subject));
      forgotten.add(subject);
      if (isTiered) {
        backlog.addForgotten(subject, state);
      }
      retention = raised;
      work.forgotten(subject);
      endAging(subject, after);
    } else if (RetentionPlan.mayOutliveMaxAge(after, policy, retention) && agingId(subject) == 0) {
      subjects.put(subject, subject(subject));
      aging.put(subject, after.lastId());
    }
  }

  private @Nullable Retention withFloor(Subject subject, RetentionPolicy policy, long id) {
    if (view.level() < FeatureLevel.ISOLATION) {
      return retention.withFloor(policy.subjects(), id);
    }
    String prefix =
        tenantPrefixes.stream().filter(subject.name()::startsWith).findFirst().orElse("");
    boolean getsOwnFloor =
        prefix.isEmpty()
            && id - Math.max(retention.floor(subject), backlog.state().idFloor())
                > MAX_SHARED_FLOOR_STEP;
    return retention.withTenantFloor(
        getsOwnFloor ? SubjectPattern.only(subject) : policy.subjects(), prefix, id);
  }

  /**
   * Removes all of a subject's messages from the store, taking their count and size from the
   * subject state.
   */
  private void removeAll(Subject subject, SubjectState state) {
    SubjectState.Stored stored = state.stored();
    removed.add(
        new RemovedRange(
            subject,
            state.number(),
            state.kept().removedId() + 1,
            state.lastId(),
            stored.messages(),
            stored.bytes()));
    subjects.put(
        subject, state.without(stored.messages(), stored.bytes()).removedUpTo(state.lastId()));
    removals.add(subject);
  }

  private Outcome delete(DeleteSubject delete) {
    Subject subject = delete.subject();
    SubjectState state = known(subject);
    if (state == null || state.isDeleted()) {
      return NOT_DONE;
    }
    keep(subject, state, limits.purged(subject, state, Long.MAX_VALUE).deleted());
    aging.put(subject, 0L);
    return set(subject, SubjectSettings.DEFAULT);
  }

  private Outcome markRemoved(MarkRemoved mark) {
    SubjectState state = known(mark.subject());
    if (state == null || !backlog.isOpen() || !range.contains(mark.subject())) {
      return Outcome.NO_IDS;
    }
    long fromId = state.kept().removedId() + 1;
    long toId = Math.min(mark.upToId(), state.firstId() - 1);
    if (isTiered) {
      tier.remove(mark.subject(), state, toId);
      removals.add(mark.subject());
    } else if (toId >= fromId) {
      subjects.put(mark.subject(), state.removedUpTo(toId));
      removed.add(new RemovedRange(mark.subject(), state.number(), fromId, toId, 0, 0));
      removals.add(mark.subject());
    }
    return Outcome.NO_IDS;
  }

  private Outcome evict(Evict evict) {
    SubjectState state = known(evict.subject());
    if (state != null && isTiered && range.contains(evict.subject())) {
      tier.evict(evict, state);
      removals.add(evict.subject());
    }
    return Outcome.NO_IDS;
  }

  private static Outcome response(long id) {
    return new Outcome(new long[] {id}, new int[0]);
  }

  /** Adds a reserved ID range, replacing the shorter range that it extends, if any. */
  private void add(ReservedRange run) {
    reserved.put(new RangeStart(run.subject(), run.fromId()), run);
  }

  private List<ReservedRange> newRuns(Subject subject) {
    return reserved.values().stream().filter(run -> run.subject().equals(subject)).toList();
  }

  private SubjectSettings settings(Subject subject) {
    SubjectSettings changed = newSettings.isEmpty() ? null : newSettings.get(subject);
    return changed == null ? view.settings(subject) : changed;
  }

  private long agingId(Subject subject) {
    Long changed = aging.get(subject);
    return changed == null ? view.agingId(subject) : changed;
  }

  private Outcome adopt(AdoptSubjects adopt) {
    if (isEmbedded()) {
      backlog.adopt(adopt.incarnation());
    } else if (isUntouched()) {
      backlog.adopt(adopt.incarnation());
      adopt.subjects().forEach(this::adopt);
    }
    return Outcome.NO_IDS;
  }

  private void adopt(AdoptedSubject adopted) {
    ArchivedSubject known = adopted.known();
    Subject subject = known.subject();
    SubjectState before = subject(subject);
    long reservedFrom = adopted.continued() ? before.head().reservedFrom() : 0;
    long messages =
        adopted.continued() ? before.kept().messages() : known.lastId() - known.firstId() + 1;
    for (ReservedRange run : adopted.reserved()) {
      add(run);
      reservedFrom = run.toId() == known.lastId() ? run.fromId() : reservedFrom;
      messages -= Math.max(0, run.toId() - Math.max(run.fromId(), known.firstId()) + 1);
    }
    SubjectState after =
        SubjectState.adopted(before.number(), known, reservedFrom, messages, nowMillis);
    subjects.put(
        subject,
        backlog.state().incarnation().isOfRecovery()
            ? RecoveryRules.withGaps(after, before, adopted.reserved())
            : after);
    if (!adopted.continued()) {
      newSettings.put(subject, known.settings());
      limits.mark(subject, known.lastId(), known.bytes());
      removals.add(subject);
      if (known.settings().maxAgeSeconds() > 0) {
        aging.put(subject, known.lastId());
      }
    }
  }

  private Outcome open(OpenArchive open) {
    if (isEmbedded()) {
      // Enable archiving only at the end of the entry, so that all commands in the entry follow the
      // same rules.
      enablesArchive = backlog.hasIncarnation();
    } else if (isUntouched()) {
      backlog.open(open.incarnation());
    }
    return Outcome.NO_IDS;
  }

  /**
   * Returns whether the shard has been running without an archive. A shard that is created with an
   * archive initializes the archive while still at feature level 1.
   */
  private boolean isEmbedded() {
    return !backlog.isOpen() && view.level() >= FeatureLevel.ISOLATION;
  }

  /**
   * Returns whether this log has not assigned any ID yet, meaning that all existing subjects were
   * imported from the archive.
   */
  private boolean isUntouched() {
    return !backlog.isOpen() && (lastSubjectNumber == 0 || backlog.hasIncarnation());
  }

  private Outcome markArchived(MarkArchived mark) {
    for (BacklogRange run : backlog.archivedUpTo(mark.upToIndex())) {
      if (!run.isForgotten()) {
        subjects.put(run.subject(), subject(run.subject()).withArchived(run));
      }
    }
    return Outcome.NO_IDS;
  }

  private SubjectState subject(Subject subject) {
    SubjectState state = known(subject);
    return state == null ? newSubject(subject, ++lastSubjectNumber) : state;
  }

  private SubjectState newSubject(Subject subject, long number) {
    SubjectState state =
        SubjectState.first(number, nowMillis)
            .above(Math.max(backlog.state().idFloor(), retention.floor(subject)));
    return isTiered ? state.tiered(false) : state;
  }

  private @Nullable SubjectState known(Subject subject) {
    SubjectState state = subjects.get(subject);
    return state == null ? view.subject(subject) : state;
  }

  private @Nullable KeyState key(KeyName name) {
    NewKey added = keys.get(name);
    return added == null ? view.key(name.subject(), name.key(), nowMillis) : added.state();
  }

  private final class SubjectsOfGroups implements GroupRules.Subjects {
    @Override
    public SubjectState state(Subject subject) {
      SubjectState state = known(subject);
      return state == null ? newSubject(subject, 0) : state;
    }

    @Override
    public long reserveId(Subject subject) {
      return reserve(subject, 1);
    }

    @Override
    public Map<Subject, SubjectState> changed() {
      return subjects;
    }
  }

  private record KeyName(Subject subject, String key) {}

  private record RangeStart(Subject subject, long fromId) {}
}
