package org.raftbroker.simulation;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.proto.peer.Attach;
import org.raftbroker.proto.peer.DispatchRequest;
import org.raftbroker.proto.peer.DispatchResponse;
import org.raftbroker.proto.peer.DispatchedBatch;
import org.raftbroker.proto.peer.DispatchedMessage;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.GroupChanges;

/**
 * Checks leader responses and client observations against the guarantees of docs/guides/groups.md.
 * It tracks messages and dead letters from the log, and reads only durable leases from the engine's
 * cursors.
 */
final class Checker {
  private static final long MOMENT_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

  private static final long PULLED_BITS = 3;

  /** The subjects that have ever had a dead letter. */
  final Set<String> subjectsWithDeadLetters = new TreeSet<>();

  private final World world;
  private final Set<Long> pulledTokens = new HashSet<>();
  private final Map<String, SortedMap<Long, StoredMessage>> messages = new TreeMap<>();
  private final Map<ByteString, Long> idByBody = new HashMap<>();
  private final Map<String, Long> purgedIds = new HashMap<>();
  private final Map<String, GroupSettings> groups = new TreeMap<>();
  private final Map<Long, String> groupNames = new HashMap<>();
  private final Map<Job, History> histories = new HashMap<>();
  private final Map<Long, Grant> grants = new HashMap<>();
  private final Map<String, Long> firstIds = new HashMap<>();
  private final Map<Long, String> groupsByEpoch = new HashMap<>();
  private final Map<Job, StoredMessage> resent = new LinkedHashMap<>();
  private final Map<Integer, String> leaders = new HashMap<>();
  private final Map<Object, Holder> holders = new HashMap<>();
  // The dead letter IDs, keyed by group and subject.
  private final Map<List<String>, Set<Long>> deadLetters = new HashMap<>();
  // The active pauses, keyed by group and shard.
  private final Map<List<Object>, Pause> pauses = new HashMap<>();
  // The assigned IDs by publish call number, per process and subject.
  private final Map<List<Object>, NavigableMap<Long, Long>> idsByCall = new HashMap<>();
  private long latestMillis;
  private boolean clocksWereWrong;

  /** A message to be processed by a specific group. */
  private record Job(String group, String subject, long id) {
    Job(String group, Lease lease) {
      this(group, lease.getSubject(), lease.getId());
    }
  }

  private static final class History {
    int starts;

    /** How often this job failed in a handler or was the only job running in its worker. */
    int evidence;

    /** Whether a handler has finished the job, or the job is a dead letter. */
    boolean finished;

    /** Whether the settlement was confirmed to a worker. */
    boolean confirmed;

    int confirmedFailures;
    boolean wasResent;
    boolean wasPulled;

    /** Whether a handler has asked to dead-letter the job. */
    boolean givenUp;

    int attempt;
    long attemptBeganNanos;
  }

  private static final class Grant {
    final long leaseNanos;
    final boolean isDurable;
    long untilNanos;

    /** The grant's violation, reported on delivery because a stale grant may never arrive. */
    @Nullable Violation violation;

    Grant(long leaseMillis, boolean isDurable, long nowNanos) {
      this.leaseNanos = TimeUnit.MILLISECONDS.toNanos(leaseMillis);
      this.isDurable = isDurable;
      this.untilNanos = nowNanos + leaseNanos;
    }
  }

  private static final class Pause {
    final long sinceNanos;
    long grantedNanos = Long.MAX_VALUE;

    Pause(long sinceNanos) {
      this.sinceNanos = sinceNanos;
    }
  }

  private record Holder(Lease lease, String worker) {}

  Checker(World world) {
    this.world = world;
  }

  // -- the cluster

  void elected(int shard, String node) {
    world.trace(node, "leads shard", shard);
    leaders.put(shard, node);
  }

  void clockShowed(long millis) {
    latestMillis = Math.max(latestMillis, millis);
    clocksWereWrong |= millis != world.millis();
  }

