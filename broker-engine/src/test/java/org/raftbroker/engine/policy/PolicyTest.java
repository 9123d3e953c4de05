package org.raftbroker.engine.policy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import com.google.protobuf.TextFormat;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.admin.AccessPolicy;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.admin.ChangeAccessRequest;
import org.raftbroker.proto.admin.Tenant;

final class PolicyTest {
  private static final String KEY = "create_key {name: 'shop' sha256: '" + "x".repeat(32) + "'}";
  private static final String GRANT =
      "grant {principal: 'key:shop' actions: [PUBLISH, FETCH] subjects: 'orders.>'}";
  private static final String TENANT =
      "set_tenant {name: 'acme' subjects: 'acme.>' max_subjects: 5 messages_per_second: 9}";
  private static final Principal SHOP = Principal.named(List.of("key:shop"), Long.MAX_VALUE);
  private static final SubjectPattern ORDER = SubjectPattern.of("orders.1");

  @Test
  void revokingOneActionKeepsTheOthers() throws IOException {
    Policy policy =
        after(KEY, GRANT, "revoke {principal: 'key:shop' actions: FETCH subjects: 'orders.>'}");

    assertThat(Action.values())
        .filteredOn(action -> policy.allows(SHOP, action, ORDER))
        .containsExactly(Action.PUBLISH);
  }

  @Test
  void newKeyDoesNotInheritPermissionsOfRevokedKeyWithSameName() throws IOException {
    assertThat(after(KEY, GRANT, "revoke_key: 'shop'", KEY).allows(SHOP, Action.PUBLISH, ORDER))
        .isFalse();
  }

  @Test
  void additionalCredentialsDoNotIncreaseResourceShare() throws IOException {
    Policy policy =
        after(
            KEY,
            GRANT,
            TENANT,
            "grant {principal: 'cert:a' actions: FETCH subjects: 'acme.a.>'}",
            "grant {principal: 'sso.groups:ops' actions: FETCH subjects: '>'}");

    assertThat(
            Stream.of(
                List.of("key:shop"),
                List.of("cert:a"),
                List.of("sso:alice", "sso.groups:ops"),
                List.of("sso:eve")))
        .map(names -> policy.clientOf(Principal.named(names, Long.MAX_VALUE)))
        .containsExactly("key:shop", "tenant:acme", "sso.groups:ops", "unauthorized");
  }

  @Test
  void retriedChangesAreIdempotent() throws IOException {
    assertThat(after(KEY, KEY, GRANT, GRANT, TENANT, TENANT).stored())
        .isEqualTo(after(KEY, GRANT, TENANT).stored());
  }

  @Test
  void tenantUpdatePreservesOmittedFields() throws IOException {
    Policy policy = after(TENANT, "set_tenant {name: 'acme' messages_per_second: 0}");

    assertThat(policy.tenantOf(new Subject("acme.a.b")))
        .returns(5L, Tenant::getMaxSubjects)
        .returns(0L, Tenant::getMessagesPerSecond);
    assertThat(policy.tenantOf(new Subject("acmeplus.a"))).isNull();
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '"',
      textBlock =
          """
          create_key {name: 'a b'}                                      | must be 1 to 64
          create_key {name: 'a'}                                        | 32 bytes
          grant {principal: 'shop' actions: FETCH subjects: 'a'}        | must be key:NAME
          grant {principal: 'key:shpo' actions: FETCH subjects: 'a'}    | no key
          grant {principal: 'cert:a' subjects: 'a'}                     | at least one action
          grant {principal: 'cert:a' actions: MONITOR subjects: 'a'}    | cluster-wide
          revoke {principal: 'key:shop' actions: FETCH subjects: '>'}   | no such permission
          set_tenant {name: 'b'}                                        | needs subjects
          set_tenant {name: 'b' subjects: 'b.*.>'}                      | contain no *
          set_tenant {name: 'b' subjects: 'acme.eu.>'}                  | overlaps
          set_tenant {name: 'acme' max_subscriptions: -1}               | negative
          delete_tenant: 'b'                                            | no tenant
          """)
  void rejectsInvalidChanges(String change, String why) {
    assertThatThrownBy(() -> after(KEY, GRANT, TENANT, change))
        .isInstanceOf(BrokerException.class)
        .hasMessageContaining(why);
  }

