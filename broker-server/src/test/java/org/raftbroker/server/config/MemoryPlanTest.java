package org.raftbroker.server.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.config.MemoryPlan;

final class MemoryPlanTest {
  @ParameterizedTest
  @CsvSource({"216, 168, false", "216, 168, true", "1194, 1194, false", "8192, 8192, true"})
  void budgetsFitTheHeapAndDirectMemory(long heapMebibytes, long oldMebibytes, boolean hasArchive) {
    long heap = heapMebibytes << 20;
    long old = oldMebibytes << 20;
    long defaults =
        MemoryPlan.defaultLog(heap)
            + MemoryPlan.defaultTail(heap)
            + MemoryPlan.defaultPublishes(heap);
    long advisable = MemoryPlan.maxAdvisableSettings(heap, old);
    for (long settings : List.of(17L << 20, defaults, advisable, MemoryPlan.maxSettings(heap))) {
      MemoryPlan plan = MemoryPlan.of(heap, old, settings, hasArchive);

      assertThat(
              settings
                  + plan.store()
                  + plan.groups()
                  + plan.payloads()
                  + plan.archive()
                  + plan.snapshots()
                  + plan.archiveReads()
                  + plan.readAhead()
                  + plan.connections()
                  + plan.calls())
          .isLessThanOrEqualTo(heap / 8 * 7)
          .isLessThan(settings <= advisable ? old : heap);
      assertThat(plan.calls() * 5 / 4 + plan.responses() * 3 / 2)
          .as("the hard limits, against the launcher's allowance for network buffers")
          .isLessThan(heap * 3 / 4);
    }
  }

  @Test
  void settingsBeyondTheOldGenerationDoNotStarveTheOtherBudgets() {
    long heap = 216 << 20;
    long old = 168 << 20;

    assertThat(MemoryPlan.of(heap, old, MemoryPlan.maxSettings(heap), true))
        .usingRecursiveComparison()
        .ignoringFields("settings")
        .isEqualTo(MemoryPlan.of(heap, old, MemoryPlan.maxAdvisableSettings(heap, old), true));
  }

  @Test
  void rejectsSettingsThatFitOnlySeparately(@TempDir Path directory) throws IOException {
    long bytes = Runtime.getRuntime().maxMemory() * 2 / 5;
    Path file =
        MinimalConfig.with(
            directory,
            "raft: {logMemoryBytes: " + bytes + "}\ndelivery: {tailBytes: " + bytes + "}\n");

    assertThatThrownBy(() -> NodeConfig.load(file, Map.of()))
        .hasMessageContaining("increase BROKER_MEMORY");
  }
}
