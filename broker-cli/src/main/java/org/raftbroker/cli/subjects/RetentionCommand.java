package org.raftbroker.cli.subjects;

import java.io.IOException;
import java.util.List;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.Confirmation;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.Json;
import org.raftbroker.cli.framework.Quantity;
import org.raftbroker.cli.framework.SecondsConverter;
import org.raftbroker.cli.framework.Servers;
import org.raftbroker.client.RetryPolicy;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.DeleteRetentionRequest;
import org.raftbroker.proto.admin.ListRetentionRequest;
import org.raftbroker.proto.admin.ListRetentionResponse;
import org.raftbroker.proto.admin.ResumeRetentionRequest;
import org.raftbroker.proto.admin.RetentionPolicy;
import org.raftbroker.proto.admin.SetRetentionRequest;
import org.raftbroker.proto.admin.SetRetentionResponse;
import org.raftbroker.proto.admin.SubjectSettings;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParentCommand;

/** Manages retention policies. */
@Command(name = "retention", description = "Manages retention policies for subject patterns.")
public final class RetentionCommand {
  @ParentCommand CommandContext parent;

  @Command(
      description = {
        "Sets the retention policy for a pattern, fully replacing any existing policy.",
        "The limits apply per subject; a subject's own settings override them."
            + " Previews what the policy would remove now. If it would remove anything,"
            + " prompts for the pattern to confirm."
      })
  void set(
      @Parameters(
              paramLabel = "PATTERN",
              description = "A subject or a pattern. Quote it for the shell: 'orders.>'.")
          String pattern,
      @Mixin SubjectOptions options,
      @Option(
              names = "--remove-settled",
              description =
                  "Remove a message once every matching group has settled it."
                      + " Subscribers are ignored; if no group matches, nothing is removed.")
          boolean removeSettled,
      @Option(
              names = "--forget-after",
              paramLabel = "DURATION",
              converter = SecondsConverter.class,
              description =
                  "Forget an empty subject this long after its last publish, such as"
                      + " 1d; at least the limits.idempotencyWindow node setting. Default:"
                      + " 0, never.")
          int forgetAfterSeconds,
      @Option(names = "--dry-run", description = "Only show what the policy would remove now.")
          boolean dryRun,
      @Mixin Confirmation confirmation)
      throws InterruptedException, IOException {
    SubjectSettings limits = options.settings();
    if (limits.equals(SubjectSettings.getDefaultInstance())
        && !removeSettled
        && forgetAfterSeconds == 0) {
      throw Failure.usage(
          "specify at least one rule, such as --max-age 7d or --remove-settled; --max-age"
              + " 0 keeps everything");
    }
    RetentionPolicy policy =
        RetentionPolicy.newBuilder()
            .setSubjects(pattern)
            .setLimits(limits)
            .setRemoveSettled(removeSettled)
            .setForgetAfterSeconds(forgetAfterSeconds)
            .build();
    SetRetentionResponse effect = send(policy, true);
    if (dryRun) {
      parent.print(text(effect), effect);
      return;
    }
    parent.terminal.note(text(effect));
    boolean mayRemove =
        effect.getPartial() || effect.getRemovedMessages() > 0 || effect.getForgottenSubjects() > 0;
    if (mayRemove && confirmation.needed(parent.terminal)) {
      confirmation.ask(parent.terminal, "pattern", pattern, "this cannot be undone");
    }
    warnIfPaused(current(parent.servers()));
    var _ = send(policy, false);
    parent.print("set the policy of " + pattern + ": " + SubjectReport.rules(policy), policy);
  }

  private SetRetentionResponse send(RetentionPolicy policy, boolean dryRun)
      throws InterruptedException {
    var request = SetRetentionRequest.newBuilder().setPolicy(policy).setDryRun(dryRun).build();
    return parent.servers().change(AdminGrpc.getSetRetentionMethod(), request, RetryPolicy.ALWAYS);
  }

  private static String text(SetRetentionResponse effect) {
    String subjects = Quantity.count(effect.getSubjects(), "subject");
    String removal =
        "would remove %s (about %s) and forget %s now"
            .formatted(
                Quantity.count(effect.getRemovedMessages(), "message"),
                Quantity.size(effect.getRemovedBytes()),
                Quantity.count(effect.getForgottenSubjects(), "subject"));
    return effect.getPartial()
        ? ("in the first %s, the policy %s; there were too many other subjects to"
                + " examine, and it may remove much more")
            .formatted(subjects, removal)
        : "the policy covers %s, and %s".formatted(subjects, removal);
  }

  @Command(description = "Lists the policies. A subject uses the first matching policy.")
  void list() throws InterruptedException {
    ListRetentionResponse retention = current(parent.servers());
    warnIfPaused(retention);
    parent.print(
        retention.getPoliciesList().stream(),
        "PATTERN,RULES",
        policy -> List.of(policy.getSubjects(), SubjectReport.rules(policy)));
  }

  static List<RetentionPolicy> policies(Servers servers) throws InterruptedException {
    return current(servers).getPoliciesList();
  }

  private static ListRetentionResponse current(Servers servers) throws InterruptedException {
    return servers.ask(
        AdminGrpc.getListRetentionMethod(), ListRetentionRequest.getDefaultInstance());
  }

  private void warnIfPaused(ListRetentionResponse retention) {
    if (retention.getPaused()) {
      parent.terminal.note(
          "retention is paused after a recovery; check the policies, then run \"brokerctl retention resume\"");
    }
  }

  @Command(
      description = {
        "Resumes retention after a disaster recovery.",
        "Correct wrong policies and subject settings first, because messages beyond their limits are then removed."
      })
  void resume() throws InterruptedException {
    var request = ResumeRetentionRequest.getDefaultInstance();
    parent.print(
        "resumed retention",
        parent.servers().change(AdminGrpc.getResumeRetentionMethod(), request, RetryPolicy.ALWAYS));
  }

  @Command(
      description = {
        "Deletes the policy of a pattern.",
        "Its subjects fall back to the next matching policy, which may remove"
            + " messages. If such a policy may exist, prompts for the pattern to confirm."
      })
  void delete(
      @Parameters(
              paramLabel = "PATTERN",
              description = "The pattern, as shown by 'retention list'.")
          String pattern,
      @Mixin Confirmation confirmation)
      throws InterruptedException, IOException {
    List<String> heirs =
        policies(parent.servers()).stream()
            .map(RetentionPolicy::getSubjects)
            .dropWhile(other -> !other.equals(pattern))
            .skip(1)
            .filter(
                other -> SubjectPattern.accepted(pattern).overlaps(SubjectPattern.accepted(other)))
            .toList();
    if (!heirs.isEmpty()) {
      parent.terminal.note(
          "subjects of %s may then follow the policy of %s"
              .formatted(pattern, String.join(" or ", heirs)));
      if (confirmation.needed(parent.terminal)) {
        confirmation.ask(
            parent.terminal, "pattern", pattern, "this may permanently remove messages");
      }
    }
    var request = DeleteRetentionRequest.newBuilder().setSubjects(pattern).build();
    var _ =
        parent
            .servers()
            .change(AdminGrpc.getDeleteRetentionMethod(), request, RetryPolicy.IF_NOT_APPLIED);
    parent.print("deleted the policy of " + pattern, Json.object("subjects", pattern));
  }
}
