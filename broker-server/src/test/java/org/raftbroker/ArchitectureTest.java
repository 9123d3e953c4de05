package org.raftbroker;

import static com.tngtech.archunit.base.DescribedPredicate.describe;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAPackage;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAnyPackage;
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
import com.tngtech.archunit.lang.ConditionEvents;
import com.tngtech.archunit.lang.SimpleConditionEvent;
import java.time.Clock;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/**
 * Enforces the direction of dependencies. One rule per package lists the packages that it may
 * depend on, and rejects all others. A new package needs a new rule. docs/design/internals.md has
 * the same list; {@link ArchitectureRulesTest} shows that each rule can fail.
 */
@AnalyzeClasses(packages = "org.raftbroker", importOptions = ArchitectureTest.WithoutTests.class)
@ArchTag("slow") // testing/lint also runs it
final class ArchitectureTest {
  private static final String ROOT = "org.raftbroker.";
  private static final String PROTOBUF = "com.google.protobuf..";
  private static final String PUBLIC_CONTRACT = "org.raftbroker.proto";
  private static final String LOG_FORMAT = "org.raftbroker.proto.log";
  private static final String GRPC = "io.grpc..";
  private static final String RICH_ERRORS = "com.google.rpc..";
  private static final String GUAVA = "com.google.common..";
  private static final String NETTY = "io.netty..";
  private static final String LOGGING = "org.slf4j..";
  private static final String JSON = "tools.jackson..";
  private static final String MICROMETER = "io.micrometer..";
  private static final String OPEN_TELEMETRY = "io.opentelemetry..";

  /** Filled by {@link #mayDependOn} while the rules below are initialized. */
  private static final List<String> PACKAGES_WITH_RULES = new ArrayList<>();

  // --- broker-model and broker-storage

  @ArchTest
  static final ArchRule message =
      mayDependOn("message", PROTOBUF, PUBLIC_CONTRACT, "org.raftbroker.proto.peer");

  @ArchTest static final ArchRule group = mayDependOn("group", PROTOBUF, LOG_FORMAT);

  @ArchTest static final ArchRule retention = mayDependOn("retention", PROTOBUF, LOG_FORMAT);

  @ArchTest static final ArchRule config = mayDependOn("config");

  @ArchTest static final ArchRule time = mayDependOn("time", LOGGING);

  @ArchTest static final ArchRule tls = mayDependOn("tls", "javax.net.ssl..");

  @ArchTest
  static final ArchRule storage =
      mayDependOn("storage", ours("group"), ours("retention"), LOG_FORMAT);

  @ArchTest
  static final ArchRule rocksdb =
      mayDependOn(
          "storage.rocksdb",
          ours("storage"),
          ours("group"),
          ours("retention"),
          LOG_FORMAT,
          PROTOBUF,
          LOGGING,
          "org.rocksdb..");

  @ArchTest
  static final ArchRule onlyOnePackageKnowsRocksDb = onlyIn("storage.rocksdb", "org.rocksdb..");

  @ArchTest
  static final ArchRule cassandra =
      mayDependOn(
          "storage.cassandra",
          ours("storage"),
          LOGGING,
          "javax.net.ssl..",
          PROTOBUF,
          "com.datastax.oss.driver.api..");

  @ArchTest
  static final ArchRule onlyOnePackageKnowsCassandra =
      onlyIn("storage.cassandra", "com.datastax..");

  @ArchTest
  static final ArchRule postgres =
      mayDependOn(
          "storage.postgres",
          ours("retention"),
          ours("storage"),
          LOGGING,
          "javax.sql..",
          "org.postgresql..",
          "com.zaxxer.hikari..",
          "org.flywaydb..");

  @ArchTest
  static final ArchRule onlyOnePackageKnowsJdbc = onlyIn("storage.postgres", "java.sql..");

  @ArchTest
  static final ArchRule backup =
      mayDependOn("backup", "org.raftbroker.proto.backup", PROTOBUF, "software.amazon.awssdk..");

  // --- broker-cluster

  @ArchTest
  static final ArchRule nodeHealth =
      mayDependOn(
          "cluster.health", ours("cluster.metadata"), PROTOBUF, "org.raftbroker.proto.admin");

  @ArchTest
  static final ArchRule address = mayDependOn("cluster.address", ours("cluster.metadata"));

  @ArchTest
  static final ArchRule metadata =
      mayDependOn("cluster.metadata", PROTOBUF, "org.raftbroker.proto.cluster");

