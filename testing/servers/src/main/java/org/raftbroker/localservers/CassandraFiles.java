package org.raftbroker.localservers;

import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;

/**
 * Generates Cassandra's configuration files, which its jar does not include. Memory is limited
 * because the machine is shared; durability and timeouts keep their defaults.
 */
final class CassandraFiles {
  private static final int HEAP_MEBIBYTES = 512;
  private static final String QUICK_JIT = "-XX:TieredStopAtLevel=1";

  private static final String MAIN = "org.apache.cassandra.service.CassandraDaemon";

  /** The JDK internals that Cassandra 5.0 needs, as listed in its jvm17-server.options. */
  private static final List<String> EXPORTS =
      List.of(
          "java.base/jdk.internal.misc",
          "java.base/jdk.internal.ref",
          "java.base/java.lang.ref",
          "java.base/sun.nio.ch",
          "java.management.rmi/com.sun.jmx.remote.internal.rmi",
          "java.rmi/sun.rmi.registry",
          "java.rmi/sun.rmi.server",
          "java.rmi/sun.rmi.transport",
          "java.rmi/sun.rmi.transport.tcp",
          "java.sql/java.sql",
          "jdk.unsupported/sun.misc");

  private static final List<String> OPENS =
      List.of(
          "java.base/java.io",
          "java.base/java.lang",
          "java.base/java.lang.module",
          "java.base/java.lang.reflect",
          "java.base/java.net",
          "java.base/java.nio",
          "java.base/java.util",
          "java.base/java.util.concurrent",
          "java.base/java.util.concurrent.atomic",
          "java.base/jdk.internal.loader",
          "java.base/jdk.internal.math",
          "java.base/jdk.internal.module",
          "java.base/jdk.internal.ref",
          "java.base/jdk.internal.reflect",
          "java.base/jdk.internal.util.jar",
          "java.base/sun.nio.ch",
          "jdk.management/com.sun.management.internal");

  private final CassandraSettings settings;
  private final List<Integer> ring;

  /**
   * Configures one node.
   *
   * @param ring the storage ports of all nodes in the cluster, including this node
   */
  CassandraFiles(CassandraSettings settings, List<Integer> ring) {
    this.settings = settings;
    this.ring = List.copyOf(ring);
  }

  Path log() {
    return settings.directory().resolve("cassandra.log");
  }

  /** Writes all files, and returns the JVM argument file. */
  Path write(String classPath) throws IOException {
    Files.createDirectories(settings.directory());
    Path yaml = settings.directory().resolve("cassandra.yaml");
    Path logback = settings.directory().resolve("logback.xml");
    Path arguments = settings.directory().resolve("java.args");
    Files.writeString(yaml, yaml());
    Files.writeString(logback, LOGBACK);
    Files.write(arguments, arguments(classPath, yaml, logback), StandardCharsets.UTF_8);
    return arguments;
  }

  private List<String> arguments(String classPath, Path yaml, Path logback) {
    List<String> all = new ArrayList<>();
    all.add("-Xms" + HEAP_MEBIBYTES + "m");
    all.add("-Xmx" + HEAP_MEBIBYTES + "m");
    all.add("-XX:MaxDirectMemorySize=" + HEAP_MEBIBYTES / 2 + "m");
    all.add("-XX:+ExitOnOutOfMemoryError");
    all.add("-XX:+PerfDisableSharedMem");
    all.add("-Xss512k");
    all.add("-Djdk.attach.allowAttachSelf=true");
    all.add("-Dio.netty.tryReflectionSetAccessible=true");
    all.add("-Dcassandra-foreground=yes");
    all.add("-Dcassandra.config=" + yaml.toUri());
    all.add("-Dcassandra.storagedir=" + settings.directory().resolve("data"));
    all.add("-Dlogback.configurationFile=" + logback);
    // A killed JVM does not delete the native libraries that it extracted.
    all.add("-Djava.io.tmpdir=" + settings.directory());
    if (ring.size() > 1
        || ManagementFactory.getRuntimeMXBean().getInputArguments().contains(QUICK_JIT)) {
      // Halve the startup CPU time, because several nodes share the machine, or the caller is a
      // test.
      all.add(QUICK_JIT);
      all.add("-XX:+UseSerialGC");
      all.add("-XX:+UnlockDiagnosticVMOptions");
      all.add("-XX:-BytecodeVerificationRemote");
    }
    // Skip the gossip wait, which is unnecessary when all nodes are seeds with fixed tokens.
    all.add("-Dcassandra.skip_wait_for_gossip_to_settle=0");
    all.add("-Dcassandra.ring_delay_ms=1");
    all.add("-Dcassandra.superuser_setup_delay_ms=0");

    EXPORTS.forEach(name -> all.add("--add-exports=" + name + "=ALL-UNNAMED"));
    OPENS.forEach(name -> all.add("--add-opens=" + name + "=ALL-UNNAMED"));
    all.add("-cp");
    all.add(classPath);
    all.add(MAIN);
    return all.stream().map(CassandraFiles::quoted).toList();
  }

