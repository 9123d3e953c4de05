package org.raftbroker.server.logging;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Runs the real {@code logback.xml} in a real process. Checks what an operator sees on standard
 * error.
 */
@Tag("slow")
class LogFormatTest {
  private static final String TIME = "\\d{4}-\\d\\d-\\d\\dT\\d\\d:\\d\\d:\\d\\d\\.\\d{3}Z ";

  @Test
  void textFormatWritesOneLinePerEvent() throws Exception {
    List<String> lines = standardError(Map.of());

    assertThat(lines.get(0))
        .matches(
            TIME
                + "INFO  \\[main] org\\.raftbroker\\.server\\.Sample leader lost shard=2"
                + " reason=\"no quorum\"");
    assertThat(lines.get(1)).matches(TIME + "WARN  \\[main] io\\.grpc\\.Sample transport failed");
    assertThat(lines.get(2))
        .matches(TIME + "ERROR \\[main] org\\.raftbroker\\.server\\.Sample shard stopped shard=0");
    assertThat(lines.get(3)).isEqualTo("java.lang.IllegalStateException: broken");
    assertThat(lines.subList(4, lines.size())).allMatch(line -> line.startsWith("\tat "));
  }

  @Test
  void jsonFormatWritesOneObjectPerLine() throws Exception {
    List<String> lines = standardError(Map.of("BROKER_LOG_FORMAT", "json"));

    assertThat(lines).hasSize(3).allMatch(line -> line.startsWith("{") && line.endsWith("}"));
    assertThat(lines.get(0))
        .contains("\"level\":\"INFO\"")
        .contains("\"formattedMessage\":\"leader lost\"")
        .contains("\"kvpList\": [{\"shard\":\"2\"},{\"reason\":\"no quorum\"}]");
    assertThat(lines.get(2)).contains("\"message\":\"broken\"");
  }

  @Test
  void logLevelAppliesToBrokerLoggers() throws Exception {
    List<String> lines = standardError(Map.of("BROKER_LOG_LEVEL", "DEBUG"));

    assertThat(lines).anyMatch(line -> line.matches(TIME + "DEBUG .* one request"));
    assertThat(lines).noneMatch(line -> line.contains("chatter"));
  }

  /** Regression test: a log that was not read blocked the event loops, and so the cluster. */
  @Test
  void logThatIsNotReadBlocksNeitherWritersNorTheExit() throws Exception {
    Process process = start(LogFlood.class, Map.of());
    try {
      assertThat(process.waitFor(30, TimeUnit.SECONDS)).isTrue();
      assertThat(process.exitValue()).isZero();
    } finally {
      process.destroyForcibly();
    }
  }

  @ParameterizedTest
  @CsvSource({"text, ' ERROR .* auditLines=(\\d+)'", "json, '\"auditLines\":\"(\\d+)\"'"})
  void reportsDroppedAuditLinesOnceTheLogIsRead(String format, Pattern report) throws Exception {
    Process process =
        start(LogFlood.class, Map.of("BROKER_LOG_FORMAT", format, "BROKER_LOG_LEVEL", "OFF"));
    assertThat(process.inputReader(StandardCharsets.UTF_8).readLine()).isEqualTo("done");

    List<String> lines = readToExit(process);

    long written = lines.stream().filter(line -> line.contains("INFO")).count();
    long dropped =
        lines.stream()
            .flatMap(line -> report.matcher(line).results())
            .mapToLong(match -> Long.parseLong(match.group(1)))
            .sum();
    assertThat(dropped).isPositive().isEqualTo(LogFlood.AUDIT_LINES - written);
  }

  private static List<String> standardError(Map<String, String> environment)
      throws IOException, InterruptedException {
    return readToExit(start(LogSample.class, environment));
  }

  private static Process start(Class<?> main, Map<String, String> environment) throws IOException {
    ProcessBuilder builder =
        new ProcessBuilder(
            Path.of(System.getProperty("java.home"), "bin", "java").toString(),
            "-cp",
            System.getProperty("java.class.path"),
            main.getName());
    builder.environment().keySet().removeIf(name -> name.startsWith("BROKER_"));
    builder.environment().putAll(environment);
    return builder.start();
  }

  private static List<String> readToExit(Process process) throws IOException, InterruptedException {
    String text = new String(process.getErrorStream().readAllBytes(), StandardCharsets.UTF_8);
    assertThat(process.waitFor()).describedAs(text).isZero();
    return text.lines().toList();
  }
}
