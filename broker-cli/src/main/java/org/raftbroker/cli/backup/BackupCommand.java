package org.raftbroker.cli.backup;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.NavigableSet;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;
import org.raftbroker.backup.Backup;
import org.raftbroker.backup.BackupException;
import org.raftbroker.backup.Repository;
import org.raftbroker.backup.Verifier;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.Json;
import org.raftbroker.cli.framework.Quantity;
import org.raftbroker.cli.framework.SizeConverter;
import org.raftbroker.cli.framework.TextTable;
import org.raftbroker.client.RetryPolicy;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.RecordBackupRequest;
import org.raftbroker.time.DaemonThreads;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParentCommand;

/** Creates and manages backups. */
@Command(
    name = "backup",
    description = {
      "Takes online backups of the whole cluster, and manages them.",
      "To restore a backup, start empty nodes with the restore.from setting, or see"
          + " 'dev up --restore'."
    })
public final class BackupCommand {
  private static final Duration MIN_INTERVAL = Duration.ofSeconds(10);

  /** How often a continuous backup reports its progress to the cluster. */
  private static final Duration REPORT_PERIOD = Duration.ofSeconds(10);

  private static final Duration GAP_CHECK_PERIOD = Duration.ofSeconds(1);

  /**
   * The minimum rate limit. At a lower rate, a node would discard an idle checkpoint between two
   * reads.
   */
  private static final long MIN_BYTES_PER_SECOND = 1 << 20;

  private static final String KEEP =
      "Recovery window before the latest backup, such as 7d. Backups with no restore"
          + " point in this window are deleted.";

  @ParentCommand CommandContext parent;

  static final class Target {
    @Parameters(
        paramLabel = "TARGET",
        description =
            "A directory, or s3://BUCKET/PREFIX with the standard AWS environment"
                + " variables: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION,"
                + " AWS_ENDPOINT_URL.")
    String location;

    Repository open() throws IOException {
      return Repository.at(location);
    }
  }

  static final class Plan {
    @Option(
        names = "--rate",
        paramLabel = "SIZE",
        converter = SizeConverter.class,
        defaultValue = "32MiB",
        description = "Maximum file copy rate in bytes per second; at least 1MiB. Default: 32MiB.")
    long bytesPerSecond;

    @Option(names = "--keep", paramLabel = "DURATION", description = KEEP)
    @Nullable Duration keep;

    @Option(
        names = "--follow",
        description =
            "Run until interrupted, and continuously back up the log for"
                + " point-in-time recovery.")
    boolean follow;

    @Option(
        names = "--every",
        paramLabel = "DURATION",
        description =
            "With --follow: the interval between backups, which limits how much of"
                + " the log a restore must replay. Default: 1h.")
    @Nullable Duration every;
  }

  @Command(
      description = {
        "Copies messages, idempotency keys, groups, dead letters, retention and the access policy.",
        "Uploads only files that are missing from TARGET, even after an interruption."
            + " Requires the 'backup' permission."
      })
  void create(@Mixin Target target, @Mixin Plan plan) throws IOException, InterruptedException {
    if (plan.bytesPerSecond < MIN_BYTES_PER_SECOND) {
      throw Failure.usage("--rate must be at least 1MiB");
    }
    if (plan.every != null && (!plan.follow || plan.every.compareTo(MIN_INTERVAL) < 0)) {
      throw Failure.usage("--every requires --follow and must be at least 10s");
    }
    try (Repository repository = target.open()) {
      BackupRun.Result first = backUp(repository, plan);
      if (plan.follow) {
        follow(repository, plan, first);
      } else {
        report(first.log());
        prune(repository, plan);
      }
    }
  }

  private BackupRun.Result backUp(Repository repository, Plan plan)
      throws IOException, InterruptedException {
    BackupNodes nodes = BackupNodes.find(parent.servers());
    BackupRun.Result result =
        new BackupRun(nodes, repository, plan.bytesPerSecond, parent.terminal)
            .create(plan.follow, plan.keep);
    parent.print(
        "backup %s: %s, of which %s were sent"
            .formatted(
                result.time(), Quantity.size(result.bytes()), Quantity.size(result.sentBytes())),
        Json.object(
            "time",
            result.time().toString(),
            "bytes",
            result.bytes(),
            "sentBytes",
            result.sentBytes()));
    parent.terminal.flush();
    return result;
  }

  private void prune(Repository repository, Plan plan) throws IOException {
    if (plan.keep != null) {
      deleteOld(repository, plan.keep);
    }
  }

  private void report(LogCopy log) throws InterruptedException {
    var request =
        RecordBackupRequest.newBuilder().setUntilMillis(log.storedUntil().toEpochMilli()).build();
    var _ = parent.servers().change(AdminGrpc.getRecordBackupMethod(), request, RetryPolicy.ALWAYS);
  }

