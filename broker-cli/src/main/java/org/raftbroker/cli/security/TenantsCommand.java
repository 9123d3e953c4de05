package org.raftbroker.cli.security;

import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cli.framework.SizeConverter;
import org.raftbroker.proto.admin.ChangeAccessRequest;
import org.raftbroker.proto.admin.Tenant;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Manages tenants. */
@Command(name = "tenants", description = "Manages tenants: sets of subjects with quotas.")
public final class TenantsCommand extends PolicyCommand {
  @Command(
      description = {
        "Creates or updates a tenant.",
        "Omitted quotas are unchanged; 0 removes a quota."
      })
  void set(
      @Parameters(paramLabel = "NAME", description = "The name of the tenant.") String name,
      @Option(
              names = "--subjects",
              paramLabel = "PATTERN",
              description = "The tenant's subjects, such as 'acme.>'. May be repeated.")
          @Nullable List<String> subjects,
      @Option(
              names = "--messages-per-second",
              paramLabel = "N",
              description = "Maximum messages per second, per node.")
          Optional<Long> messages,
      @Option(
              names = "--bytes-per-second",
              paramLabel = "SIZE",
              converter = SizeConverter.class,
              description = "Maximum bytes per second, per node.")
          Optional<Long> bytes,
      @Option(
              names = "--max-stored",
              paramLabel = "SIZE",
              converter = SizeConverter.class,
              description =
                  "Maximum total size of the tenant's messages on the nodes, before replication.")
          Optional<Long> stored,
      @Option(
              names = "--max-subjects",
              paramLabel = "N",
              description = "Maximum number of subjects, up to 100,000.")
          Optional<Long> maxSubjects,
      @Option(
              names = "--max-subscriptions",
              paramLabel = "N",
              description = "Maximum subscriptions per node.")
          Optional<Long> subscriptions)
      throws InterruptedException {
    Tenant.Builder tenant =
        Tenant.newBuilder().setName(name).addAllSubjects(subjects == null ? List.of() : subjects);
    messages.ifPresent(tenant::setMessagesPerSecond);
    bytes.ifPresent(tenant::setBytesPerSecond);
    stored.ifPresent(tenant::setMaxStoredBytes);
    maxSubjects.ifPresent(tenant::setMaxSubjects);
    subscriptions.ifPresent(tenant::setMaxSubscriptions);
    put(ChangeAccessRequest.newBuilder().setSetTenant(tenant));
  }

  @Command(description = "Lists the tenants and their quotas; 0 means no limit.")
  void list() throws InterruptedException {
    parent.print(
        policy().getTenantsList().stream(),
        "NAME,PATTERNS,MESSAGES/S,BYTES/S,MAX STORED BYTES,MAX SUBJECTS,MAX SUBSCRIPTIONS",
        each ->
            List.of(
                each.getName(),
                String.join(" ", each.getSubjectsList()),
                each.getMessagesPerSecond(),
                each.getBytesPerSecond(),
                each.getMaxStoredBytes(),
                each.getMaxSubjects(),
                each.getMaxSubscriptions()));
  }

  @Command(description = "Deletes a tenant. Its subjects are kept, without quotas.")
  void delete(@Parameters(paramLabel = "NAME", description = "The name of the tenant.") String name)
      throws InterruptedException {
    remove(ChangeAccessRequest.newBuilder().setDeleteTenant(name));
  }
}
