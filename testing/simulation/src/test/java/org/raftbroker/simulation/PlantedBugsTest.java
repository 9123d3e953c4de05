package org.raftbroker.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Mutation tests: each changes one expression in the production code, compiles it, and expects a
 * seed to fail with the right message.
 */
@Tag("slow")
final class PlantedBugsTest {
  private static final String DISPATCH =
      "broker-engine/src/main/java/org/raftbroker/engine/queue/dispatch/";

  private static final String PUBLISH_RULES =
      "broker-raft/src/main/java/org/raftbroker/raft/apply/PublishRules";

  private static final String STEP_RULES =
      "broker-raft/src/main/java/org/raftbroker/raft/apply/StepRules";

  private static final String CLUSTER = "broker-cluster/src/main/java/org/raftbroker/cluster/";
  private static final String REPLICAS = CLUSTER + "replica/ReplicaController";
  private static final String POSITIONS = CLUSTER + "replica/FollowerPositions";

  private static final String DRIVERS = "broker-raft/src/main/java/org/raftbroker/raft/control/";
  private static final String MEMBERSHIP =
      "broker-server/src/main/java/org/raftbroker/server/membership/Membership";

  enum Bug {
    GOSSIP_LEAVE_REMOVES(
        MEMBERSHIP,
        "return scaledAway.stream()",
        "return reportedById.keySet().stream().filter(id -> reportedById.get(id) == Presence.LEFT)",
        "gossip removes a member",
        3),
    DRAIN_LOWERS_REDUNDANCY(
        CLUSTER + "metadata/ClusterMap",
        "Math.max(placement.size(), replicas())",
        "placement.size()",
        "drops below its replication factor",
        1),
    SILENT_UNDER_REPLICATION(
        CLUSTER + "health/NodeHealth",
        "serving.size() < map.replicas()",
        "false",
        "an under-replicated cluster reports no problem",
        1),
    ONLY_THE_MAP_HAS_ADDRESSES(
        CLUSTER + "address/AddressEntry",
        "verified != null ? verified :",
        "mapped != null ? mapped : verified != null ? verified :",
        "does not converge",
        2),
    DISK_IS_NOT_VERIFIED(
        CLUSTER + "address/AddressEntry",
        "!hasExpectedDisk(responder)",
        "false",
        "a stranger is taken for a member",
        5),
    LEADERSHIP_WITHOUT_CONTACT(
        DRIVERS + "LeadershipDriver",
        "isCandidate && hasContact",
        "isCandidate",
        "a node that is cut off",
        9),
    QUORUM_OF_THE_PLACEMENT(
        CLUSTER + "health/ClusterHealth",
        "voters = shard.voters()",
        "voters = shard.wanted()",
        "a quorum is reported as lost",
        3),

