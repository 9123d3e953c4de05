package org.raftbroker.systemtests.history;

import java.util.EnumMap;
import java.util.List;
import java.util.Map;

/**
 * The result of checking a history.
 *
 * @param findings violated guarantees, at most {@value Findings#SHOWN_PER_KIND} per kind
 * @param countByKind the total number of findings per kind, including omitted findings
 * @param acknowledged publishes with at least one acknowledgement
 * @param uncertain publishes that ended without a definite outcome
 * @param delivered messages delivered to subscribers
 * @param fetched fetches that returned a message
 */
public record Verdict(
    List<Finding> findings,
    Map<Finding.Kind, Integer> countByKind,
    long acknowledged,
    long uncertain,
    long delivered,
    long fetched) {

  public Verdict {
    findings = List.copyOf(findings);
    countByKind = Map.copyOf(countByKind);
  }

  public int count(Finding.Kind kind) {
    return countByKind.getOrDefault(kind, 0);
  }

  @Override
  public String toString() {
    StringBuilder text =
        new StringBuilder()
            .append(acknowledged)
            .append(" acknowledged, ")
            .append(uncertain)
            .append(" uncertain, ")
            .append(delivered)
            .append(" delivered, ")
            .append(fetched)
            .append(" fetched");
    if (findings.isEmpty()) {
      return text.append("; no violations").toString();
    }
    Map<Finding.Kind, Integer> counts = new EnumMap<>(Finding.Kind.class);
    counts.putAll(countByKind);
    text.append("; broken promises: ").append(counts);
    findings.forEach(finding -> text.append("\n  ").append(finding));
    return text.toString();
  }
}
