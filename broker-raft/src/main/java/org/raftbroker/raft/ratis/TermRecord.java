package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Properties;
import java.util.zip.CRC32C;
import org.apache.ratis.io.CorruptedFileException;
import org.raftbroker.raft.replica.DurableFiles;

/**
 * The highest term in which a replica has voted or led. A replica that forgot its term could vote
 * twice, and two leaders in the same term could each acknowledge different messages under the same
 * IDs.
 *
 * <p>Ratis stores the term and vote in its own file, without a checksum, and does not fsync the
 * directory. This class therefore persists the term before another node learns of the vote, and
 * restores it before Ratis starts. The vote itself need not be restored, because Ratis casts no
 * second vote in the same term after a restart.
 */
final class TermRecord {
  private static final String TERM = "term";
  private static final String VOTE = "votedFor";
  private static final String CHECKSUM = "checksum";
  private static final long UNREADABLE = -1;

  private final Path file;

  // Guarded by "this".
  private long recorded = -1;

  TermRecord(Path file) {
    this.file = file;
  }

  /**
   * Durably records the given term, unless the same or a higher term is already recorded. Blocks
   * until the record is durable.
   */
  synchronized void atLeast(long term) throws IOException {
    if (term <= recorded) {
      return;
    }
    Properties properties = new Properties();
    properties.setProperty(TERM, Long.toString(term));
    properties.setProperty(CHECKSUM, checksum(Long.toString(term)));
    DurableFiles.write(file, properties, "The highest term in which this replica voted or led.");
    recorded = term;
  }

  /**
   * Restores the term in Ratis' own file if that file is corrupt, missing, or too old.
   *
   * @param lastLogTerm term of the last entry in the replica's log; 0 if the log is empty
   * @throws CorruptedFileException if the term cannot be found anywhere
   */
  synchronized void restore(Path groupDirectory, long lastLogTerm) throws IOException {
    Path ratisFile = ratisFile(groupDirectory);
    long known = read(ratisFile, false);
    long term = read(file, true);
    if (Files.exists(file) && term == UNREADABLE && known == UNREADABLE) {
      throw new CorruptedFileException(
          ratisFile.toFile(), "the replica's persisted term is missing");
    }
    // Treat a missing term record as term 0, because a replica without a record has never voted.
    long needed = Math.max(Math.max(lastLogTerm, known), Math.max(term, 0));
    if (known < needed || !DurableFiles.read(ratisFile).containsKey(VOTE)) {
      writeForRatis(groupDirectory, needed);
    }
    atLeast(needed);
  }

  static void writeForRatis(Path groupDirectory, long term) throws IOException {
    Properties properties = new Properties();
    properties.setProperty(TERM, Long.toString(term));
    properties.setProperty(VOTE, "");
    DurableFiles.write(ratisFile(groupDirectory), properties, "");
  }

  private static Path ratisFile(Path groupDirectory) {
    return groupDirectory.resolve("current").resolve("raft-meta");
  }

  /** Returns the term in a file; {@link #UNREADABLE} if the file is missing or corrupt. */
  private static long read(Path file, boolean isChecked) throws IOException {
    Properties properties;
    try {
      properties = DurableFiles.read(file);
    } catch (CharacterCodingException | IllegalArgumentException e) {
      return UNREADABLE; // corrupt: not valid text
    }
    String term = properties.getProperty(TERM, "");
    boolean isRight = !isChecked || checksum(term).equals(properties.getProperty(CHECKSUM));
    return isRight && term.matches("[0-9]{1,18}") ? Long.parseLong(term) : UNREADABLE;
  }

  private static String checksum(String term) {
    CRC32C crc = new CRC32C();
    crc.update(term.getBytes(StandardCharsets.US_ASCII));
    return Long.toHexString(crc.getValue());
  }
}