  /** Quotes an argument for a Java argument file, in which backslash is the escape character. */
  private static String quoted(String argument) {
    return '"' + argument.replace("\\", "\\\\").replace("\"", "\\\"") + '"';
  }

  private String yaml() {
    String data = settings.directory().resolve("data").toString();
    int heap = HEAP_MEBIBYTES;
    return String.join(
        "\n",
        "cluster_name: local",
        "num_tokens: 1",
        "partitioner: org.apache.cassandra.dht.Murmur3Partitioner",
        "endpoint_snitch: SimpleSnitch",
        "listen_address: 127.0.0.1",
        "rpc_address: 127.0.0.1",
        "native_transport_port: " + settings.cqlPort(),
        "storage_port: " + settings.storagePort(),
        "seed_provider:",
        "  - class_name: org.apache.cassandra.locator.SimpleSeedProvider",
        "    parameters:",
        "      - seeds: \"" + seeds() + "\"",
        initialToken(),
        "authenticator:",
        "  class_name: "
            + (settings.passwords() ? "PasswordAuthenticator" : "AllowAllAuthenticator"),
        "data_file_directories:",
        "  - " + quotedYaml(data + "/tables"),
        "commitlog_directory: " + quotedYaml(data + "/commitlog"),
        "cdc_raw_directory: " + quotedYaml(data + "/cdc"),
        "hints_directory: " + quotedYaml(data + "/hints"),
        "saved_caches_directory: " + quotedYaml(data + "/caches"),
        "commitlog_sync: periodic",
        "commitlog_sync_period: 200ms",
        "commitlog_segment_size: 16MiB",
        "commitlog_total_space: 256MiB",
        // Use a quarter of the heap for memtables. More would produce fewer, larger SSTables.
        "memtable_heap_space: " + heap / 4 + "MiB",
        "memtable:",
        "  configurations:",
        "    trie:",
        "      class_name: TrieMemtable",
        "    default:",
        "      inherits: trie",
        "file_cache_size: " + heap / 8 + "MiB",
        "networking_cache_size: " + heap / 8 + "MiB",
        "key_cache_size: 8MiB",
        "counter_cache_size: 0MiB",
        "concurrent_reads: 16",
        "concurrent_writes: 16",
        "concurrent_compactors: 1",
        "auto_snapshot: false",
        // They would run without a sandbox; see ThreadAwareSecurityManager.
        "user_defined_functions_enabled: false",
        tls());
  }

  private String seeds() {
    return ring.stream().map(port -> "127.0.0.1:" + port).collect(Collectors.joining(","));
  }

  /** Spaces the nodes evenly around the token ring. A single node chooses its own token. */
  private String initialToken() {
    long spacing = Long.divideUnsigned(-1L, ring.size());
    long token = Long.MIN_VALUE + 1 + spacing * ring.indexOf(settings.storagePort());
    return ring.size() == 1 ? "" : "initial_token: " + token;
  }

  private String tls() {
    Path pem = settings.directory().resolve("tls.pem");
    return !Files.exists(pem)
        ? ""
        : String.join(
            "\n",
            "client_encryption_options:",
            "  enabled: true",
            "  optional: true",
            "  ssl_context_factory:",
            "    class_name: org.apache.cassandra.security.PEMBasedSslContextFactory",
            "  keystore: " + quotedYaml(pem.toString()),
            "  require_client_auth: true",
            "  truststore: " + quotedYaml(pem.toString()),
            "");
  }

  private static String quotedYaml(String text) {
    return "'" + text.replace("'", "''") + "'";
  }

  private static final String LOGBACK =
      """
      <configuration>
        <appender name="out" class="ch.qos.logback.core.ConsoleAppender">
          <encoder>
            <pattern>%d{ISO8601} %-5level [%thread] %logger{20} %msg%n</pattern>
          </encoder>
        </appender>
        <root level="INFO">
          <appender-ref ref="out"/>
        </root>
      </configuration>
      """;
}
