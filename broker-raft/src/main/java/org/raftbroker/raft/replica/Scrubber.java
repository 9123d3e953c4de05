package org.raftbroker.raft.replica;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.Peers;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.consensus.ReplicaDirectory;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.StoreException;
import org.raftbroker.storage.SubjectState.Head;
import org.raftbroker.time.BackgroundTask;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads every SST file of this node's stores once a day, at a throttled rate, to detect corruption
 * in rarely read messages while other replicas can still repair it. Also compares the running
 * checksum of each subject with those of the other replicas. Runs on a dedicated thread.
 */
public final class Scrubber implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(Scrubber.class);

  private static final Duration PERIOD = Duration.ofDays(1);
  private static final Duration RETRY = Duration.ofMinutes(5);

  /** The timeout for a full scrub, long enough to read 8 TB. */
  private static final Duration TIMEOUT = Duration.ofDays(7);

  /** The delay before the first scrub, which avoids the heavy disk load right after startup. */
  private static final Duration FIRST_DELAY = Duration.ofHours(1);

  /**
   * The scrub rate limit, a small fraction of any disk's read throughput. Scrubbing 1 TB takes 17
   * hours.
   */
  private static final long BYTES_PER_SECOND = 16 << 20;

  private static final int PAGE_SUBJECTS = 500;
  private static final long RESPONSE_SECONDS = 5;

  private final String selfId;
  private final List<? extends Replica> replicas;
  private final List<ReplicatedShard> shards;
  private final ReplicaDirectory directory;
  private final Peers peers;
  private final Scheduler thread;

  /** A replica to scrub. */
  public interface Replica {
    int number();

    boolean serves();

    /** Returns the store's SST files, which the store may replace at any time. */
    List<Path> tables() throws IOException;

    /** Verifies an SST file. If it is corrupt, takes the replica out of service and throws. */
    void verify(Path table);

    /** Takes the replica out of service, because its store is corrupt. */
    void damaged(StoreException damage);
  }

  public Scrubber(
      String selfId,
      List<? extends Replica> replicas,
      List<ReplicatedShard> shards,
      ReplicaDirectory directory,
      Peers peers,
      Scheduler scheduler) {
    this.thread = scheduler.fork("scrub", 1);
    this.selfId = selfId;
    this.replicas = replicas;
    this.shards = shards;
    this.directory = directory;
    this.peers = peers;
  }

  /** Schedules a shard's periodic scrub. */
  public void start(int shard) {
    later(
        thread.tasks().register("scrub", shard).withTimeout(TIMEOUT).withDeadline(TIMEOUT),
        shard,
        FIRST_DELAY);
  }

  private void later(BackgroundTask task, int shard, Duration delay) {
    thread.schedule(
        delay,
        () -> {
          AtomicBoolean isDone = new AtomicBoolean();
          task.run(() -> isDone.set(check(shard) || !directory.replicas(shard).contains(selfId)));
          if (isDone.get()) {
            task.onOutcome();
          }
          later(task, shard, isDone.get() ? PERIOD : RETRY);
        });
  }

  /**
   * Verifies one shard's files, and compares its checksums with the other replicas. Returns false
   * if the replica is out of service, so that the check is incomplete.
   */
  public boolean check(int shard) throws IOException, InterruptedException {
    if (!replicas.get(shard).serves()) {
      return false;
    }
    readTables(replicas.get(shard));
    compareSubjects(replicas.get(shard), shards.get(shard));
    return replicas.get(shard).serves();
  }

  private static void readTables(Replica replica) throws IOException, InterruptedException {
    for (Path table : replica.tables()) {
      if (!replica.serves()) {
        return;
      }
      long bytes = Files.exists(table) ? Files.size(table) : 0;
      try {
        replica.verify(table);
      } catch (StoreException e) {
        if (e.isDamage()) {
          // This is not a scrub failure. The replica is quarantined, and reports the corruption
          // itself.
          return;
        }
        throw e;
      }
      TimeUnit.MILLISECONDS.sleep(bytes * 1_000 / BYTES_PER_SECOND);
    }
  }

  private void compareSubjects(Replica replica, ReplicatedShard shard) throws InterruptedException {
    List<String> others = directory.others(shard.number(), selfId);
    String last = "";
    while (replica.serves()) {
      List<KnownSubject> page = shard.reader().subjects("", last, PAGE_SUBJECTS);
      if (page.isEmpty()) {
        return;
      }
      List<Map<Subject, Head>> headsElsewhere = new ArrayList<>();
      for (String other : others) {
        headsElsewhere.add(heads(other, shard.number(), last));
      }
      for (KnownSubject known : page) {
        compare(replica, known, headsElsewhere);
      }
      last = page.getLast().subject().name();
    }
  }

  private Map<Subject, Head> heads(String member, int shard, String afterName)
      throws InterruptedException {
    Map<Subject, Head> heads = new HashMap<>();
    try {
      for (KnownSubject subject :
          peers
              .replica(member, shard)
              .subjects("", afterName, PAGE_SUBJECTS)
              .get(RESPONSE_SECONDS, TimeUnit.SECONDS)) {
        heads.put(subject.subject(), subject.state().head());
      }
    } catch (ExecutionException | TimeoutException | RuntimeException e) {
      log.atDebug()
          .setCause(e)
          .addKeyValue("member", member)
          .log("cannot fetch subject heads for comparison");
    }
    return heads;
  }

  /**
   * Compares a subject's checksum across replicas. This replica is considered corrupt if two other
   * replicas agree on a different checksum. With only one other comparable replica, it is
   * impossible to tell which is correct.
   */
  private static void compare(
      Replica replica, KnownSubject known, List<Map<Subject, Head>> headsElsewhere) {
    Head own = known.state().head();
    Map<Integer, Integer> votes = new HashMap<>();
    votes.put(own.checksum(), 1);
    for (Map<Subject, Head> heads : headsElsewhere) {
      Head other = heads.get(known.subject());
      // Compare checksums only with replicas that have the same head ID.
      if (other != null && other.id() == own.id() && other.messageId() == own.messageId()) {
        votes.merge(other.checksum(), 1, Integer::sum);
      }
    }
    if (votes.size() == 1) {
      return;
    }
    String what =
        String.format(
            "the checksum of \"%s\" at id %s differs between replicas", known.subject(), own.id());
    if (votes.values().stream().anyMatch(count -> count > votes.get(own.checksum()))) {
      replica.damaged(new StoreException(what, new IOException("outvoted"), true));
    } else {
      log.atError()
          .addKeyValue("shard", replica.number())
          .addKeyValue("problem", what)
          .log("replicas differ; compare them with brokerctl verify");
    }
  }

  @Override
  public void close() {
    thread.close();
  }
}
