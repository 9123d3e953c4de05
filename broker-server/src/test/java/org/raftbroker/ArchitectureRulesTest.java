package org.raftbroker;

import static org.assertj.core.api.Assertions.assertThat;

import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import com.tngtech.archunit.junit.ArchTest;
import com.tngtech.archunit.lang.ArchRule;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.io.TempDir;

/**
 * Checks that each rule of {@link ArchitectureTest} can fail: compiles a class that breaks the
 * rule, and expects the rule to reject it.
 */
@Tag("slow")
final class ArchitectureRulesTest {
  /** The bodies and packages of classes that violate each rule. */
  private static final Map<String, List<Wrong>> WRONG_BY_RULE = new TreeMap<>();

  private record Wrong(String packageName, String className, String body) {}

  private static void wrong(String rule, String packageName, String body) {
    List<Wrong> all = WRONG_BY_RULE.computeIfAbsent(rule, r -> new ArrayList<>());
    all.add(new Wrong("org.raftbroker." + packageName, "Wrong" + all.size(), body));
  }

  static {
    wrong("message", "message", "org.raftbroker.storage.ShardReader reader;");
    wrong("time", "time", "org.raftbroker.raft.Shard shard;");
    for (String escape :
        List.of(
            "System.nanoTime()",
            "java.time.Instant.now()",
            "new Thread()",
            "java.util.concurrent.ThreadLocalRandom.current()",
            "java.util.concurrent.CompletableFuture.runAsync(() -> {})",
            "new java.util.concurrent.CompletableFuture<>().orTimeout(1, null)",
            "(java.util.function.LongSupplier) System::nanoTime")) {
      wrong(
          "onlyTheSchedulerHasClocksAndThreads", "engine.queue", "Object escape = " + escape + ";");
    }
    wrong(
        "periodicTasksUseTheScheduler",
        "raft.ratis",
        "Object f = java.util.concurrent.Executors.newScheduledThreadPool(1).scheduleAtFixedRate(null, 1, 1, null);");
    wrong("config", "config", "org.slf4j.Logger log;");
    wrong("group", "group", "org.raftbroker.storage.ShardReader reader;");
    wrong("retention", "retention", "org.raftbroker.storage.ShardReader reader;");
    wrong("sweepers", "engine.retention", "org.raftbroker.engine.queue.GroupService groups;");
    wrong("tls", "tls", "io.grpc.Status status;");
    wrong("storage", "storage", "org.raftbroker.raft.Shard shard;");
    wrong("rocksdb", "storage.rocksdb", "org.raftbroker.raft.Shard shard;");
    wrong("onlyOnePackageKnowsRocksDb", "raft", "org.rocksdb.RocksDB db;");
    wrong("cassandra", "storage.cassandra", "org.raftbroker.storage.rocksdb.RocksStores stores;");
    wrong("onlyOnePackageKnowsCassandra", "raft", "com.datastax.oss.driver.api.core.CqlSession s;");
    wrong("postgres", "storage.postgres", "org.raftbroker.storage.rocksdb.RocksStores stores;");
    wrong("onlyOnePackageKnowsJdbc", "raft", "java.sql.Connection connection;");
    wrong("command", "raft.command", "org.raftbroker.raft.Shard shard;");
    wrong("apply", "raft.apply", "org.raftbroker.raft.Shard shard;");
    wrong("metadata", "cluster.metadata", "org.raftbroker.raft.Shard shard;");
    wrong("placement", "cluster.placement", "org.raftbroker.raft.Shard shard;");
    wrong("upgrade", "cluster.upgrade", "org.raftbroker.raft.Shard shard;");
    wrong("address", "cluster.address", "org.raftbroker.raft.Shard shard;");
    wrong("nodeHealth", "cluster.health", "org.raftbroker.raft.Shard shard;");
    wrong("clock", "cluster.clock", "org.raftbroker.raft.Shard shard;");
    wrong("leadership", "cluster.leadership", "org.raftbroker.raft.Shard shard;");
    wrong("reconciliation", "cluster.replica", "org.raftbroker.raft.Shard shard;");
    wrong("split", "cluster.split", "org.raftbroker.raft.Shard shard;");
    wrong("control", "raft.control", "org.raftbroker.raft.ratis.RatisNode node;");
    wrong("bootstrap", "cluster.bootstrap", "org.raftbroker.raft.Shard shard;");
    wrong("cluster", "server.cluster", "org.raftbroker.server.grpc.call.RequestObserver observer;");
    wrong("applyIsPure", "raft.apply", "long now() { return System.currentTimeMillis(); }");
    wrong(
        "applyReadsThroughTheViewOnly", "raft.apply", "org.raftbroker.storage.ShardReader reader;");
    wrong("raft", "raft", "org.raftbroker.storage.rocksdb.RocksStores stores;");
    wrong("health", "raft.health", "org.raftbroker.raft.Shard shard;");
    wrong("rpc", "raft.rpc", "org.raftbroker.raft.Shard shard;");
    wrong("replica", "raft.replica", "org.raftbroker.raft.ratis.RatisNode node;");
    wrong("staging", "raft.staging", "org.raftbroker.raft.ratis.RatisNode node;");
    wrong("replicaBackup", "raft.backup", "org.raftbroker.raft.ratis.RatisNode node;");
    wrong("shardRetention", "raft.retention", "org.raftbroker.raft.ratis.RatisNode node;");
    wrong("ratis", "raft.ratis", "org.raftbroker.storage.postgres.PostgresCatalog catalog;");
    wrong("archive", "raft.archive", "org.raftbroker.storage.postgres.PostgresCatalog catalog;");
    wrong("onlyOnePackageKnowsRatis", "raft", "org.apache.ratis.server.RaftServer server;");
    wrong("membership", "server.membership", "org.raftbroker.raft.Shard shard;");
    wrong("jgroupsMembership", "server.membership.jgroups", "org.raftbroker.raft.Shard shard;");
    wrong("onlyOnePackageKnowsJGroups", "server.peer", "org.jgroups.JChannel channel;");
    wrong("serfMembership", "server.membership.serf", "org.raftbroker.raft.Shard shard;");
    wrong(
        "kubernetesMembership",
        "server.membership.kubernetes",
        "org.raftbroker.server.membership.jgroups.JGroupsSource other;");
    wrong("delivery", "engine.subscription", "org.raftbroker.raft.command.Entry entry;");
    wrong("deliveryKnowsNoTransport", "engine.subscription", "io.grpc.Status status;");
    wrong("wildcard", "engine.subscription.pattern", "io.grpc.Status status;");
    wrong("dispatch", "engine.queue.dispatch", "io.grpc.Status status;");
    wrong("groups", "engine.queue", "org.raftbroker.storage.ShardReader reader;");
    wrong("transport", "server.transport", "org.raftbroker.raft.Shard shard;");
    wrong("peer", "server.peer", "org.raftbroker.server.grpc.call.RequestObserver observer;");
    wrong("policy", "engine.policy", "org.slf4j.Logger log;");
    wrong("access", "server.access", "io.grpc.Status status;");
    wrong("quota", "engine.quota", "io.grpc.Status status;");
    wrong("grpc", "server.grpc", "org.raftbroker.raft.command.Entry entry;");
    wrong("http", "server.http", "io.grpc.Status status;");
    wrong("console", "server.console", "org.raftbroker.raft.Shard shard;");
    wrong("tracing", "server.tracing", "org.raftbroker.raft.Shard shard;");
    wrong("restore", "server.restore", "io.grpc.Status status;");
    wrong("backup", "backup", "org.raftbroker.raft.Shard shard;");
    wrong(
        "onlyOnePackageKnowsOpenTelemetry", "server.grpc", "io.opentelemetry.api.trace.Span span;");
    wrong("metrics", "server.metrics", "org.raftbroker.raft.command.Entry entry;");
    wrong(
        "onlyOnePackageKnowsMicrometer",
        "raft",
        "io.micrometer.core.instrument.MeterRegistry registry;");
    wrong("serverConfig", "server.config", "io.grpc.Status status;");
    wrong("logging", "server.logging", "org.raftbroker.raft.Shard shard;");
    wrong("nobodyKnowsTheCompositionRoot", "server", "public static int nodes;");
    wrong(
        "nobodyKnowsTheCompositionRoot",
        "server.grpc",
        "int nodes() { return org.raftbroker.server.Wrong0.nodes; }");
    wrong("everyPackageHasARule", "util", "");
    wrong("noCycles", "storage", "Object next() { return new org.raftbroker.message.Wrong1(); }");
    wrong("noCycles", "message", "Object next() { return new org.raftbroker.storage.Wrong0(); }");
    wrong("everyPackageIsNullMarked", "unmarked", "");
  }

