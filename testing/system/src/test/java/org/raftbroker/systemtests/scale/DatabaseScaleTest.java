package org.raftbroker.systemtests.scale;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.systemtests.support.Shell.run;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.parallel.Isolated;

/** Runs the database part of {@code ./dev scale} in miniature. */
@Tag("system")
@Tag("slow")
@Isolated // it measures CPU time
@EnabledOnOs(OS.LINUX)
class DatabaseScaleTest {
  /** Regression test: each change rewrote a page of the metadata snapshot. */
  @Test
  void workDoesNotFollowTheNumberOfSubjects() throws Exception {
    assertThat(run("./dev scale --subjects 40000"))
        .endsWith("40000 subjects with the databases, findings 0: PASS");
  }
}