  /**
   * Records a committed entry for a store with the given hash range. Changes to subjects outside
   * the range are ignored.
   */
  void committed(int shard, HashRange range, Changes changes) {
    world.trace("shard", shard, "commits", changes.logIndex());
    for (StoredMessage message : changes.messages()) {
      world.trace("  message", message.subject(), message.id());
      Violation.unless(
          range.contains(message.subject()), "a message is in the wrong shard", message.subject());
      Violation.unless(
          idByBody.put(body(message), message.id()) == null,
          "a publish is applied twice",
          message.subject(),
          message.id());
      Violation.unless(
          of(message.subject().name()).put(message.id(), message) == null,
          "an ID is assigned twice",
          message.subject(),
          message.id());
    }
    changes
        .groups()
        .groups()
        .values()
        .forEach(changed -> changed.ifPresent(group -> changed(shard, group)));
    changes.groups().cursors().forEach(this::recordVisibilityTimeouts);
    changes
        .groups()
        .deadLetters()
        .forEach((key, letter) -> {
          if (!range.contains(key.subject())) {
            return;
          }
          Job job =
              new Job(
                  requireNonNull(groupNames.get(key.groupId())), key.subject().name(), key.id());
          letter.ifPresentOrElse(
              stored -> deadLettered(job, stored), () -> lettersOf(job).remove(job.id));
        });
    for (GroupChanges.Resent each : changes.groups().resent()) {
      if (each.message() != null) {
        resent(
            new Job(
                requireNonNull(groupsByEpoch.get(each.key().epoch())),
                each.key().subject().name(),
                each.fromId()),
            each.message());
      }
    }
    changes.subjects().entrySet().stream()
        .filter(changed -> range.contains(changed.getKey()))
        .forEach(changed -> keptFrom(changed.getKey(), changed.getValue().firstId()));
  }

  /**
   * Records the leases of {@code Pull} calls. Their expiry counts as an attempt, even if a fault
   * has kept the message from the caller.
   */
  private void recordVisibilityTimeouts(GroupChanges.CursorKey key, Cursor cursor) {
    cursor
        .open(0)
        .filter(
            open -> (open.token() & PULLED_BITS) == PULLED_BITS && pulledTokens.add(open.token()))
        .forEach(open -> {
          History history =
              history(
                  new Job(
                      requireNonNull(groupsByEpoch.get(key.epoch())),
                      key.subject().name(),
                      open.id()));
          history.evidence++;
          history.wasPulled = true;
        });
  }

  private void resent(Job job, StoredMessage message) {
    world.trace("  resent", job);
    resent.put(job, message);
    History before = history(job);
    History again = new History();
    // Remember the resend, because responses to earlier attempts may still be in flight.
    again.wasResent = before.finished;
    again.evidence = before.evidence;
    histories.put(job, again);
  }

  /** Checks that only an operator or an age limit removes messages that a group still needs. */
  private void keptFrom(Subject subject, long firstId) {
    long before = Objects.requireNonNullElse(firstIds.put(subject.name(), firstId), 0L);
    for (StoredMessage removed :
        of(subject.name()).subMap(Math.min(before, firstId), firstId).values()) {
      groups.forEach((group, settings) ->
          Violation.unless(
              !SubjectPattern.of(settings.getSubjects(0)).matches(subject)
                  || isFinished(group, removed),
              "an unsettled message is removed",
              new Job(group, subject.name(), removed.id())));
    }
  }

  private void changed(int shard, Group group) {
    groupNames.put(group.id(), group.name());
    groupsByEpoch.put(group.epoch(), group.name());
    if (group.settings().getPaused()) {
      pauses.putIfAbsent(List.of(group.name(), shard), new Pause(world.nanos()));
    } else {
      pauses.remove(List.of(group.name(), shard));
    }
  }

  private void deadLettered(Job job, LogDeadLetter letter) {
    world.trace("  dead letter", job);
    History history = history(job);
    Violation.unless(
        history.givenUp || letter.getAttempts() == settings(job.group).getMaxAttempts(),
        "a dead letter has attempts left",
        job);
    history.finished = true;
    lettersOf(job).add(job.id);
    subjectsWithDeadLetters.add(job.subject);
    Violation.unless(
        history.givenUp || letter.getAttempts() <= history.evidence,
        "a message is blamed without evidence",
        job);
  }

