package org.raftbroker.systemtests;

import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestFactory;

/** The image and the manifests for Kubernetes. Each has a script that also runs alone. */
@Tag("system")
@Tag("slow")
class DeploymentTest {
  @TestFactory
  Stream<DynamicTest> theImageRunsAClusterOfContainers() throws Exception {
    return Shell.checksOf("docker/check");
  }

  @TestFactory
  Stream<DynamicTest> theManifestsMatchTheirSchemasAndEachOther() throws Exception {
    return Shell.checksOf("deploy/validate");
  }
}