  /**
   * Runs continuous backups, and retries after any failure. After each backup, the Raft logs are
   * copied continuously until the next backup is complete.
   */
  private void follow(Repository repository, Plan plan, BackupRun.Result first)
      throws InterruptedException {
    Duration every = plan.every == null ? Duration.ofHours(1) : plan.every;
    AtomicReference<LogCopy> current = new AtomicReference<>(first.log());
    DaemonThreads.start("report", () -> keepReporting(current));
    attempt(() -> prune(repository, plan));
    while (true) {
      LogCopy log = Objects.requireNonNull(current.get());
      long dueNanos = System.nanoTime() + every.toNanos();
      while (!log.hasGap() && System.nanoTime() - dueNanos < 0) {
        Thread.sleep(GAP_CHECK_PERIOD.toMillis()); // poll for log gaps, which are rare
      }
      while (log.equals(current.get())) {
        attempt(() -> {
          BackupRun.Result next = backUp(repository, plan);
          log.closeAfter(next.time());
          current.set(next.log());
          prune(repository, plan);
        });
      }
    }
  }

  private void keepReporting(AtomicReference<LogCopy> current) {
    try {
      while (true) {
        attempt(() -> report(Objects.requireNonNull(current.get())));
        Thread.sleep(REPORT_PERIOD.toMillis()); // throttle reports, which update the cluster map
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private interface Step {
    void run() throws IOException, InterruptedException;
  }

  /** Runs an action. On failure, prints a warning and backs off. */
  private void attempt(Step step) throws InterruptedException {
    try {
      step.run();
    } catch (IOException | Failure e) {
      String why = e instanceof IOException io ? BackupException.text(io) : e.getMessage();
      parent.terminal.note("warning: " + why + "; retrying");
      Thread.sleep(REPORT_PERIOD.toMillis()); // back off during an outage
    }
  }

  @Command(description = "Lists the backups and their restorable time ranges.")
  void list(@Mixin Target target) throws IOException {
    TextTable table = new TextTable("TIME,RESTORES UNTIL,CLUSTER,SHARDS,SIZE");
    try (Repository repository = target.open()) {
      for (Instant time : repository.requireTimes()) {
        try {
          list(repository.backup(time), table);
        } catch (BackupException.Damaged e) {
          parent.terminal.note("warning: " + e.getMessage());
        }
      }
    }
    if (!parent.json()) {
      table.take().forEach(parent.terminal::line);
    }
  }

  private void list(Backup backup, TextTable table) {
    String cluster = backup.manifest().getCluster();
    int shards = backup.manifest().getShardsCount();
    long bytes = Backup.bytes(backup.manifest());
    table.row(backup.time(), backup.until(), cluster, shards, Quantity.size(bytes));
    if (parent.json()) {
      parent.terminal.line(
          Json.line(
              Json.object(
                  "time", backup.time().toString(),
                  "until", backup.until().toString(),
                  "cluster", cluster,
                  "shards", shards,
                  "bytes", bytes)));
    }
  }

  @Command(
      description = {
        "Verifies the checksum of every file in every backup.",
        "Exits with 1 if a file is missing or corrupt."
      })
  int verify(@Mixin Target target) throws IOException {
    try (Repository repository = target.open()) {
      NavigableSet<Instant> times = repository.requireTimes();
      boolean isWritable = repository.leases().acquire(UUID.randomUUID().toString());
      try {
        Verifier verifier = new Verifier(repository);
        Set<Instant> withoutManifest = repository.timesWithoutManifest();
        times.addAll(withoutManifest);
        boolean isComplete = true;
        for (Instant time : times) {
          List<String> damage = verifier.damage(time);
          // Do not report a backup as corrupt if it was pruned during verification.
          if (damage.isEmpty()
              || withoutManifest.contains(time)
              || repository.times().contains(time)) {
            isComplete &= damage.isEmpty();
            printVerified(time, damage);
          }
        }
        if (!isComplete && isWritable) {
          verifier.markDamagedParts();
          parent.terminal.note("create a backup now; it will not share the corrupt files");
        } else if (!isComplete) {
          parent.terminal.note(
              "delete the altered files, because later backups would share them; then create a backup");
        }
        return isComplete ? ExitCode.OK : ExitCode.REJECTED;
      } finally {
        repository.leases().release();
      }
    }
  }

  private void printVerified(Instant time, List<String> damage) {
    parent.print(
        time + (damage.isEmpty() ? " ok" : " DAMAGED\n  " + String.join("\n  ", damage)),
        Json.object("time", time.toString(), "damage", damage));
    parent.terminal.flush();
  }

  @Command(description = "Deletes old backups and any files that the remaining backups do not use.")
  void prune(
      @Mixin Target target,
      @Option(names = "--keep", required = true, paramLabel = "DURATION", description = KEEP)
          Duration keep)
      throws IOException {
    try (Repository repository = target.open()) {
      deleteOld(repository, keep);
    }
  }

  private void deleteOld(Repository repository, Duration keep) throws IOException {
    if (repository.leases().isAnyHeld()) {
      parent.terminal.note(
          "not pruning: a verification is running, or a restore has read the target within the last hour");
    }
    repository
        .prune(keep, Instant.now())
        .forEach(time ->
            parent.print("deleted backup " + time, Json.object("deleted", time.toString())));
    parent.terminal.flush();
  }
}
