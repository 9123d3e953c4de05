package org.raftbroker.testlauncher;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.fail;
import static org.junit.jupiter.api.Assumptions.abort;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

final class TestLauncherTest {
  @TempDir Path output;

  @Test
  void countsAndExplainsEachOutcome() throws IOException {
    assertThat(run(Mixed.class, "")).startsWith("2 1 1 ");

    assertThat(output.resolve("failed.log")).content().contains("Mixed#fails()", "wrong ID");
    assertThat(output.resolve("skipped.log"))
        .content()
        .endsWith("Mixed#isSkipped(): needs Envoy\n");
  }

  @Test
  void runsOnlyTheMatchingMethods() throws IOException {
    assertThat(run(Mixed.class, "#pass*")).startsWith("2 0 0 ");
  }

  @Test
  void countsAFailureOutsideTheTests() throws IOException {
    assertThat(run(FailsAtTheEnd.class, "")).startsWith("1 1 0 ");
  }

  @Test
  void timeoutFailsATestThatIgnoresInterrupts() throws IOException {
    String result = run(Hangs.class, "");

    assertThat(Hangs.END.complete("released")).as("the test is still running").isTrue();
    assertThat(result).startsWith("0 1 0 ");
  }

  private String run(Class<?> type, String method) throws IOException {
    Path results = Files.createDirectory(output.resolve("results"));
    TestLauncher.run(
        List.of(type.getName() + method), "!excluded", new ResultRecorder(output, System.err));
    return Files.readString(results.resolve(type.getName()));
  }

  static class Mixed {
    @Test
    void passes() {}

    @Test
    void fails() {
      throw new AssertionError("wrong ID");
    }

    @Test
    void isSkipped() {
      abort("skipped: needs Envoy");
    }

    @Test
    @Tag("excluded")
    void passesIfIncluded() {}

    @Nested
    class Inner {
      @Test
      void passesToo() {}
    }
  }

  static class FailsAtTheEnd {
    @Test
    void passes() {}

    @AfterAll
    static void stop() {
      fail("cannot stop");
    }
  }

  static class Hangs {
    static final CompletableFuture<String> END = new CompletableFuture<>();

    @Test
    @Timeout(value = 10, unit = TimeUnit.MILLISECONDS)
    void hangs() {
      END.completeOnTimeout("gave up", 30, TimeUnit.SECONDS).join();
    }
  }
}