  @ArchTest
  static final ArchRule placement = mayDependOn("cluster.placement", ours("cluster.metadata"));

  @ArchTest
  static final ArchRule upgrade = mayDependOn("cluster.upgrade", ours("cluster.metadata"));

  @ArchTest
  static final ArchRule bootstrap =
      mayDependOn(
          "cluster.bootstrap", ours("cluster.metadata"), PROTOBUF, "org.raftbroker.proto.cluster");

  @ArchTest static final ArchRule clock = mayDependOn("cluster.clock");

  @ArchTest
  static final ArchRule leadership =
      mayDependOn("cluster.leadership", PROTOBUF, "org.raftbroker.proto.cluster");

  @ArchTest
  static final ArchRule reconciliation = mayDependOn("cluster.replica", ours("cluster.leadership"));

  @ArchTest
  static final ArchRule split =
      mayDependOn(
          "cluster.split",
          ours("cluster.metadata"),
          ours("cluster.leadership"),
          ours("cluster.replica"));

  // --- broker-raft

  /**
   * This package uses only value types from storage: deduplication results and adopted subjects.
   */
  @ArchTest
  static final ArchRule command =
      mayDependOn(
          "raft.command", ours("storage"), ours("group"), ours("retention"), PROTOBUF, LOG_FORMAT);

  @ArchTest
  static final ArchRule health = mayDependOn("raft.health", ours("cluster.leadership"), LOGGING);

  @ArchTest static final ArchRule rpc = mayDependOn("raft.rpc", LOGGING, "javax.net.ssl..");

  @ArchTest
  static final ArchRule apply =
      mayDependOn(
          "raft.apply",
          ours("raft.command"),
          ours("storage"),
          ours("group"),
          ours("retention"),
          LOG_FORMAT,
          PROTOBUF);