  /** Checks a frame at the moment when a leader sends it. */
  void dispatched(Node leader, Attach attach, DispatchResponse frame) {
    if (frame.hasRefusal()) {
      return;
    }
    String group = attach.getWorker().getGroup();
    for (DispatchedBatch batch : frame.getBatchesList()) {
      Lease first = batch.getMessages(0).getLease();
      world.trace(
          leader.id,
          "grants",
          new Job(group, first),
          "x",
          batch.getMessagesCount(),
          "attempt",
          first.getAttempt(),
          "to",
          attach.getWorker().getName());
      // Start the lease now: a pause between the grant and its frame also extends the lease.
      Grant grant = new Grant(batch.getLeaseMillis(), attach.getDurable(), world.nanos());
      grants.put(first.getToken(), grant);
      if (batch.getAlone() && !attach.getWorker().getReportsStart()) {
        history(new Job(group, first)).evidence++;
      }
      if (leader.id.equals(leaders.get(attach.getShard()))) {
        checkBatch(leader, group, batch);
        checkNotPaused(group, attach.getShard());
        continue;
      }
      try {
        checkBatch(leader, group, batch);
      } catch (Violation ifReceived) {
        grant.violation = ifReceived;
      }
    }
  }

  private void checkBatch(Node leader, String group, DispatchedBatch batch) {
    batch.getMessagesList().forEach(message -> checkGrant(leader, group, message));
    Lease first = batch.getMessages(0).getLease();
    if (!settings(group).getUnordered()) {
      for (StoredMessage earlier : of(first.getSubject()).headMap(first.getId()).values()) {
        Violation.unless(
            isFinished(group, earlier),
            "a message overtakes an earlier one",
            new Job(group, first),
            earlier.id());
      }
    }
  }

  /** Records the lease renewals that reach the current leader before the lease expires. */
  void arrived(Node node, int shard, DispatchRequest request) {
    for (Settlement settlement : request.getSettlementsList()) {
      Grant grant = grant(settlement.getLease().getToken());
      if (settlement.getAction() == Settlement.Action.EXTEND
          && node.id.equals(leaders.get(shard))
          && grant.untilNanos > world.nanos()) {
        grant.untilNanos = world.nanos() + grant.leaseNanos;
      }
    }
  }

  private void checkGrant(Node leader, String group, DispatchedMessage granted) {
    long token = granted.getLease().getToken();
    Job job = new Job(group, granted.getLease());
    int attempt = granted.getLease().getAttempt();
    StoredMessage stored = resent.getOrDefault(job, of(job.subject).get(job.id));
    Violation.unless(
        attempt <= history(job).evidence + 1, "a message is blamed without evidence", job, attempt);
    Violation.unless(
        stored != null && granted.getMessage().equals(ByteString.copyFrom(stored.frame())),
        "a worker receives a message that was never published",
        job);
    Violation.unless(!history(job).confirmed, "a settled message returns", job);
    Violation.unless(
        attempt > history(job).confirmedFailures, "a failed attempt is forgotten", job, attempt);
    Violation.unless(
        attempt <= settings(group).getMaxAttempts(),
        "a message has too many attempts",
        job,
        attempt);
    // A durable lease is sent after its commit, and the clock may have been set back by then.
    long grantMillis =
        requireNonNull(grants.get(token)).isDurable
            ? Math.max(leader.millis(), latestMillis)
            : leader.millis();
    Violation.unless(
        MessageFrame.deliverAtMillis(requireNonNull(stored).frame()) <= grantMillis,
        "a delayed message is early",
        job);
    Violation.unless(
        !settings(group).getStopOnDeadLetter()
            || lettersOf(job).stream().noneMatch(id -> id < job.id),
        "a stopped subject continues",
        job);
    History history = history(job);
    if (attempt > history.attempt) {
      long waitedMillis =
          TimeUnit.NANOSECONDS.toMillis(world.nanos() - history.attemptBeganNanos) + 1;
      Violation.unless(
          clocksWereWrong
              || history.wasPulled
              || waitedMillis >= settings(group).getRetryMinMillis(),
          "a retry is early",
          job,
          attempt);
      history.attempt = attempt;
      history.attemptBeganNanos = world.nanos();
    }
  }