  @Test
  @Tag("slow")
  void checksOneMillionPermissionsPerSecondOnOneCore() {
    AccessPolicy.Builder large = AccessPolicy.newBuilder();
    for (int i = 0; i < 5_000; i++) {
      large
          .addPermissionsBuilder()
          .setPrincipal(i < 5 ? "key:shop" : "key:" + i / 5)
          .addActions(Action.PUBLISH)
          .setSubjects("t" + i + ".*.eu.>");
    }
    Policy policy = new Policy(large.build());
    Subject subject = new Subject("t4.orders.eu.created");
    var threads = ManagementFactory.getThreadMXBean();

    long begin = threads.getCurrentThreadCpuTime();
    long allowed =
        IntStream.range(0, 1_000_000)
            .filter(i -> policy.allows(SHOP, Action.PUBLISH, SubjectPattern.only(subject)))
            .count();

    assertThat(Duration.ofNanos(threads.getCurrentThreadCpuTime() - begin))
        .isLessThan(Duration.ofSeconds(1));
    assertThat(allowed).isEqualTo(1_000_000);
  }

  private static Policy after(String... changes) throws IOException {
    AccessPolicy policy = AccessPolicy.getDefaultInstance();
    for (String change : changes) {
      policy = PolicyChange.apply(policy, TextFormat.parse(change, ChangeAccessRequest.class));
    }
    return new Policy(policy);
  }

  @Test
  void derivesImplicitTenantsAndSharesFromPermissions() {
    AccessPolicy.Builder access =
        AccessPolicy.newBuilder()
            .addTenants(Tenant.newBuilder().setName("acme").addSubjects("t.acme.>"));
    Map.of("key:root", ">", "key:ops", "t.>", "key:acme", "t.acme.jobs.>", "key:shop", "t.shop.>")
        .forEach((name, subjects) ->
            access
                .addPermissionsBuilder()
                .setPrincipal(name)
                .addActions(Action.ADMINISTER)
                .setSubjects(subjects));
    Policy derived = new Policy(access.build());

    assertThat(
            Stream.of("t.acme.jobs.a", "t.shop.a", "t.else")
                .map(Subject::new)
                .map(derived.tenants()::nameOf))
        .containsExactly("acme", "t.shop.>", "");
    assertThat(derived.tenantOf(new Subject("t.shop.a"))).isNull();
    assertThat(share(derived, "key:shop", "t.shop.a")).containsExactly("t.shop.>");
    assertThat(share(derived, "key:root", "t.acme.a")).containsExactly("t.acme.>");
    assertThat(share(derived, "key:root", "t.shop.a")).isEmpty();
  }

  @Test
  void grantsToDifferentPrincipalsOnTheSameSubjectsStaySeparate() throws IOException {
    Policy policy =
        after(KEY, "grant {principal: 'cert:a' actions: ADMINISTER subjects: 'orders.>'}", GRANT);

    assertThat(policy.allows(SHOP, Action.ADMINISTER, ORDER)).isFalse();
  }

  @Test
  void keysShareNeitherANameNorAHash() {
    assertThatThrownBy(() -> after(KEY, KEY.replace('x', 'y'))).hasMessageContaining("exists");
    assertThatThrownBy(() -> after(KEY, KEY.replace("shop", "b"))).hasMessageContaining("hash");
  }

  private static Stream<String> share(Policy policy, String name, String pattern) {
    Principal who = new Principal(List.of(name), Long.MAX_VALUE, ByteString.EMPTY, false);
    return policy.shareOf(who, List.of(SubjectPattern.of(pattern))).patterns().stream()
        .map(SubjectPattern::toString);
  }
}
