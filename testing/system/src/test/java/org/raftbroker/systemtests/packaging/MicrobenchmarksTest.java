package org.raftbroker.systemtests.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.raftbroker.systemtests.support.Shell;

/** Tests the JMH benchmarks, which the Maven build does not compile. */
@Tag("system")
@Tag("slow")
class MicrobenchmarksTest {
  @Test
  void compileAndRun() throws Exception {
    assertThat(Shell.run("./dev jmh -f 0 -wi 0 -i 1 -r 10ms")).contains("EntryBenchmark.apply");
  }
}
