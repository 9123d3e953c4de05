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
    wrong("dependenciesAreListed", "storage", "org.raftbroker.raft.Shard shard;");
    wrong("dependenciesAreListed", "config", "org.slf4j.Logger log;");
    wrong("dependenciesAreListed", "raft", "org.raftbroker.storage.rocksdb.RocksStores stores;");
    wrong("dependenciesAreListed", "server.grpc.admin", "org.raftbroker.raft.command.Entry entry;");
    wrong("dependenciesAreListed", "raft.write", "org.raftbroker.raft.ReplicatedShard owner;");
    wrong("dependenciesAreListed", "raft.read", "org.raftbroker.raft.write.ShardWriter writer;");
    wrong("packagesAreListed", "util", "");
    wrong("librariesStayBehindTheirAdapters", "server", "org.rocksdb.RocksDB db;");
    wrong("librariesStayBehindTheirAdapters", "raft", "java.sql.Connection connection;");
    wrong("controlPlaneHasNoIo", "cluster.replica", "java.nio.file.Path file;");
    wrong(
        "controllersReadOnlyValues",
        "cluster.replica",
        "class Controller { Object ask(java.util.function.Supplier<?> leader) { return leader.get(); } }");
    wrong("driversUseTheSchedulersClock", "raft.control", "long now = System.nanoTime();");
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
    wrong("applyIsPure", "raft.apply", "long now() { return System.currentTimeMillis(); }");
    wrong(
        "applyReadsThroughTheViewOnly", "raft.apply", "org.raftbroker.storage.ShardReader reader;");
    wrong("nobodyKnowsTheCompositionRoot", "server", "public static int nodes;");
    wrong(
        "nobodyKnowsTheCompositionRoot",
        "server.grpc",
        "int nodes() { return org.raftbroker.server.Wrong0.nodes; }");
    wrong("noCycles", "storage", "Object next() { return new org.raftbroker.message.Wrong1(); }");
    wrong("noCycles", "message", "Object next() { return new org.raftbroker.storage.Wrong0(); }");
    wrong("shardPartsDoNotKnowTheirOwners", "raft.read", "Wrong1 part;");
    wrong("shardPartsDoNotKnowTheirOwners", "raft.read", "Wrong0 owner;");
    wrong("everyPackageIsNullMarked", "unmarked", "");
  }

  @TempDir static Path temp;

  @TestFactory
  Stream<DynamicTest> rejects() {
    return WRONG_BY_RULE.entrySet().stream()
        .map(entry ->
            DynamicTest.dynamicTest(
                entry.getKey(),
                () -> {
                  JavaClasses wrong = compiled(entry.getKey(), entry.getValue());

                  List<String> violations =
                      rule(entry.getKey())
                          .allowEmptyShould(true)
                          .evaluate(wrong)
                          .getFailureReport()
                          .getDetails();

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
