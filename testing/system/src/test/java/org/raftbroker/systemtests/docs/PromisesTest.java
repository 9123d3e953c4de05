package org.raftbroker.systemtests.docs;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.raftbroker.systemtests.support.Repository;

/** Checks the table of promises in the fault report, and CI's list of the tests in that table. */
class PromisesTest {
  private final List<Path> files = Repository.files();
  private final String promises = section("docs/reference/fault-report.md", "Promises");

  PromisesTest() throws IOException {}

  @Test
  void everyGuaranteeAndComponentHasARow() throws IOException {
    List<String> guarantees = findAll("(?m)^- \\*\\*([^.*]+)", section("README.md", "Guarantees"));
    List<String> components =
        findAll("(?m)^\\| (?!Component|-)(.+?) [(|]", section("README.md", "Architecture"));

    assertThat(guarantees).contains("Durability");
    assertThat(components).contains("Envoy");
    assertThat(findAll("(?m)^\\| (.+?) \\| `", promises).toString())
        .contains(guarantees)
        .contains(components);
  }

  @Test
  void everyRowNamesExistingTests() {
    assertThat(findAll("(?m)^\\| (?!Promise |-).+? \\|(.*)", promises))
        .isNotEmpty()
        .allSatisfy(cell ->
            assertThat(findAll("`(.+?)`", cell))
                .isNotEmpty()
                .allSatisfy(test -> assertThat(exists(test)).as(test).isTrue()));
  }

  @Test
  void ciRunsExactlyTheTestsInTheTable() throws IOException {
    List<String> inTable = findAll("`(.+?)`", String.join("\n", findAll("(?m)^(\\|.*)", promises)));
    List<String> inCi =
        findAll(
            "(?m)^([^#\n].*)", Files.readString(Repository.ROOT.resolve("testing/promised-tests")));

    assertThat(inCi).doesNotHaveDuplicates().hasSameElementsAs(inTable);
  }

  @Test
  void detectsMissingClassesAndMethods() throws IOException {
    assertThat(exists("PromisesTest#detectsMissing*")).isTrue();
    assertThat(exists("PromisesTest#detectsMissing")).isFalse();
    assertThat(exists("ClientFailoverTest#connect")).as("a method that is not a test").isFalse();
    assertThat(exists("AbsentTest")).isFalse();
  }

  /**
   * Returns whether {@code CLASS} or {@code CLASS#METHOD} selects a test, as an argument of {@code
   * ./test}.
   */
  private boolean exists(String test) throws IOException {
    String[] parts = test.split("#", 2);
    String method = parts.length == 1 ? ".*" : parts[1].replace("*", ".*");
    for (Path file : files) {
      if (file.endsWith(parts[0] + ".java")
          && findAll(
                  "(?s)@(?:Test|ParameterizedTest|TestFactory)\\b.*?(?:void|>) (\\w+)\\(",
                  Files.readString(file))
              .stream()
              .anyMatch(name -> name.matches(method))) {
        return true;
      }
    }
    return false;
  }

  private static String section(String page, String heading) throws IOException {
    return findAll(
            "(?s)\n## " + heading + "\n(.*?)\n## ", Files.readString(Repository.ROOT.resolve(page)))
        .get(0);
  }

  private static List<String> findAll(String regex, String text) {
    return Pattern.compile(regex).matcher(text).results().map(match -> match.group(1)).toList();
  }
}
