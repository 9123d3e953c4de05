package org.raftbroker.cli.dev;

import java.io.IOException;
import java.nio.file.Path;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.raftbroker.backup.Backup;
import org.raftbroker.backup.BackupException;
import org.raftbroker.backup.Repository;
import org.raftbroker.backup.RestorePoint;
import org.raftbroker.backup.Verifier;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.StartAtConverter;

/**
 * The settings for restoring a local cluster from a backup.
 *
 * @param section the section to add to the node configuration, in YAML
 * @param time the restore timeout
 */
record DevRestore(int shards, String section, Duration time) {
  private static final DevRestore NONE = new DevRestore(1, "", Duration.ZERO);

  /**
   * Verifies the backup and returns the restore settings. Without this check, the nodes would wait
   * for a corrupt backup to be repaired.
   */
  static DevRestore of(LocalCluster cluster, @Nullable String backups, @Nullable String until) {
    if (backups == null) {
      if (until != null) {
        throw Failure.usage("--until requires --restore");
      }
      return NONE;
    }
    if (cluster.exists()) {
      throw Failure.usage(
          "--restore requires empty nodes; choose another --dir, or use 'dev down --delete'");
    }
    try (Repository repository = Repository.at(backups)) {
      RestorePoint point = repository.point(until == null ? null : time(until));
      Backup backup = repository.backup(point.backup());
      List<String> damage = new Verifier(repository).damage(backup, point.until());
      if (!damage.isEmpty()) {
        throw new BackupException(damage.get(0) + "; see 'brokerctl backup verify'");
      }
      String from =
          backups.startsWith("s3:") ? backups : Path.of(backups).toAbsolutePath().toString();
      return new DevRestore(
          backup.firstShards(),
          "restore:\n  from: '%s'\n  until: '%s'\n"
              .formatted(from.replace("'", "''"), point.until()),
          Duration.ofHours(6));
    } catch (IOException e) {
      throw new Failure("BACKUP", "", BackupException.text(e), ExitCode.REJECTED);
    }
  }

  private static Instant time(String text) {
    try {
      return StartAtConverter.time(text);
    } catch (IllegalArgumentException | DateTimeException e) {
      throw Failure.usage("--until '%s' is not %s".formatted(text, StartAtConverter.TIMES));
    }
  }
}