  /**
   * Checks that no leases are granted for a paused group. Tolerates one burst of simultaneous
   * grants, because a suspended leader may dispatch before it sees the committed pause.
   */
  private void checkNotPaused(String group, int shard) {
    Pause pause = pauses.get(List.of(group, shard));
    if (pause != null && world.nanos() - pause.sinceNanos > MOMENT_NANOS) {
      pause.grantedNanos = Math.min(pause.grantedNanos, world.nanos());
      Violation.unless(
          world.nanos() - pause.grantedNanos < MOMENT_NANOS, "a paused group continues", group);
    }
  }

  // -- clients

  void created(String group, GroupSettings settings) {
    groups.put(group, settings);
  }

  /** Returns the ID of the message with this body, or 0 if it was never stored. */
  long idOf(ByteString body) {
    return idByBody.getOrDefault(body, 0L);
  }

  void published(NewMessage message, long id) {
    StoredMessage stored = of(message.subject().name()).get(id);
    Violation.unless(
        stored != null && body(stored).equals(message.body()),
        "an acknowledged publish is lost",
        message.subject(),
        id);
  }

  /** Checks the ID that was returned for a process's {@code call}-th publish. */
  void responded(SimulatedProcess process, long call, Subject subject, long id) {
    NavigableMap<Long, Long> ids =
        idsByCall.computeIfAbsent(List.of(process, subject), absent -> new TreeMap<>());
    ids.put(call, id);
    Map.Entry<Long, Long> before = ids.lowerEntry(call);
    Map.Entry<Long, Long> after = ids.higherEntry(call);
    Violation.unless(
        (before == null || before.getValue() < id) && (after == null || after.getValue() > id),
        "a publish overtakes an earlier one",
        subject,
        id);
  }

  /** Records a purge request, after which messages up to the given ID may be missing. */
  void purging(String subject, long upToId) {
    purgedIds.merge(subject, upToId, Math::max);
  }

  /** Records that a worker has received a lease, and relies on it until {@link #releasing}. */
  void holding(String group, String worker, Lease lease) {
    Grant own = grant(lease.getToken());
    if (own.violation != null) {
      throw own.violation;
    }
    if (!isValid(own, lease)) {
      return;
    }
    Holder other = holders.put(exclusive(group, lease), new Holder(lease, worker));
    Violation.unless(
        other == null
            || other.lease.getToken() == lease.getToken()
            || !isValid(grant(other.lease.getToken()), other.lease),
        "two workers hold the same",
        new Job(group, lease),
        worker,
        other == null ? "" : other.worker);
  }

  /** Returns whether a grant still holds. Clock skew or message removal voids a durable lease. */
  private boolean isValid(Grant grant, Lease lease) {
    return grant.untilNanos > world.nanos()
        && !(grant.isDurable && (clocksWereWrong || isGone(lease.getSubject(), lease.getId())));
  }

  private boolean isGone(String subject, long id) {
    StoredMessage message = of(subject).get(id);
    return message == null ? id < firstIds.getOrDefault(subject, 0L) : mayBeRemoved(message);
  }

  void releasing(String group, String worker, Lease lease) {
    holders.computeIfPresent(
        exclusive(group, lease),
        (key, holder) ->
            holder.lease.getToken() == lease.getToken() && holder.worker.equals(worker)
                ? null
                : holder);
  }

  /** Returns the key of the resource that only one worker may hold at a time. */
  private Object exclusive(String group, Lease lease) {
    return settings(group).getUnordered()
        ? new Job(group, lease)
        : List.of(group, lease.getSubject());
  }

  void beginning(String group, Lease lease) {
    history(new Job(group, lease)).starts++;
  }

  /** Returns how often a handler has started processing a message. */
  int starts(String group, String subject, long id) {
    return history(new Job(group, subject, id)).starts;
  }

  void settling(String group, Settlement settlement) {
    History history = history(new Job(group, settlement.getLease()));
    history.finished |= settlement.getAction() == Settlement.Action.ACK;
    if (settlement.getAction() == Settlement.Action.RETRY
        || settlement.getAction() == Settlement.Action.START) {
      history.evidence++;
    }
    history.givenUp |= settlement.getAction() == Settlement.Action.DEAD_LETTER;
  }