    EARLY_VOTER_REMOVAL(
        CLUSTER + "leadership/ShardHealth",
        "!report.isCatchingUp()",
        "true",
        "before its replacement has caught up",
        1),
    DELETION_WITHOUT_A_LEADER(
        REPLICAS, "&& isRemoved(seen)", "", "the last good copy is deleted", 23),
    DEPOSED_LEADER_IS_TRUSTED(
        REPLICAS, "group.committedIndex() >= appliedIndex", "true", "a voter loses its log", 3),
    UNCHECKED_COPY_SIZE(REPLICAS, "needed.getAsLong() <= usable", "true", "a copy does not fit", 1),
    SILENT_WAIT_FOR_SPACE(
        REPLICAS,
        "throw new TimeoutException(blocked.reason());",
        "",
        "a stuck cluster reports no problem",
        5),
    REPLACEMENT_WITHOUT_A_MAJORITY(
        REPLICAS,
        "healthy > voters.size() / 2",
        "true",
        "a replica that a recovery may need is discarded",
        18),
    REPLACEMENT_IGNORES_FREE_SPACE(
        CLUSTER + "leadership/SnapshotFit",
        "return BESIDE;",
        "return replicaBytes > copyBytes / 2 ? INSTEAD : BESIDE;",
        "replaced although it can catch up",
        1),
    NO_LOG_FOR_AN_ABSENT_REPLICA(
        POSITIONS,
        ": Math.max(firstIndex, firstCheapIndex)",
        ": Long.MAX_VALUE",
        "a short absence costs a snapshot",
        1),
    NEW_LEADER_DROPS_THE_LOG(
        POSITIONS,
        "first = Math.min(first, firstCheapIndex);",
        "",
        "a short absence costs a snapshot",
        1),
    BOOTSTRAP_IGNORES_LATER_MEMBERS(
        CLUSTER + "bootstrap/Bootstrap", "(discovery.withData())", "()", "two cluster IDs", 12),
    SPLIT_DURING_A_MOVE(
        CLUSTER + "split/SplitController",
        ".equals(Set.copyOf(placement))",
        ".containsAll(placement)",
        "a shard splits while it moves",
        25),
    FINALIZATION_BY_ONE_MEMBER(
        CLUSTER + "metadata/ClusterMap", ".min()", ".max()", "an upgrade excludes a member", 3),
    CLOCK_JUMP_IS_ADOPTED(
        CLUSTER + "clock/ClusterTime",
        "step <= SMALL_STEP.toMillis()",
        "true",
        "follows a wrong clock",
        3),
    NO_LEADERSHIP_REQUEST(
        CLUSTER + "leadership/LeadershipController",
        "&& keepsUp",
        "&& false",
        "does not converge",
        2),
    NO_WAIT_FOR_WORKERS(
        DISPATCH + "Sessions",
        "return awaited.isEmpty();",
        "return true;",
        "two workers hold the same",
        3),
    WORKERS_RELY_FOR_TOO_LONG(
        DISPATCH + "LeaderTerm",
        "SESSION_NANOS = TimeUnit.SECONDS.toNanos(10)",
        "SESSION_NANOS = TimeUnit.SECONDS.toNanos(2)",
        "two workers hold the same",
        8),
    SETTLED_LEASES_ARE_NOT_STATED(
        "broker-engine/src/main/java/org/raftbroker/engine/queue/PendingSettlements",
        "OUTCOMES.contains(settlement.getAction())",
        "false",
        "a planned election ends a lease",
        206),
    EVERY_DEATH_COUNTS(
        DISPATCH + "Leases", "!batch.countsAsAttempt()", "false", "blamed without evidence", 11),
    NO_DEATH_COUNTS(
        DISPATCH + "Leases", "!batch.countsAsAttempt()", "true", "kills workers forever", 132),
    RETENTION_IGNORES_A_GROUP(
        "broker-storage/src/main/java/org/raftbroker/storage/RetentionPlan",
        "lowWatermark() - 1",
        "lowWatermark()",
        "an unsettled message is removed",
        3),
    CONFIRMED_BEFORE_THE_COMMIT(
        DISPATCH + "SettleResults",
        "results = new SettleStatus[count];",
        "results = new SettleStatus[count]; all.complete(java.util.Collections.nCopies(count, SettleStatus.SETTLED));",
        "a settled message returns|a failed attempt is forgotten",
        11),
    A_RETRY_HAS_NO_NAME(
        "broker-raft/src/main/java/org/raftbroker/raft/write/GroupCommit",
        "new Submission(origin, nextSequence++, command)",
        "new Submission(Submission.NO_ORIGIN, 0, command)",
        "a publish is applied twice",
        5),
    A_GAP_SKIPS_A_MESSAGE(
        DISPATCH + "BatchReader",
        "skip(queue, id, foundId - 1)",
        "skip(queue, id, foundId)",
        "a message overtakes|work is not finished",
        1),
    THE_WAIT_NEVER_ENDS(
        DISPATCH + "Sessions", "&& !term.isNew()", "&& false", "work is not finished", 2),
    ONE_ATTEMPT(
        DISPATCH + "Leases",
        "lease.getAttempt() >= cursors.group().settings().getMaxAttempts()",
        "true",
        "a dead letter has attempts left",
        1),
    NO_BACKOFF(DISPATCH + "Cursors", "group.backoffMillis(attempt)", "0", "a retry is early", 1),
    NO_PAUSE(
        DISPATCH + "GroupQueue",
        "!group().settings().getPaused() &&",
        "",
        "a paused group continues",
        3),
    TIMERS_ARE_NOT_READ(
        DISPATCH + "UnorderedQueue",
        "TimerReads(cursor.timers().nextDueMillis())",
        "TimerReads(TimerReads.NEVER)",
        "work is not finished",
        14),
    RETENTION_IGNORES_TIMERS(
        "broker-model/src/main/java/org/raftbroker/group/Cursor",
        "Math.min(firstId(), timers.firstId())",
        "firstId()",
        "an unsettled message is removed",
        9),
    NO_STOP(
        DISPATCH + "OrderedQueue", "cursor.isStopped() ||", "", "a stopped subject continues", 2),
    SUBJECTS_HAVE_NO_LIMIT(
        DISPATCH + "MemoryBudget", "2 * freeBytes", "(1L << 30)", "too many subjects", 16),
    A_NEW_SHARD_DOES_NOT_WAIT(
        "broker-raft/src/main/java/org/raftbroker/raft/write/SplitHandOff",
        "child.awaitsParent = true;",
        "",
        "a publish overtakes",
        47),
    A_PATTERN_MISSES_A_SPLIT(
        "broker-engine/src/main/java/org/raftbroker/engine/subscription/pattern/PatternSubscription",
        "range(range.number()).equals(range)",
        "true",
        "a subscription goes back",
        2),
    LEASES_STAY_AT_THE_PARENT(
        "broker-engine/src/main/java/org/raftbroker/engine/queue/ShardLink",
        "batches.moveTo(child.batches, child::owns);",
        "",
        "two workers hold the same",
        28),
    FOREIGN_WORK_COUNTS(
        "broker-raft/src/main/java/org/raftbroker/raft/apply/SplitRules",
        "groups.counts(group).backlog -= state.backlog(cursor);",
        "",
        "not the sums over its subjects",
        2),
    A_LOST_ROW_COUNTS_AS_EXPIRED(
        "broker-raft/src/main/java/org/raftbroker/raft/read/ArchiveReads",
        "lost.isEmpty()",
        "true",
        "a message overtakes|a subscription has a gap",
        40),
    AN_APPEND_LOSES_A_MESSAGE(
        PUBLISH_RULES,
        "next : message.rest()",
        "next : message.rest().stream().limit(2).toList()",
        "an append is partial",
        2),
    A_STALE_WRITER_WINS(
        PUBLISH_RULES,
        "Math.max(lostEnd, state.head().messageId())",
        "lostEnd",
        "two appends win",
        2),
    A_READ_HAS_NO_BARRIER(
        "broker-engine/src/main/java/org/raftbroker/engine/subscription/SubscribedSubject",
        ".bounds(subject, upToDate)",
        ".bounds(subject, false)",
        "a read is short",
        6),
    A_PATTERN_READ_HAS_NO_BARRIER(
        "broker-engine/src/main/java/org/raftbroker/engine/subscription/pattern/PatternReader",
        "shard\n          .local()\n          .readBarrier()",
        "completedFuture(0)",
        "a read is short",
        2),
    A_RELEASED_MESSAGE_IS_FORGOTTEN(
        DISPATCH + "UnorderedQueue",
        "id < newId && cursor.unsettled(id) != null",
        "false",
        "neither new, taken nor returned",
        9),
    A_LEASED_MESSAGE_IS_FREE(
        DISPATCH + "Leases",
        "leases.forEach(lease -> queue.take(lease.getId()));",
        "",
        "a leased message can be granted again|a message has two leases",
        1),
    SETTLED_SUBJECTS_STAY_PENDING(
        STEP_RULES, "groups.unschedule(group, subject);", "", "pending work without a backlog", 1),
    A_RESUMED_TIMER_STAYS(
        STEP_RULES, "timers.remove(cursor, timer);", "", "is open and deferred", 9),
    OLD_EPOCHS_ARE_ADMITTED(
        PUBLISH_RULES,
        "return publisher.epoch() >= latest;",
        "return true;",
        "stored behind a later one",
        5),
    CLOSED_WORKERS_STAY(DISPATCH + "Workers", "each.remove();", "", "memory is not freed", 1);

