package org.raftbroker.systemtests.scale;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;

/**
 * The work that a cluster with the database tier does per second.
 *
 * @param rate the messages that are published and consumed; 0 if the cluster is idle
 * @param queries the reads and writes in Cassandra's message tables
 * @param transactions the transactions in PostgreSQL
 * @param walBytes the growth of PostgreSQL's WAL, without full page images
 * @param cpuMillis the CPU time of all brokers, without their JIT compilers
 */
public record DatabaseLoad(
    int subjects,
    int rate,
    double queries,
    double transactions,
    double walBytes,
    double cpuMillis) {
  private static final String ROW = "%9s %10s %11s %15s %13s %10s";

  /** Ten times the subjects may cost this much more, because of cache misses and deeper indexes. */
  private static final double MAX_GROWTH = 2;

  // What an idle cluster's counts vary by.
  private static final double REQUEST_TOLERANCE = 2;
  private static final double WAL_TOLERANCE = 2_048;
  private static final double CPU_TOLERANCE = 20;

  /** Returns a finding for each cost that follows the number of subjects. */
  public List<String> growthFrom(DatabaseLoad small) {
    List<String> findings = new ArrayList<>();
    check("Cassandra queries", small.queries, queries, REQUEST_TOLERANCE, findings);
    check("PostgreSQL transactions", small.transactions, transactions, REQUEST_TOLERANCE, findings);
    check("WAL bytes", small.walBytes, walBytes, WAL_TOLERANCE, findings);
    check("CPU milliseconds", small.cpuMillis, cpuMillis, CPU_TOLERANCE, findings);
    return findings;
  }

  private void check(
      String what, double small, double large, double tolerance, List<String> findings) {
    if (large > MAX_GROWTH * small + tolerance) {
      findings.add(
          "at %s messages per second, the %s per second grow with the subjects, from %s to %s"
              .formatted(rate, what, rounded(small), rounded(large)));
    }
  }

  public static String table(List<DatabaseLoad> rows) {
    return ROW.formatted(
            "subjects", "messages/s", "queries/s", "transactions/s", "WAL bytes/s", "CPU ms/s")
        + rows.stream().map(row -> "\n" + row.row()).collect(Collectors.joining());
  }

  private String row() {
    return ROW.formatted(
        subjects,
        rate,
        rounded(queries),
        rounded(transactions),
        Math.round(walBytes),
        rounded(cpuMillis));
  }

  private static String rounded(double value) {
    return String.format(Locale.ROOT, "%.1f", value);
  }
}
