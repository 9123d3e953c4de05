package org.raftbroker.systemtests.runner;

import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.snakeyaml.engine.v2.api.Dump;
import org.snakeyaml.engine.v2.api.DumpSettings;
import org.snakeyaml.engine.v2.api.Load;
import org.snakeyaml.engine.v2.api.LoadSettings;
import org.snakeyaml.engine.v2.common.FlowStyle;

/**
 * Builds the nodes' YAML configuration.
 *
 * @param storage the YAML that connects a node to the databases; empty for embedded storage
 * @param certificates the output directory of {@code brokerctl certs}, if the cluster is secured
 */
record NodeSettings(Plan plan, String storage, Optional<Path> certificates) {
  /** Forces frequent snapshots, so a node with a new disk must catch up from a snapshot. */
  private static final String SMALL_LOG = "raft: {logMemoryBytes: 16MiB, snapshotEveryBytes: 1MiB}";

  private static final String SECURITY =
      "security: {certificates: '%1$s', clientAuthorities: '%1$s/clients.crt'}";

  /** Returns the YAML for a node that runs the current build. */
  String of(int n) {
    return merge(
        List.of(
            ofPreviousRelease(n), plan.preset == null ? "" : plan.preset.settings, plan.settings));
  }

  /** Returns the YAML for the previous release, omitting preset and command-line settings. */
  String ofPreviousRelease(int n) {
    return merge(
        List.of(
            storage,
            plan.commonSettings,
            certificates.map(all -> SECURITY.formatted(all.resolve("nodes/n" + n))).orElse(""),
            plan.faults.contains(Fault.POWER) ? SMALL_LOG : "",
            plan.forgetAfterSeconds == 0
                ? ""
                : "limits: {idempotencyWindow: %ss}".formatted(plan.forgetAfterSeconds)));
  }

  /** Merges YAML documents key by key. A later value replaces an earlier value. */
  static String merge(List<String> documents) {
    Object merged = Map.of();
    for (String document : documents) {
      Object parsed = new Load(LoadSettings.builder().build()).loadFromString(document);
      merged = parsed == null ? merged : merge(merged, parsed);
    }
    DumpSettings style = DumpSettings.builder().setDefaultFlowStyle(FlowStyle.BLOCK).build();
    return merged.equals(Map.of()) ? "" : new Dump(style).dumpToString(merged);
  }

  private static Object merge(Object earlier, Object later) {
    if (earlier instanceof Map<?, ?> base && later instanceof Map<?, ?> changes) {
      Map<Object, Object> merged = new LinkedHashMap<>(base);
      changes.forEach((key, value) -> merged.merge(key, value, NodeSettings::merge));
      return merged;
    }
    return later;
  }
}
