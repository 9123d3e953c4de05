package org.raftbroker.raft.health;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.concurrent.ThreadLocalRandom;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A placeholder file that reserves disk space, like CockroachDB's ballast file. If another program
 * fills the disk, the node deletes the file so that it can still elect a leader and purge. Not
 * thread-safe.
 */
final class Ballast {
  private static final Logger log = LoggerFactory.getLogger(Ballast.class);

  /** The file grows in steps, so that it does not delay the log's fsyncs. */
  private static final int STEP_BYTES = 1 << 20;

  /**
   * The delay before deleting the ballast. A program that is filling the disk would also consume
   * the freed space, but soon gives up.
   */
  static final long TIMEOUT_MILLIS = 2_000;

  /**
   * The delay before creating the ballast on a disk with plenty of space. Many nodes exit before
   * then.
   */
  private static final long DELAY_MILLIS = 5 * 60_000;

  private static final long MUCH_ROOM_RESERVES = 10;

  private final File file;
  private final DiskBudget budget;
  private long ageMillis;
  private long fullMillis;

  Ballast(Path file, DiskBudget budget) {
    this.file = file.toFile();
    this.budget = budget;
  }

  /** Deletes the file if the disk stays full, and lets it grow while the disk has room. */
  void adjust(long freeBytes, long millisSinceLast) throws IOException {
    fullMillis = freeBytes < budget.ballastBytes() / 2 ? fullMillis + millisSinceLast : 0;
    if (fullMillis >= TIMEOUT_MILLIS && Files.deleteIfExists(file.toPath())) {
      log.atWarn().addKeyValue("freeBytes", freeBytes).log("the disk is full; ballast deleted");
    }
    ageMillis += millisSinceLast;
    if (freeBytes > budget.reserveBytes() + budget.ballastBytes()
        && (freeBytes < MUCH_ROOM_RESERVES * budget.reserveBytes() || ageMillis > DELAY_MILLIS)
        && file.length() < budget.ballastBytes()) {
      byte[] step = new byte[STEP_BYTES];
      ThreadLocalRandom.current().nextBytes(step); // a file system may compress zeros
      Files.write(file.toPath(), step, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
    }
  }
}
