package org.raftbroker;

import static com.tngtech.archunit.base.DescribedPredicate.describe;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.classes;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static com.tngtech.archunit.library.dependencies.SlicesRuleDefinition.slices;

import com.tngtech.archunit.core.domain.JavaAccess;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.importer.ImportOption;
import com.tngtech.archunit.core.importer.Location;
import com.tngtech.archunit.junit.AnalyzeClasses;
import com.tngtech.archunit.junit.ArchTag;
import com.tngtech.archunit.junit.ArchTest;
import com.tngtech.archunit.lang.ArchCondition;
import com.tngtech.archunit.lang.ArchRule;
import com.tngtech.archunit.lang.CompositeArchRule;
import com.tngtech.archunit.lang.ConditionEvents;
import com.tngtech.archunit.lang.SimpleConditionEvent;
import com.tngtech.archunit.library.dependencies.SliceAssignment;
import com.tngtech.archunit.library.dependencies.SliceIdentifier;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.time.Clock;
import java.time.Instant;
import java.util.Map;
import java.util.Properties;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/**
 * Enforces the dependencies in {@code package-dependencies.properties}, and keeps the logic free of
 * I/O and clocks. {@link ArchitectureRulesTest} shows that each rule can fail.
 */
@AnalyzeClasses(packages = "org.raftbroker", importOptions = ArchitectureTest.WithoutTests.class)
@ArchTag("slow") // testing/lint also runs it
final class ArchitectureTest {
  private static final String ROOT = "org.raftbroker.";

  private static final String ALWAYS_ALLOWED =
      "java.. org.jspecify.annotations message config time tls";

  /** Libraries that only one package may use, not even the composition root. */
  private static final Map<String, String> ADAPTER_BY_LIBRARY =
      Map.of(
          "org.rocksdb..",
          "storage.rocksdb",
          "com.datastax..",
          "storage.cassandra",
          "java.sql..",
          "storage.postgres",
          "org.apache.ratis..",
          "raft.ratis",
          "org.jgroups..",
          "server.membership.jgroups",
          "io.opentelemetry..",
          "server.tracing",
          "io.micrometer..",
          "server.metrics");

  private static final Properties TABLE = readTable();

  @ArchTest
  static final ArchRule dependenciesAreListed =
      CompositeArchRule.of(
          TABLE.stringPropertyNames().stream().map(ArchitectureTest::dependenciesOf).toList());

  @ArchTest
  static final ArchRule packagesAreListed =
      classes()
          .that()
          .resideOutsideOfPackages(
              packages("server proto.. localservers.. testservers.. testlauncher"))
          .should()
          .resideInAnyPackage(packages(String.join(" ", TABLE.stringPropertyNames())));

  @ArchTest
  static final ArchRule librariesStayBehindTheirAdapters =
      CompositeArchRule.of(
          ADAPTER_BY_LIBRARY.entrySet().stream()
              .map(each ->
                  noClasses()
                      .that()
                      .resideOutsideOfPackages(ours(each.getValue()), ours("localservers"))
                      .should()
                      .dependOnClassesThat()
                      .resideInAPackage(each.getKey()))
              .toList());

  @ArchTest
  static final ArchRule controlPlaneHasNoIo =
      noClasses()
          .that()
          .resideInAPackage(ours("cluster.."))
          .should()
          .dependOnClassesThat()
          .resideInAnyPackage("java.io..", "java.nio.channels..", "java.nio.file..", "java.net..");

  /** Any interface, apart from collections and the scheduler's clock, could hide an RPC. */
  @ArchTest
  static final ArchRule controllersReadOnlyValues =
      noClasses()
          .that()
          .haveSimpleNameEndingWith("Controller")
          .should()
          .accessTargetWhere(
              describe(
                  "is a callback",
                  (JavaAccess<?> access) ->
                      access.getTargetOwner().isInterface()
                          && !access
                              .getTargetOwner()
                              .getName()
                              .matches(
                                  "java\\.util\\.((stream\\.)?[\\w$]+|function\\.LongSupplier)")));

  /**
   * The exceptions time real I/O, or date real files. Network and database adapters are exempt for
   * the same reason.
   */
  @ArchTest
  static final ArchRule driversUseTheSchedulersClock =
      noClasses()
          .that()
          .resideInAnyPackage(packages("raft.. server.cluster server.membership server.restore"))
          .and()
          .resideOutsideOfPackages(packages("raft.ratis raft.rpc"))
          .and()
          .haveNameNotMatching(".*\\.(Disk|Quarantine|ReplicaCloner|Survivor|Waiter)(\\$.*)?")
          .should()
          .accessTargetWhere(describe("is a clock", ArchitectureTest::isClock));

  /**
   * The same view and entry must produce the same result: no disk, clock, threads, logging or
   * randomness.
   */
  @ArchTest
  static final ArchRule applyIsPure =
      noClasses()
          .that()
          .resideInAnyPackage(ours("raft.apply"), ours("raft.legacy"))
          .should()
          .dependOnClassesThat()
          .resideInAnyPackage(
              "java.io..",
              "java.nio.channels..",
              "java.nio.file..",
              "java.net..",
              "java.util.concurrent..")
          .orShould()
          .dependOnClassesThat()
          .haveFullyQualifiedName(Clock.class.getName())
          .orShould()
          .dependOnClassesThat()
          .haveNameMatching(
              "java\\.util\\.(Random|UUID)|java\\.security\\.SecureRandom|java\\.lang\\.Thread")
          .orShould()
          .callMethod(Instant.class, "now")
          .orShould()
          .callMethod(System.class, "currentTimeMillis")
          .orShould()
          .callMethod(System.class, "nanoTime")
          .orShould()
          .callMethod(Math.class, "random");