  @TempDir static Path temp;

  @TestFactory
  Stream<DynamicTest> rejects() {
    return WRONG_BY_RULE.entrySet().stream()
        .map(
            entry ->
                DynamicTest.dynamicTest(
                    entry.getKey(),
                    () -> {
                      JavaClasses wrong = compiled(entry.getKey(), entry.getValue());

                      List<String> violations =
                          rule(entry.getKey()).evaluate(wrong).getFailureReport().getDetails();

                      assertThat(String.join("\n", violations))
                          .contains(entry.getValue().stream().map(Wrong::className).toList());
                    }));
  }

  @Test
  void everyRuleHasAViolatingExample() {
    List<String> rules =
        Arrays.stream(ArchitectureTest.class.getDeclaredFields())
            .filter(field -> field.isAnnotationPresent(ArchTest.class))
            .map(field -> field.getName())
            .toList();

    assertThat(WRONG_BY_RULE.keySet()).containsExactlyInAnyOrderElementsOf(rules);
  }

  private static ArchRule rule(String name) throws ReflectiveOperationException {
    return (ArchRule) ArchitectureTest.class.getDeclaredField(name).get(null);
  }

  private static JavaClasses compiled(String rule, List<Wrong> classes) throws IOException {
    Path sources = temp.resolve(rule).resolve("sources");
    Path output = Files.createDirectories(temp.resolve(rule).resolve("classes"));
    List<String> arguments =
        new ArrayList<>(
            List.of(
                "-proc:none",
                "-cp",
                System.getProperty("java.class.path"),
                "-d",
                output.toString()));
    for (Wrong wrong : classes) {
      Path file = sources.resolve(wrong.packageName()).resolve(wrong.className() + ".java");
      Files.createDirectories(file.getParent());
      Files.writeString(
          file,
          "package "
              + wrong.packageName()
              + "; public class "
              + wrong.className()
              + " { "
              + wrong.body()
              + " }");
      arguments.add(file.toString());
    }
    int status =
        ToolProvider.getSystemJavaCompiler()
            .run(null, null, null, arguments.toArray(String[]::new));
    assertThat(status).as("the wrong classes of %s compile", rule).isZero();
    return new ClassFileImporter().importPath(output);
  }
}
