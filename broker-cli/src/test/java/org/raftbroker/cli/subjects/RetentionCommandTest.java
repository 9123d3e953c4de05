package org.raftbroker.cli.subjects;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.raftbroker.cli.Ctl;
import org.raftbroker.cli.MemoryBroker;
import org.raftbroker.cli.MemoryStore;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.proto.admin.RetentionPolicy;
import org.raftbroker.proto.admin.SetRetentionResponse;

class RetentionCommandTest {
  private MemoryBroker broker;

  @BeforeEach
  void start() throws IOException {
    broker = new MemoryBroker(new MemoryStore());
  }

  @AfterEach
  void stop() {
    broker.close();
  }

  @Test
  void policyThatRemovesNothingNeedsNoConfirmation() {
    Ctl run = Ctl.run(words("set jobs.> --max-age 7d --remove-settled --forget-after 1d"));

    assertThat(run.exitCode()).isZero();
    assertThat(Ctl.run(words("list")).lines())
        .containsExactly("PATTERN  RULES", "jobs.>   max-age=7d,remove-settled,forget-after=1d");
  }

  static Stream<SetRetentionResponse> losses() {
    return Stream.of(
        SetRetentionResponse.newBuilder().setRemovedMessages(1).build(),
        SetRetentionResponse.newBuilder().setForgottenSubjects(1).build(),
        SetRetentionResponse.newBuilder().setPartial(true).build());
  }

  @ParameterizedTest
  @MethodSource("losses")
  void destructivePolicyRequiresConfirmation(SetRetentionResponse loss) {
    broker.dryRun = loss;
    String[] set = words("set jobs.> --max-age 7d");

    assertThat(Ctl.run(set).err()).contains("would remove", "add --yes");
    assertThat(Ctl.atTerminal("yes\n", set).exitCode()).isEqualTo(ExitCode.USAGE);
    assertThat(broker.policies).isEmpty();

    assertThat(Ctl.atTerminal("jobs.>\n", set).exitCode()).isZero();
    assertThat(broker.policies).hasSize(1);
  }

  @Test
  void dryRunChangesNothingAndReportsPartialResults() {
    broker.dryRun =
        SetRetentionResponse.newBuilder()
            .setSubjects(9)
            .setRemovedMessages(3)
            .setRemovedBytes(2048)
            .setPartial(true)
            .build();

    Ctl run = Ctl.run(words("set jobs.> --max-age 7d --dry-run --yes"));

    assertThat(run.out()).contains("first 9 subjects", "3 messages (about 2.0 KiB)", "much more");
    assertThat(broker.policies).isEmpty();
  }

  @Test
  void rejectsPolicyWithoutRules() {
    assertThat(Ctl.run(words("set jobs.>")).err()).contains("at least one rule");
    assertThat(Ctl.run(words("set jobs.> --max-age 0")).exitCode()).isZero();
  }

  @Test
  void deletePromptsOnlyIfAnotherPolicyMayApply() {
    Stream.of("jobs.audit", "mail.>", "jobs.>")
        .forEach(
            each -> broker.policies.add(RetentionPolicy.newBuilder().setSubjects(each).build()));

    assertThat(Ctl.run(words("delete jobs.audit")).err()).contains("policy of jobs.>", "add --yes");
    assertThat(Ctl.run(words("delete mail.>")).exitCode()).isZero();
    assertThat(Ctl.run(words("delete jobs.>")).exitCode()).isZero();

    assertThat(broker.policies).map(RetentionPolicy::getSubjects).containsExactly("jobs.audit");
  }

  private String[] words(String line) {
    return ("retention " + line + " --server " + broker.address()).split(" ", -1);
  }
}
