package org.raftbroker.systemtests.packaging;

import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.raftbroker.systemtests.support.Program;
import org.raftbroker.systemtests.support.Shell;

/**
 * Tests the container image and the Kubernetes manifests. Each has a script that can also be run
 * standalone.
 */
@Tag("system")
@Tag("slow")
class DeploymentTest {
  @TestFactory
  Stream<DynamicTest> theImageRunsAClusterOfContainers() throws Exception {
    return Shell.checksOf("docker/check");
  }

  @Test
  void manifestsAreValidAndConsistent() throws Exception {
    String output = Shell.run("deploy/validate");

    Program.skipUnless(!output.contains("skipped"), "more tools for deploy/validate:\n" + output);
  }
}