    private final String source;
    private final String right;
    private final String wrong;
    private final String failure;
    private final long seed;

    /**
     * The seed is the last one known to detect the bug. It is tried first, which saves a search.
     */
    Bug(String source, String right, String wrong, String failure, long seed) {
      this.seed = seed;
      this.source = source;
      this.right = right;
      this.wrong = wrong;
      this.failure = failure;
    }
  }

  @ParameterizedTest
  @EnumSource
  void simulationDetectsPlantedBug(Bug bug, @TempDir Path directory)
      throws IOException, ReflectiveOperationException {
    compile(bug, directory);

    Object search =
        new BuggyClasses(directory)
            .loadClass(FirstFailure.class.getName())
            .getConstructor(boolean.class, String.class, long.class)
            .newInstance(
                Stream.of(CLUSTER, DRIVERS, MEMBERSHIP).anyMatch(bug.source::startsWith),
                bug.failure,
                bug.seed);

    assertThat(String.valueOf(((Supplier<?>) search).get())).containsPattern(bug.failure);
  }

  private static void compile(Bug bug, Path directory) throws IOException {
    Path original = Path.of("../..", bug.source + ".java");
    String text = Files.readString(original);
    assertThat(text).as("the place for the bug").containsOnlyOnce(bug.right);
    Path changed =
        Files.writeString(
            directory.resolve(original.getFileName()), text.replace(bug.right, bug.wrong));
    int status =
        ToolProvider.getSystemJavaCompiler()
            .run(
                null,
                null,
                null,
                "-proc:none",
                "-cp",
                System.getProperty("java.class.path"),
                "-d",
                directory.toString(),
                changed.toString());
    assertThat(status).as("the compiler's exit code").isZero();
  }