  void confirmed(String group, Settlement settlement) {
    History history = history(new Job(group, settlement.getLease()));
    if (history.wasResent) {
      return;
    }
    switch (settlement.getAction()) {
      case ACK, DEAD_LETTER -> history.confirmed = true;
      case RETRY ->
          history.confirmedFailures =
              Math.max(history.confirmedFailures, settlement.getLease().getAttempt());
      default -> {}
    }
  }

  /** Checks a message that follows {@code previousId} in a subscription. */
  void received(StoredMessage message, long previousId) {
    SortedMap<Long, StoredMessage> all = of(message.subject().name());
    StoredMessage stored = all.get(message.id());
    Violation.unless(
        stored != null && body(stored).equals(body(message)),
        "a subscriber receives a message that was never published",
        message.subject(),
        message.id());
    Violation.unless(
        message.id() > previousId, "a subscription goes back", message.subject(), message.id());
    all.subMap(previousId + 1, message.id())
        .values()
        .forEach(missed ->
            Violation.unless(
                isUnreadable(missed), "a subscription has a gap", missed.subject(), missed.id()));
  }

  boolean haveSameTime(String subject, long id, long otherId) {
    return LongStream.of(id, otherId)
            .map(each ->
                MessageFrame.publishedAtMillis(requireNonNull(of(subject).get(each)).frame()))
            .distinct()
            .count()
        == 1;
  }

  // -- liveness checks

  List<String> subjects() {
    return List.copyOf(messages.keySet());
  }

  long head(String subject) {
    return of(subject).isEmpty() ? 0 : of(subject).lastKey();
  }

  /** Returns whether a subject has a message after this ID that cannot have been removed. */
  boolean hasMessageAfter(String subject, long id) {
    return hasMessageBetween(subject, id, Long.MAX_VALUE);
  }

  /** Like {@link #hasMessageAfter}, for the messages up to {@code toId}. */
  boolean hasMessageBetween(String subject, long id, long toId) {
    return of(subject).tailMap(id + 1).values().stream()
        .anyMatch(message -> message.id() <= toId && !isUnreadable(message));
  }

  /** Returns the messages that a group has not finished. */
  List<String> unfinished() {
    List<String> unfinished = new ArrayList<>();
    groups.forEach((group, settings) ->
        messages.values().stream()
            .flatMap(byId -> byId.values().stream())
            .filter(message ->
                SubjectPattern.of(settings.getSubjects(0)).matches(message.subject())
                    && !isFinished(group, message))
            .forEach(
                message -> unfinished.add(group + " " + message.subject() + "#" + message.id())));
    resent.forEach((job, message) -> {
      if (!isFinished(job.group, message)) {
        unfinished.add("resent " + job);
      }
    });
    return unfinished;
  }

  private boolean isFinished(String group, StoredMessage message) {
    return history(new Job(group, message.subject().name(), message.id())).finished
        || mayBeRemoved(message);
  }

  private boolean isUnreadable(StoredMessage message) {
    return mayBeRemoved(message)
        || message.id() < firstIds.getOrDefault(message.subject().name(), 0L);
  }

  private boolean mayBeRemoved(StoredMessage message) {
    return message.isExpiredAt(latestMillis)
        || message.id() <= purgedIds.getOrDefault(message.subject().name(), 0L);
  }

  private SortedMap<Long, StoredMessage> of(String subject) {
    return messages.computeIfAbsent(subject, absent -> new TreeMap<>());
  }

  private History history(Job job) {
    return histories.computeIfAbsent(job, absent -> new History());
  }

  private Set<Long> lettersOf(Job job) {
    return deadLetters.computeIfAbsent(List.of(job.group, job.subject), absent -> new HashSet<>());
  }

  private Grant grant(long token) {
    return requireNonNull(grants.get(token));
  }

  private GroupSettings settings(String group) {
    return requireNonNull(groups.get(group));
  }

  static ByteString body(StoredMessage message) {
    return MessageFrame.decode(message.frame()).getBody();
  }
}
