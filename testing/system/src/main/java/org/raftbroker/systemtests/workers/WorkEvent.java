package org.raftbroker.systemtests.workers;

/**
 * An event that a worker recorded for a lease.
 *
 * @param nanos the event time from {@link System#nanoTime}, which all processes on a machine share
 */
public record WorkEvent(long nanos, int worker, Kind kind, String subject, long id, int attempt) {
  public enum Kind {
    BEGAN,
    SUCCEEDED,
    FAILED,
    /** The broker confirmed the settlement {@code ACK}. */
    SETTLED,
    /** The worker's process was killed; the lease is empty. */
    KILLED
  }

  String line() {
    return nanos + " " + worker + " " + kind + " " + subject + " " + id + " " + attempt + "\n";
  }

  static WorkEvent parse(String line) {
    String[] words = line.split(" ", -1);
    return new WorkEvent(
        Long.parseLong(words[0]),
        Integer.parseInt(words[1]),
        Kind.valueOf(words[2]),
        words[3],
        Long.parseLong(words[4]),
        Integer.parseInt(words[5]));
  }
}
