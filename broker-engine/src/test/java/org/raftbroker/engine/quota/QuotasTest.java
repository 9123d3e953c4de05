package org.raftbroker.engine.quota;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.MessageLite;
import com.google.protobuf.StringValue;
import java.nio.file.Path;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.engine.TestShard;
import org.raftbroker.engine.policy.Policy;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.admin.AccessPolicy;
import org.raftbroker.proto.admin.Tenant;
import org.raftbroker.time.ManualScheduler;

class QuotasTest {
  private static final Subject ORDERS = new Subject("acme.orders");
  private static final MessageLite TEN_BYTES = StringValue.of("12345678");

  private final Tenant.Builder tenant = Tenant.newBuilder().setName("acme").addSubjects("acme.>");
  private final Quotas quotas =
      new Quotas(
          () -> new Policy(AccessPolicy.newBuilder().addTenants(tenant).build()),
          new ManualScheduler());

  @Test
  void storedBytesIncludeMessagesAndDeadLettersOfAllPrefixes(@TempDir Path disk) throws Exception {
    try (var replica = new TestShard(disk)) {
      replica.publish(Stream.of("acme.orders", "other"));
      long bytes = replica.shard.reads().fetch(ORDERS, 1).join().frame().length;
      tenant.addSubjects("shop.>").setMaxStoredBytes(bytes + 100 + 10);

      quotas.count(replica.shards, Map.of("acme.", 60L, "shop.", 40L, "other.", 999L));

      quotas.store(ORDERS, TEN_BYTES);
      assertThatThrownBy(() -> quotas.store(ORDERS, TEN_BYTES))
          .hasMessageContaining("stored bytes");
      assertThat(quotas.storeDeadLetter(ORDERS, (int) bytes + 10)).isTrue();
      assertThat(quotas.storeDeadLetter(ORDERS, 1)).isFalse();
    }
  }

  @Test
  void countsAdmittedButNotDeletedSubjectsOnAllPages(@TempDir Path disk) throws Exception {
    tenant.setMaxSubjects(1_002);
    try (var replica = new TestShard(disk)) {
      replica.publish(IntStream.range(0, 1_002).mapToObj(i -> "acme." + i));
      replica.shard.delete(new Subject("acme.0")).join();
      quotas.store(new Subject("acme.uncommitted"), TEN_BYTES);

      quotas.count(replica.shards, Map.of());
      quotas.store(new Subject("acme.1"), TEN_BYTES);
      assertThatThrownBy(() -> quotas.store(ORDERS, TEN_BYTES)).hasMessageContaining("subjects");

      quotas.count(replica.shards, Map.of());
      quotas.store(ORDERS, TEN_BYTES);
    }
  }

  @Test
  void onlyOpenSubscriptionsCount() {
    tenant.setMaxSubscriptions(1);
    SubjectPattern pattern = SubjectPattern.of("acme.*");
    for (int i = 0; i < 2; i++) {
      Runnable close = quotas.subscribe(pattern);
      assertThatThrownBy(() -> quotas.subscribe(pattern)).hasMessageContaining("subscriptions");
      close.run();
    }
  }
}