  /**
   * Tries the recorded seed and then 1,000 others, until a failure matches a pattern. Prints each
   * failure with its seed. A bug may break several rules, and any timing change can affect which
   * violation occurs first.
   */
  public record FirstFailure(boolean isControl, String pattern, long recordedSeed)
      implements Supplier<String> {
    @Override
    public String get() {
      for (long seed :
          LongStream.concat(LongStream.of(recordedSeed), LongStream.rangeClosed(1, 1_000))
              .distinct()
              .toArray()) {
        Throwable failure =
            (isControl ? Plane.CONTROL : Plane.DATA).run(seed, line -> {}).failure();
        if (failure != null) {
          System.out.println("seed " + seed + ": " + failure);
          if (Pattern.compile(pattern).matcher(failure.toString()).find()) {
            return failure.toString();
          }
        }
      }
      return "no seed breaks that rule";
    }
  }

  /** Reloads the production classes, replacing those that exist in the given directory. */
  private static final class BuggyClasses extends ClassLoader {
    private final Path directory;

    BuggyClasses(Path directory) {
      super(PlantedBugsTest.class.getClassLoader());
      this.directory = directory;
    }

    @Override
    protected Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
      if (!name.startsWith("org.raftbroker.") || name.startsWith("org.raftbroker.proto.")) {
        return super.loadClass(name, resolve);
      }
      Class<?> loaded = findLoadedClass(name);
      return loaded != null ? loaded : findClass(name);
    }

    @Override
    protected Class<?> findClass(String name) throws ClassNotFoundException {
      String file = name.replace('.', '/') + ".class";
      Path buggy = directory.resolve(file);
      try (InputStream in =
          Files.exists(buggy) ? Files.newInputStream(buggy) : getResourceAsStream(file)) {
        byte[] code = in.readAllBytes();
        return defineClass(name, code, 0, code.length);
      } catch (IOException e) {
        throw new ClassNotFoundException(name, e);
      }
    }
  }
}