  /**
   * The simulator can replay only code that takes time, threads and randomness from its scheduler.
   */
  @ArchTest
  static final ArchRule onlyTheSchedulerHasClocksAndThreads =
      noClasses()
          .that()
          .resideInAnyPackage(
              ours("engine.."),
              ours("raft"),
              ours("raft.consensus"),
              ours("raft.read"),
              ours("raft.write"),
              ours("raft.apply"),
              ours("raft.command"),
              ours("raft.legacy"),
              ours("cluster.."),
              ours("group"),
              ours("retention"),
              ours("message"))
          .should()
          .dependOnClassesThat()
          .haveNameMatching(
              "java\\.lang\\.Thread|java\\.time\\.Clock|java\\.util\\.(Timer|UUID|(Splittable)?Random)|java\\.security\\.SecureRandom"
                  + "|java\\.util\\.concurrent\\.(Executors|\\w*(ExecutorService|PoolExecutor|Pool|Random)|locks\\.LockSupport)|.*(SystemScheduler|DaemonThreads)")
          .orShould()
          .accessTargetWhere(
              describe(
                  "is a clock, a hidden timer or the common pool",
                  ArchitectureTest::escapesTheScheduler));

  /** Bans periodic executor tasks, which are silently cancelled after their first exception. */
  @ArchTest
  static final ArchRule periodicTasksUseTheScheduler =
      noClasses()
          .should()
          .accessTargetWhere(
              describe(
                  "schedules a periodic task",
                  (JavaAccess<?> access) ->
                      access.getName().matches("schedule(AtFixedRate|WithFixedDelay)")));

  private static boolean isClock(JavaAccess<?> access) {
    return access
        .getTarget()
        .getFullName()
        .matches(
            "java\\.(lang\\.System\\.(nanoTime|currentTimeMillis)|time\\.\\w+\\.(now|system\\w*))\\(.*");
  }

  private static boolean escapesTheScheduler(JavaAccess<?> access) {
    String target = access.getTarget().getFullName();
    return isClock(access)
        || target.equals("java.lang.Math.random()")
        || target.matches(
            "java\\..*\\.(orTimeout|completeOnTimeout|delayedExecutor|sleep|parallel(Stream)?)\\(.*")
        || (target.matches("java\\..*Async\\(.*") && !target.endsWith("Executor)"));
  }

  /** Code that applies entries must read through the store view, never through a reader. */
  @ArchTest
  static final ArchRule applyReadsThroughTheViewOnly =
      noClasses()
          .that()
          .resideInAnyPackage(ours("raft.apply"), ours("raft.command"))
          .should()
          .dependOnClassesThat()
          .haveNameMatching("org\\.raftbroker\\.storage\\.(\\w+Reader|StoreException)");

  /** The composition root depends on every package, so no package may depend on it. */
  @ArchTest
  static final ArchRule nobodyKnowsTheCompositionRoot =
      noClasses()
          .that()
          .resideOutsideOfPackage(ours("server"))
          .should()
          .dependOnClassesThat()
          .resideInAPackage(ours("server"));

  @ArchTest
  static final ArchRule noCycles =
      slices().matching("org.raftbroker.(**)").should().beFreeOfCycles();

  /**
   * A part of a shard receives what it needs, so it never refers back to the class that owns it.
   */
  @ArchTest
  static final ArchRule shardPartsDoNotKnowTheirOwners =
      slices().assignedFrom(new ShardParts()).should().beFreeOfCycles();

  @ArchTest
  static final ArchRule everyPackageIsNullMarked =
      classes()
          .that()
          .resideInAPackage("org.raftbroker..")
          .and()
          .resideOutsideOfPackage("org.raftbroker.proto..")
          .should(beInANullMarkedPackage());

  /** Makes a slice of each top-level class in a shard's packages. */
  private static final class ShardParts implements SliceAssignment {
    @Override
    public SliceIdentifier getIdentifierOf(JavaClass type) {
      return type.getPackageName().matches("org\\.raftbroker\\.raft(\\.(consensus|read|write))?")
          ? SliceIdentifier.of(type.getName().replaceFirst("\\$.*", ""))
          : SliceIdentifier.ignore();
    }

    @Override
    public String getDescription() {
      return "the parts of a shard";
    }
  }

  /** Excludes tests, including the test fixtures of other modules. */
  static final class WithoutTests implements ImportOption {
    @Override
    public boolean includes(Location location) {
      return !location.contains("/test-classes/") && !location.contains("-tests.jar");
    }
  }

  private static String ours(String name) {
    return ROOT + name;
  }

  /** Expands a list of packages, each of which is either ours or a library's. */
  private static String[] packages(String names) {
    return Stream.of(names.split(" +"))
        .flatMap(name -> Stream.of(name, ours(name)))
        .toArray(String[]::new);
  }

  private static ArchRule dependenciesOf(String name) {
    return classes()
        .that()
        .resideInAPackage(ours(name))
        .should()
        .onlyDependOnClassesThat()
        .resideInAnyPackage(
            packages(String.join(" ", ALWAYS_ALLOWED, name, TABLE.getProperty(name))));
  }

  private static Properties readTable() {
    try (InputStream in =
        ArchitectureTest.class.getResourceAsStream("/package-dependencies.properties")) {
      Properties table = new Properties();
      table.load(in);
      return table;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static ArchCondition<JavaClass> beInANullMarkedPackage() {
    return new ArchCondition<>("be in a package whose package-info.java says @NullMarked") {
      @Override
      public void check(JavaClass item, ConditionEvents events) {
        boolean marked = item.getPackage().isAnnotatedWith(NullMarked.class);
        events.add(
            new SimpleConditionEvent(
                item, marked, item.getName() + " is in a package without @NullMarked"));
      }
    };
  }
}
