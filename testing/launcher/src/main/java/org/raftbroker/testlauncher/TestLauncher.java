package org.raftbroker.testlauncher;

import java.io.PrintStream;
import java.nio.file.Path;
import java.util.List;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.TestDescriptor;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.PostDiscoveryFilter;
import org.junit.platform.launcher.TagFilter;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/**
 * Runs the tests of one module for {@code ./test}. Progress goes to standard output, and the tests'
 * own output to standard error.
 */
public final class TestLauncher {
  private TestLauncher() {}

  /**
   * Takes the arguments {@code OUTPUT_DIRECTORY TAG_EXPRESSION TEST...}, and exits with 0 even if
   * tests fail.
   */
  public static void main(String[] args) {
    PrintStream progress = System.out;
    System.setOut(System.err);
    run(
        List.of(args).subList(2, args.length),
        args[1],
        new ResultRecorder(Path.of(args[0]), progress));
    System.exit(0); // a test that has timed out may still be running
  }

  /**
   * Runs the tests that match a tag expression.
   *
   * @param tests qualified class names, each optionally followed by {@code #METHOD}, in which
   *     {@code *} matches any text
   */
  static void run(List<String> tests, String tags, ResultRecorder recorder) {
    PostDiscoveryFilter methods = test -> FilterResult.includedIf(isSelected(test, tests));
    LauncherFactory.create()
        .execute(
            LauncherDiscoveryRequestBuilder.request()
                .selectors(
                    tests.stream()
                        .map(test -> DiscoverySelectors.selectClass(test.split("#", 2)[0]))
                        .toList())
                .filters(TagFilter.includeTags(tags), methods)
                .build(),
            recorder);
  }

  private static boolean isSelected(TestDescriptor test, List<String> tests) {
    if (!(test.getSource().orElse(null) instanceof MethodSource method)) {
      return true;
    }
    return tests.stream()
        .map(selector -> selector.split("#", 2))
        .filter(parts ->
            (method.getClassName() + "$").startsWith(parts[0] + "$")) // includes nested classes
        .anyMatch(parts ->
            parts.length == 1 || method.getMethodName().matches(parts[1].replace("*", ".*")));
  }
}
