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
 * fills the disk, the node deletes the file so that it can still take part in elections and purge
 * messages. Not thread-safe.
 */
final class Ballast {
  private static final Logger log = LoggerFactory.getLogger(Ballast.class);

  /**
   * The amount by which the ballast file grows at a time. Small writes avoid delaying the log's
   * fsyncs.
   */
  private static final int STEP_BYTES = 1 << 20;

  /**
   * How long the disk must stay full before the ballast is deleted. The delay lets a program that
   * is filling the disk fail first, instead of consuming the freed space.
   */
  static final long TIMEOUT_MILLIS = 2_000;

  /**
   * The delay before creating the ballast on a disk with plenty of space. Short-lived nodes
   * therefore never write the file.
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

  /**
   * Deletes the ballast file if the disk stays full, and grows the file while there is enough free
   * space.
   */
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
      // Write random bytes, because a file system may compress zeros.
      ThreadLocalRandom.current().nextBytes(step);
      Files.write(file.toPath(), step, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
    }
  }
}