  /**
   * The same view and entry must produce the same result: no disk, clock, threads, logging or
   * randomness.
   */
  @ArchTest
  static final ArchRule applyIsPure =
      noClasses()
          .that()
          .resideInAPackage(ours("raft.apply"))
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
              ours("raft.apply"),
              ours("raft.command"),
              ours("cluster.."),
              ours("group"),
              ours("retention"),
              ours("message"))
          .should()
          .dependOnClassesThat()
          .haveNameMatching(
              "java\\.lang\\.Thread|java\\.time\\.Clock|java\\.util\\.(Timer|UUID|(Splittable)?Random)|java\\.security\\.SecureRandom"
                  + "|java\\.util\\.concurrent\\.(Executors|\\w*(ExecutorService|PoolExecutor|Pool|Random)|locks\\.LockSupport)|.*SystemScheduler")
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

  private static boolean escapesTheScheduler(JavaAccess<?> access) {
    String target = access.getTarget().getFullName();
    return target.matches(
            "java\\.lang\\.(System\\.(nanoTime|currentTimeMillis)|Math\\.random)\\(.*")
        || target.matches("java\\.time\\.\\w+\\.(now|system)\\(.*")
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

  @ArchTest
  static final ArchRule raft =
      mayDependOn(
          "raft",
          LOG_FORMAT,
          ours("raft.command"),
          ours("raft.apply"),
          ours("storage"),
          ours("retention"),
          PROTOBUF,
          LOGGING);

  @ArchTest
  static final ArchRule replica =
      mayDependOn(
          "raft.replica",
          ours("cluster.leadership"),
          ours("raft"),
          ours("raft.health"),
          ours("storage"),
          "org.raftbroker.proto.cluster",
          PROTOBUF,
          LOGGING);

  @ArchTest
  static final ArchRule staging =
      mayDependOn(
          "raft.staging",
          ours("raft"),
          ours("raft.apply"),
          ours("raft.command"),
          ours("raft.replica"),
          ours("storage"),
          ours("storage.rocksdb"),
          "org.raftbroker.proto.cluster",
          PROTOBUF,
          LOGGING);

  @ArchTest
  static final ArchRule replicaBackup =
      mayDependOn(
          "raft.backup",
          ours("raft"),
          ours("raft.command"),
          ours("raft.replica"),
          ours("retention"),
          ours("storage"),
          ours("storage.rocksdb"),
          PROTOBUF,
          LOGGING);

  @ArchTest
  static final ArchRule shardRetention =
      mayDependOn(
          "raft.retention", ours("raft"), ours("raft.command"), ours("retention"), ours("storage"));

  @ArchTest
  static final ArchRule control =
      mayDependOn(
          "raft.control",
          ours("cluster.."),
          ours("raft"),
          ours("raft.backup"),
          ours("raft.health"),
          ours("raft.replica"),
          ours("raft.retention"),
          ours("raft.staging"),
          ours("storage"),
          ours("storage.rocksdb"),
          LOGGING);

  @ArchTest
  static final ArchRule ratis =
      mayDependOn(
          "raft.ratis",
          ours("raft.control"),
          ours("raft.backup"),
          ours("raft.replica"),
          ours("raft.retention"),
          ours("raft.staging"),
          ours("raft.health"),
          "org.raftbroker.proto.cluster",
          ours("cluster.."),
          ours("group"),
          ours("retention"),
          LOG_FORMAT,
          ours("raft.rpc"),
          ours("raft"),
          ours("raft.command"),
          ours("raft.apply"),
          ours("storage"),
          ours("storage.rocksdb"),
          PROTOBUF,
          LOGGING,
          "org.apache.ratis..");

  @ArchTest
  static final ArchRule archive =
      mayDependOn(
          "raft.archive",
          ours("retention"),
          ours("raft"),
          ours("raft.command"),
          ours("storage"),
          LOGGING);

  @ArchTest
  static final ArchRule onlyOnePackageKnowsRatis = onlyIn("raft.ratis", "org.apache.ratis..");

  // --- broker-engine and broker-server

  @ArchTest
  static final ArchRule membership =
      mayDependOn(
          "server.membership", ours("cluster.address"), "org.raftbroker.proto.cluster", LOGGING);

  @ArchTest
  static final ArchRule jgroupsMembership =
      mayDependOn(
          "server.membership.jgroups",
          ours("cluster.address"),
          ours("server.membership"),
          ours("raft.rpc"),
          LOGGING,
          "org.jgroups..");

  @ArchTest
  static final ArchRule onlyOnePackageKnowsJGroups =
      onlyIn("server.membership.jgroups", "org.jgroups..");

  @ArchTest
  static final ArchRule serfMembership =
      mayDependOn(
          "server.membership.serf",
          ours("cluster.address"),
          ours("server.membership"),
          LOGGING,
          "org.msgpack..");

  /** The Kubernetes source supplements any provider, so it must not depend on a specific one. */
  @ArchTest
  static final ArchRule kubernetesMembership =
      mayDependOn(
          "server.membership.kubernetes",
          ours("server.membership"),
          LOGGING,
          JSON,
          "javax.net.ssl..");

  @ArchTest
  static final ArchRule delivery =
      mayDependOn("engine.subscription", ours("raft"), ours("storage"), PROTOBUF, LOGGING);

  /** Delivery code may access the transport only through {@code Outbound}. */
  @ArchTest
  static final ArchRule deliveryKnowsNoTransport =
      noClasses()
          .that()
          .resideInAPackage(ours("engine.subscription"))
          .should()
          .dependOnClassesThat()
          .resideInAnyPackage(GRPC, NETTY, "org.raftbroker.proto..");

  @ArchTest
  static final ArchRule wildcard =
      mayDependOn(
          "engine.subscription.pattern",
          ours("engine.subscription"),
          ours("raft"),
          ours("storage"),
          "org.raftbroker.proto..",
          PROTOBUF,
          LOGGING);

  /** Dispatch code may use the peer protocol's messages, but not a transport. */
  @ArchTest
  static final ArchRule dispatch =
      mayDependOn(
          "engine.queue.dispatch",
          ours("engine.retention"),
          ours("group"),
          ours("retention"),
          ours("raft"),
          ours("raft.command"),
          ours("storage"),
          "org.raftbroker.proto..",
          PROTOBUF,
          LOGGING);

  @ArchTest
  static final ArchRule sweepers =
      mayDependOn(
          "engine.retention",
          ours("retention"),
          ours("group"),
          ours("raft"),
          ours("raft.command"),
          ours("storage"),
          "org.raftbroker.proto..",
          PROTOBUF,
          LOGGING);

  @ArchTest
  static final ArchRule groups =
      mayDependOn(
          "engine.queue",
          ours("engine.queue.dispatch"),
          ours("group"),
          ours("raft"),
          ours("raft.command"),
          "org.raftbroker.proto..",
          PROTOBUF,
          LOGGING);

  @ArchTest
  static final ArchRule transport =
      mayDependOn(
          "server.transport",
          RICH_ERRORS,
          GRPC,
          NETTY,
          PROTOBUF,
          LOGGING,
          "com.sun.management..",
          "javax.net.ssl..");

  @ArchTest
  static final ArchRule peer =
      mayDependOn(
          "server.peer",
          ours("cluster.address"),
          ours("server.transport"),
          ours("engine.queue.dispatch"),
          ours("engine.subscription.pattern"),
          ours("engine.subscription"),
          ours("server.membership"),
          ours("raft"),
          ours("raft.command"),
          ours("storage"),
          "org.raftbroker.proto..",
          GRPC,
          NETTY,
          PROTOBUF,
          LOGGING);

  @ArchTest
  static final ArchRule cluster =
      mayDependOn(
          "server.cluster",
          ours("server.peer"),
          ours("server.membership"),
          ours("raft"),
          ours("raft.command"),
          ours("cluster.."),
          ours("storage"),
          "org.raftbroker.proto.cluster",
          GRPC,
          PROTOBUF,
          LOGGING);

  @ArchTest
  static final ArchRule restore =
      mayDependOn(
          "server.restore",
          ours("backup"),
          "org.raftbroker.proto..",
          ours("group"),
          ours("retention"),
          ours("storage"),
          ours("storage.rocksdb"),
          ours("raft.archive"),
          ours("raft.apply"),
          ours("raft.command"),
          GUAVA,
          ours("raft"),
          ours("cluster.."),
          ours("raft.replica"),
          ours("raft.staging"),
          PROTOBUF,
          LOGGING);

  @ArchTest
  static final ArchRule policy =
      mayDependOn("engine.policy", "org.raftbroker.proto.admin", PROTOBUF);

  @ArchTest
  static final ArchRule access =
      mayDependOn(
          "server.access",
          ours("engine.policy"),
          ours("server.cluster"),
          ours("cluster.."),
          "org.raftbroker.proto.admin",
          PROTOBUF,
          GUAVA,
          LOGGING,
          "com.nimbusds..",
          "javax.net.ssl..");

  @ArchTest
  static final ArchRule quota =
      mayDependOn(
          "engine.quota",
          ours("engine.policy"),
          ours("raft"),
          ours("storage"),
          "org.raftbroker.proto.admin",
          PROTOBUF);

  @ArchTest
  static final ArchRule grpc =
      mayDependOn(
          "server.grpc..",
          ours("cluster.health"),
          ours("raft.archive"),
          ours("server.access"),
          ours("engine.queue"),
          ours("engine.retention"),
          ours("engine.subscription.pattern"),
          ours("group"),
          ours("retention"),
          "org.raftbroker.proto.peer",
          ours("engine.policy"),
          ours("engine.quota"),
          "org.raftbroker.proto.cluster",
          GUAVA,
          "javax.net.ssl..",
          ours("server.cluster"),
          ours("cluster.."),
          ours("engine.subscription"),
          ours("server.peer"),
          ours("server.transport"),
          ours("server.membership"),
          ours("raft"),
          ours("storage"),
          PUBLIC_CONTRACT,
          "org.raftbroker.proto.admin",
          GRPC,
          RICH_ERRORS,
          NETTY,
          PROTOBUF,
          LOGGING);

  @ArchTest
  static final ArchRule http =
      mayDependOn(
          "server.http",
          ours("cluster.health"),
          ours("server.access"),
          "org.raftbroker.proto.admin",
          ours("server.metrics"),
          ours("server.membership"),
          ours("server.transport"),
          ours("raft"),
          NETTY,
          LOGGING,
          JSON,
          "com.sun.net.httpserver..");

  /**
   * The console is a normal client of its node. It must not depend on anything behind the gRPC
   * port.
   */
  @ArchTest
  static final ArchRule console =
      mayDependOn(
          "server.console",
          ours("cluster.health"),
          ours("server.http"),
          ours("server.membership"),
          ours("server.transport"),
          PUBLIC_CONTRACT,
          "org.raftbroker.proto.admin",
          GRPC,
          RICH_ERRORS,
          PROTOBUF,
          LOGGING,
          JSON,
          "com.sun.net.httpserver..");

  /**
   * Depends on the gRPC package's tracer interface, which it implements, and on the outbound
   * interface of delivery.
   */
  @ArchTest
  static final ArchRule tracing =
      mayDependOn(
          "server.tracing",
          ours("server.grpc.."),
          ours("engine.subscription"),
          ours("storage"),
          ours("message"),
          ours("config"),
          PROTOBUF,
          OPEN_TELEMETRY);

  @ArchTest
  static final ArchRule onlyOnePackageKnowsOpenTelemetry = onlyIn("server.tracing", OPEN_TELEMETRY);

  /** The metrics package depends on the packages whose observer interfaces it implements. */
  @ArchTest
  static final ArchRule metrics =
      mayDependOn(
          "server.metrics",
          ours("cluster.health"),
          ours("engine.subscription"),
          ours("engine.queue.dispatch"),
          ours("server.grpc.."),
          ours("server.membership"),
          ours("raft"),
          ours("raft.archive"),
          ours("storage"),
          "org.raftbroker.proto..",
          GRPC,
          MICROMETER,
          "io.prometheus.metrics..",
          LOGGING);

  @ArchTest
  static final ArchRule onlyOnePackageKnowsMicrometer = onlyIn("server.metrics", MICROMETER);

  /** The configuration loader depends on every package that defines a configuration record. */
  @ArchTest
  static final ArchRule serverConfig =
      mayDependOn(
          "server.config",
          ours("cluster.address"),
          ours("cluster.metadata"),
          ours("server.restore"),
          ours("server.access"),
          ours("storage.rocksdb"),
          ours("storage.cassandra"),
          ours("storage.postgres"),
          ours("raft"),
          ours("raft.archive"),
          ours("raft.health"),
          ours("server.membership"),
          ours("server.membership.jgroups"),
          ours("server.membership.kubernetes"),
          ours("server.membership.serf"),
          ours("engine.subscription"),
          ours("server.peer"),
          ours("server.cluster"),
          ours("server.grpc.."),
          ours("server.http"),
          ours("server.console"),
          ours("server.tracing"),
          LOGGING,
          JSON,
          "org.snakeyaml.engine..");

  @ArchTest
  static final ArchRule logging = mayDependOn("server.logging", LOGGING, "ch.qos.logback..");

  /** The composition root depends on every package, so no package may depend on it. */
  @ArchTest
  static final ArchRule nobodyKnowsTheCompositionRoot =
      noClasses()
          .that()
          .resideOutsideOfPackage(ours("server"))
          .should()
          .dependOnClassesThat()
          .resideInAPackage(ours("server"));

  // --- all modules

  @ArchTest
  static final ArchRule everyPackageHasARule =
      classes()
          .that(
              resideInAPackage("org.raftbroker..")
                  .and(
                      JavaClass.Predicates.resideOutsideOfPackages(
                          "org.raftbroker.proto..",
                          "org.raftbroker.localservers..",
                          "org.raftbroker.testservers..")))
          .should()
          .resideInAnyPackage(
              Stream.concat(PACKAGES_WITH_RULES.stream(), Stream.of("server"))
                  .map(ArchitectureTest::ours)
                  .toArray(String[]::new));

  @ArchTest
  static final ArchRule noCycles =
      slices().matching("org.raftbroker.(**)").should().beFreeOfCycles();

  @ArchTest
  static final ArchRule everyPackageIsNullMarked =
      classes()
          .that()
          .resideInAPackage("org.raftbroker..")
          .and()
          .resideOutsideOfPackage("org.raftbroker.proto..")
          .should(beInANullMarkedPackage());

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

  /**
   * Every package may depend on the JDK, the domain types, the configuration reader, certificates,
   * the scheduler and the nullness annotations.
   */
  private static ArchRule mayDependOn(String name, String... known) {
    PACKAGES_WITH_RULES.add(name);
    String[] all =
        Stream.concat(
                Stream.of(
                    "java..",
                    "org.jspecify.annotations",
                    ours("message"),
                    ours("config"),
                    ours("tls"),
                    ours("time"),
                    ours(name)),
                Stream.of(known))
            .toArray(String[]::new);
    return classes()
        .that()
        .resideInAPackage(ours(name))
        .should()
        .onlyDependOnClassesThat(resideInAnyPackage(all));
  }

  private static ArchRule onlyIn(String name, String library) {
    return noClasses()
        .that()
        .resideOutsideOfPackages(ours(name), ours("localservers")) // not part of the server
        .should()
        .dependOnClassesThat()
        .resideInAPackage(library);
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
