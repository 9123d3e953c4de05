package org.raftbroker.server.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static org.junit.jupiter.api.Assumptions.assumeFalse;
import static org.junit.jupiter.params.provider.Arguments.argumentSet;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the exact error messages for invalid configurations. */
class ConfigProblemsTest {
  /** Lines 1 to 10 of a valid file, so that any problem is in the lines that a test appends. */
  private static final String GOOD =
      """
      cluster:
        name: local
        members:
          - id: n1
            grpc: 127.0.0.1:9091
            raft: 127.0.0.1:9191
            http: 127.0.0.1:9391
      node:
        id: n1
        dataDir: data
      """;

  @TempDir Path directory;

  static Stream<Arguments> badFiles() {
    return Stream.of(
        file(
            "section misspelt",
            GOOD + "groupComit: {}\n",
            "line 11: unknown key groupComit; did you mean groupCommit?"),
        file(
            "key misspelt",
            GOOD + "groupCommit:\n  max-pending-byte: 1MiB\n",
            "line 12: unknown key groupCommit.max-pending-byte; did you mean"
                + " groupCommit.maxPendingBytes?"),
        file(
            "key in the wrong section",
            GOOD + "shards: 3\n",
            "line 11: unknown key shards; did you mean cluster.shards?"),
        file(
            "section unlike any",
            GOOD + "kafka: {brokers: 3}\n",
            "line 11: unknown key kafka; known sections: cluster, node, listen, security, membership,"
                + " groupCommit, raft, store, disk, archive, cassandra, postgres, delivery, limits,"
                + " placement, upgrade, restore, http, tracing, shutdown"),
        file(
            "key unlike any",
            GOOD + "shutdown: {xyz: 1}\n",
            "line 11: unknown key shutdown.xyz; known in shutdown: timeout"),
        file(
            "key of a member misspelt",
            GOOD.replace("    http:", "    htp:"),
            "cluster.members[0].http: missing; specify it as host:port",
            "line 7: unknown key cluster.members[0].htp; did you mean cluster.members[0].http?"),
        file(
            "more than the heap can take",
            GOOD + "store: {writeBufferBytes: 1GiB}\n",
            "line 11: store.writeBufferBytes is \"1GiB\"; must be at most half the heap size, that is, at most "
                + (Runtime.getRuntime().maxMemory() >> 21)
                + " MiB; to allow more, increase BROKER_MEMORY"),
        file(
            "key twice",
            GOOD + "shutdown:\n  timeout: 5s\n  timeout: 6s\n",
            "line 13: shutdown.timeout appears twice, first on line 12; remove one"),
        file(
            "text for a number",
            GOOD.replace("  name:", "  shards: three\n  name:"),
            "line 2: cluster.shards is \"three\"; must be a whole number from 1 to 64 (default 1)"),
        file(
            "list for a number",
            GOOD.replace("  name:", "  shards: [3]\n  name:"),
            "line 2: cluster.shards is a list; must be a whole number from 1 to 64 (default 1)"),
        file(
            "section for a number",
            GOOD.replace("  name:", "  shards: {n: 3}\n  name:"),
            "line 2: cluster.shards is a section; must be a whole number from 1 to 64 (default 1)"),
        file(
            "number out of range",
            GOOD.replace("  name:", "  shards: 65\n  name:"),
            "line 2: cluster.shards is \"65\"; must be a whole number from 1 to 64 (default 1)"),
        file(
            "number beyond any",
            GOOD.replace("  name:", "  shards: 99999999999999999999\n  name:"),
            "line 2: cluster.shards is \"99999999999999999999\"; must be a whole number from 1 to"
                + " 64 (default 1)"),
        file(
            "size in a unit that is none",
            GOOD + "limits:\n  maxBodyBytes: 512KB\n",
            "line 12: limits.maxBodyBytes is \"512KB\"; must be a size from 1KiB to 8MiB,"
                + " such as 65536, 64KiB or 4MiB (default 4MiB)"),
        file(
            "size out of range",
            GOOD + "limits:\n  maxBodyBytes: 2GiB\n",
            "line 12: limits.maxBodyBytes is \"2GiB\"; must be a size from 1KiB to 8MiB,"
                + " such as 65536, 64KiB or 4MiB (default 4MiB)"),
        file(
            "backlog that is too small",
            GOOD + "archive:\n  maxBacklogBytes: 1MiB\n",
            "line 12: archive.maxBacklogBytes is \"1MiB\"; must be a size from 16MiB to 16TiB,"
                + " such as 65536, 64KiB or 4MiB (default 8GiB)"),
        file(
            "size beyond any",
            GOOD + "raft:\n  snapshotEveryBytes: 99999999TiB\n",
            "line 12: raft.snapshotEveryBytes is \"99999999TiB\"; must be a size from 1MiB to 64GiB,"
                + " such as 65536, 64KiB or 4MiB (default 256MiB)"),
        file(
            "time without a unit",
            GOOD + "shutdown:\n  timeout: 20\n",
            "line 12: shutdown.timeout is \"20\"; must be a duration from 1s to 10m, such as"
                + " 250ms, 10s or 5m (default 20s)"),
        file(
            "time out of range",
            GOOD + "shutdown:\n  timeout: 1h\n",
            "line 12: shutdown.timeout is \"1h\"; must be a duration from 1s to 10m, such as"
                + " 250ms, 10s or 5m (default 20s)"),
        file(
            "flag that is none",
            GOOD + "archive:\n  enabled: yes\n",
            "line 12: archive.enabled is \"yes\"; must be true or false (default false)"),
        file(
            "value for a section",
            GOOD + "store: 5\n",
            "line 11: store is \"5\"; must be a section: indented keys below it"),
        file(
            "list for a section",
            GOOD + "store:\n  - 5\n",
            "line 11: store is a list; must be a section: indented keys below it"),
        file(
            "section for a list",
            """
            cluster:
              name: local
              members:
                n1: 127.0.0.1
            node: {id: n1, dataDir: data}
            """,
            "line 3: cluster.members is a section; must be a list of sections, each beginning with"
                + " \"- \""),
        file(
            "values for members",
            """
            cluster: {name: local, members: [n1]}
            node: {id: n1, dataDir: data}
            """,
            "line 1: cluster.members[0] is \"n1\"; must be a section: keys with values",
            "line 2: node.id is \"n1\"; must be one of the IDs in cluster.members: ; or,"
                + " for a node that joins later, set its addresses: node.grpc, node.raft and"
                + " node.http"),
        file(
            "nearly nothing",
            "cluster: {}\n",
            "cluster.name: missing; must be 1 to 64 characters from a-z, 0-9 and -",
            "cluster.members: missing; list the initial members with their id, grpc, raft"
                + " and http fields",
            "node.id: missing; specify this node's member ID",
            "node.dataDir: missing; specify the directory for this node's log and store"),
        file(
            "bad names",
            GOOD.replace("name: local", "name: My Cluster").replace("id: n1", "id: n_1"),
            "line 2: cluster.name is \"My Cluster\"; must be 1 to 64 characters from a-z,"
                + " 0-9 and -",
            "line 4: cluster.members[0].id is \"n_1\"; must be 1 to 64 characters from"
                + " A-Z, a-z, 0-9 and -"),
        file(
            "unknown self",
            GOOD.replace("  id: n1\n  data", "  id: n2\n  data"),
            "line 9: node.id is \"n2\"; must be one of the IDs in cluster.members: n1; or,"
                + " for a node that joins later, set its addresses: node.grpc, node.raft and"
                + " node.http"),
        file(
            "a listed node with other addresses of its own",
            GOOD + "  raft: 127.0.0.1:9191\n  grpc: 127.0.0.1:9092\n  gossip: 0.0.0.0:9291\n",
            "line 13: node.gossip is \"0.0.0.0:9291\"; the address is not reachable from other"
                + " hosts; specify the advertised address here, and the bind address in"
                + " listen.gossip",
            "line 12: node.grpc is \"127.0.0.1:9092\"; must be the same as for n1 in"
                + " cluster.members, or be omitted"),
        file(
            "a node that joins, with a bad id",
            GOOD.replace("  id: n1\n  data", "  id: n_1\n  data")
                + "  raft: 127.0.0.2:9191\n  grpc: 127.0.0.2:9091\n  http: 127.0.0.2:9391\n",
            "line 9: node.id is \"n_1\"; must be 1 to 64 characters from A-Z, a-z, 0-9 and -"),
        file(
            "gossip without an address",
            GOOD + "membership: {provider: jgroups}\n",
            "line 11: membership.provider is \"jgroups\"; requires a gossip address for"
                + " this node: add it to its entry in cluster.members, or set node.gossip"),
        file(
            "kubernetes without a pod",
            GOOD + "membership: {kubernetes: {enabled: true}}\n",
            "line 11: membership.kubernetes.enabled is \"true\"; needs membership.provider"
                + " jgroups or serf, because static has no failure detection; the variable"
                + " KUBERNETES_SERVICE_HOST, which every pod has; the name of this pod, such as"
                + " broker-0, as node.id instead of n1"),
        file(
            "bad membership",
            GOOD
                + """
                membership:
                  provider: zookeeper
                  jgroups: {contacts: "10.0.0.1:9291,10.0.0.2", dns: gossip, failureTimeout: 1ms}
                  serf: {rpc: 7373, authKey: hush}
                """,
            "line 12: membership.provider is \"zookeeper\"; must be one of jgroups, serf, static"
                + " (default jgroups if this node has a gossip address, else static)",
            "line 13: membership.jgroups.contacts is \"10.0.0.1:9291,10.0.0.2\"; must be a"
                + " comma-separated list of host:port, such as 10.0.0.1:9291,10.0.0.2:9291:"
                + " \"10.0.0.2\" is not host:port",
            "line 13: membership.jgroups.dns is \"gossip\"; must be name:port, such as"
                + " broker-gossip:9291: \"gossip\" is not host:port",
            "line 13: membership.jgroups.failureTimeout is \"1ms\"; must be a duration from 1s"
                + " to 5m, such as 250ms, 10s or 5m (default 6s)",
            "line 14: membership.serf.rpc is \"7373\"; must be host:port, such as 127.0.0.1:7373:"
                + " \"7373\" is not host:port"),
        file(
            "one id for two, one address for two",
            """
            cluster:
              name: local
              shards: 1
              members:
                - {id: n1, grpc: "h:1", raft: "h:2", http: "h:3"}
                - {id: n1, grpc: "g:1", raft: "H:1", http: "g:3"}
            node: {id: n1, dataDir: data}
            security: {insecure: true}
            """,
            "line 6: cluster.members[1].id is \"n1\"; must differ from that of cluster.members[0]",
            "line 6: cluster.members[1].raft is \"H:1\"; must differ from that of"
                + " cluster.members[0].grpc"),
        file(
            "a host name that gRPC rejects",
            GOOD + "  grpc: broker_1:9091\n",
            "line 11: node.grpc is \"broker_1:9091\"; has a host name that gRPC rejects;"
                + " use letters, digits, - and ., such as broker-1:9091"),
        file(
            "bad addresses",
            """
            cluster:
              name: local
              members:
                - id: n1
                  grpc: 127.0.0.1
                  raft: 127.0.0.1:99999
                  http: 0.0.0.0:9391
            node: {id: n1, dataDir: data}
            listen: {grpc: "0.0.0.0:9091", raft: "::1:9091", http: "0.0.0.0:9091"}
            """,
            "line 5: cluster.members[0].grpc is \"127.0.0.1\"; must be host:port, such as"
                + " 10.0.0.1:9091 or [::1]:9091: \"127.0.0.1\" is not host:port",
            "line 6: cluster.members[0].raft is \"127.0.0.1:99999\"; must be host:port,"
                + " such as 10.0.0.1:9091 or [::1]:9091: port 99999 is out of range (1 to 65535)",
            "line 7: cluster.members[0].http is \"0.0.0.0:9391\"; the address is not reachable from"
                + " other hosts; specify the advertised address here, and the bind address in"
                + " listen.http",
            "line 9: listen.raft is \"::1:9091\"; must be host:port, such as 10.0.0.1:9091"
                + " or [::1]:9091: \"::1:9091\" is not host:port; write an IPv6 address as"
                + " [address]:port",
            "line 9: listen.http is \"0.0.0.0:9091\"; must differ from listen.grpc",
            "security.certificates: missing, and this node listens on a non-loopback"
                + " address; create certificates with \"brokerctl certs\", or allow"
                + " unauthenticated access with \"security.insecure: true\""),
        file(
            "issuer that anyone could impersonate",
            GOOD
                + "security: {certificates: tls, issuers: [{name: key, issuer: i, keys: 'http://a/k'}]}\n",
            "line 11: security.issuers[0].keys is \"http://a/k\"; must be a file or an https URL with the issuer's JSON Web Key Set",
            "line 11: security.issuers[0].name is \"key\"; must be a unique name of at most 32 characters"
                + " from a-z, 0-9 and -, starting with a letter; 'key', 'cert' and 'node' are reserved",
            "security.issuers[0].audience: missing; without it, tokens for other services would be accepted"),
        file(
            "alias",
            GOOD.replace("name: local", "name: &x local")
                .replace("id: n1\n  data", "id: *x\n  data"),
            "line 9: node.id begins with *, which denotes an alias in YAML; quote it, or"
                + " write the value out"),
        file(
            "value that would break the line",
            GOOD.replace("name: local", "name: \"a\\nb\\e[31m" + "x".repeat(100) + "\""),
            "line 2: cluster.name is \"a\\u000ab\\u001b[31m"
                + "x".repeat(52)
                + "…\"; must be 1 to 64 characters from a-z, 0-9 and -"),
        file(
            "path that no file system has",
            GOOD.replace("dataDir: data", "dataDir: \"da\\0ta\""),
            "line 10: node.dataDir is \"da\\u0000ta\"; must be a path: Nul character not allowed"),
        file(
            "two documents",
            GOOD + "---\nnode: {}\n",
            "line 12: found a second YAML document; the file must have only one"),
        file(
            "list at the top",
            "- a\n",
            "line 1: the file is a list; it must be a map of sections, such as \"cluster:\" with"
                + " indented keys below"),
        file(
            "text at the top",
            "hello\n",
            "line 1: the file is a value; it must be a map of sections, such as \"cluster:\" with"
                + " indented keys below"),
        file("empty", "", "the file is empty; it needs at least the sections cluster and node"),
        file(
            "comments only",
            "# nothing\n",
            "the file is empty; it needs at least the sections cluster and node"),
        file(
            "tab",
            "cluster:\n\tname: x\n",
            "line 2, column 1: invalid YAML: found character '\\t(TAB)' that cannot start"
                + " any token. (Do not use \\t(TAB) for indentation) (while scanning for the"
                + " next token)"),
        file(
            "colon in a value",
            "cluster:\n  secret: a: b\n",
            "line 2, column 12: invalid YAML: mapping values are not allowed here"),
        file(
            "bracket open",
            "cluster: {name: x\n",
            "line 2, column 1: invalid YAML: expected ',' or '}', but got <stream end>"
                + " (while parsing a flow mapping)"),
        file(
            "key that is a list",
            "? [a]\n: b\n",
            "line 1: invalid YAML: Expected a property name (Scalar value in YAML), got this"
                + " instead: +SEQ []"),
        file(
            "control character",
            "cluster:\n  name: \u0001\n",
            "line 2: invalid YAML: character U+0001 is not allowed"),
        file(
            "control character at once",
            "\u0001",
            "line 1: invalid YAML: character U+0001 is not allowed"),
        file(
            "secret that is YAML's alias",
            "postgres:\n  password: *hush\n" + GOOD,
            "line 2: postgres.password begins with *, which denotes an alias in YAML;"
                + " quote it, or write the value out"));
  }

  private static Arguments file(String name, String yaml, String... problems) {
    return argumentSet(name, yaml, List.of(problems));
  }

  @ParameterizedTest
  @MethodSource("badFiles")
  void rejectsInvalidFileWithAHint(String yaml, List<String> problems) throws IOException {
    assertThat(problems(yaml, Map.of())).containsExactlyElementsOf(problems);
  }

  static Stream<Arguments> badVariables() {
    return Stream.of(
        variable(
            "BROKER_NODE_DATADR",
            "/data",
            "unknown variable BROKER_NODE_DATADR; did you mean BROKER_NODE_DATADIR?"),
        variable(
            "BROKER_NODE_DATA_DIR",
            "/data",
            "unknown variable BROKER_NODE_DATA_DIR; did you mean BROKER_NODE_DATADIR?"),
        variable(
            "BROKER_LOG_LEVLE",
            "INFO",
            "unknown variable BROKER_LOG_LEVLE; did you mean BROKER_LOG_LEVEL?"),
        variable(
            "BROKER_KAFKA_BROKERS",
            "3",
            "unknown variable BROKER_KAFKA_BROKERS; every BROKER_ variable must be the path of a"
                + " key, as BROKER_NODE_DATADIR is for node.dataDir"),
        variable(
            "BROKER_CLUSTER_MEMBERS",
            "a,b,c",
            "BROKER_CLUSTER_MEMBERS cannot be set to a scalar value: cluster.members is a"
                + " list; set its keys individually, as in BROKER_CLUSTER_MEMBERS_0_ID"),
        variable(
            "BROKER_GROUPCOMMIT",
            "x",
            "BROKER_GROUPCOMMIT cannot be set to a scalar value: groupCommit is a section;"
                + " set its keys individually, as in BROKER_GROUPCOMMIT_MAXPENDINGBYTES"),
        variable(
            "BROKER_CLUSTER_SHARDS",
            "0",
            "BROKER_CLUSTER_SHARDS is \"0\"; must be a whole number from 1 to 64 (default 1)"),
        variable(
            "BROKER_NODE_ID",
            "n9",
            "BROKER_NODE_ID is \"n9\"; must be one of the IDs in cluster.members: n1; or,"
                + " for a node that joins later, set its addresses: node.grpc, node.raft and"
                + " node.http"),
        variable(
            "BROKER_LOG_FORMAT",
            "JSON",
            "BROKER_LOG_FORMAT is \"JSON\"; must be one of text, json (default text)"),
        variable(
            "BROKER_LOG_LEVEL",
            "loud",
            "BROKER_LOG_LEVEL is \"loud\"; must be one of INFO, DEBUG, TRACE, WARN, ERROR, OFF"
                + " (default INFO)"),
        variable(
            "BROKER_CLUSTER_MEMBERS_7_ID",
            "n7",
            "unknown variable BROKER_CLUSTER_MEMBERS_7_ID; did you mean"
                + " BROKER_CLUSTER_MEMBERS_0_ID?"));
  }

  private static Arguments variable(String name, String value, String problem) {
    return argumentSet(name, name, value, problem);
  }

  @ParameterizedTest
  @MethodSource("badVariables")
  void rejectsInvalidVariableWithAHint(String name, String value, String problem)
      throws IOException {
    assertThat(problems(GOOD, Map.of(name, value))).containsExactly(problem);
  }

  @Test
  void reportsAllProblemsTogether() throws IOException {
    String yaml =
        """
        cluster:
          shards: 100
          members: []
        groupComit: {}
        """;

    Path file = Files.writeString(directory.resolve("broker.yaml"), yaml);

    assertThatThrownBy(() -> NodeConfig.load(file, Map.of("BROKER_NODE_IDD", "n1")))
        .hasMessage(
            "7 problems in the configuration "
                + file
                + ":\n"
                + "  cluster.name: missing; must be 1 to 64 characters from a-z, 0-9 and -\n"
                + "  line 2: cluster.shards is \"100\"; must be a whole number from 1 to 64"
                + " (default 1)\n"
                + "  cluster.members: missing; list the initial members with their id, grpc,"
                + " raft and http fields\n"
                + "  node.id: missing; specify this node's member ID\n"
                + "  node.dataDir: missing; specify the directory for this node's log and"
                + " store\n"
                + "  line 4: unknown key groupComit; did you mean groupCommit?\n"
                + "  unknown variable BROKER_NODE_IDD; did you mean BROKER_NODE_ID?");
  }

  @Test
  void missingFileErrorIncludesThePath() {
    Path file = directory.resolve("a").resolve("..").resolve("absent.yaml");

    assertThat(rejection(file, Map.of()))
        .containsExactly(
            "the file does not exist (resolved to " + directory.resolve("absent.yaml") + ")");
  }

  @Test
  void rejectsADirectory() {
    assertThat(rejection(directory, Map.of()))
        .containsExactly("this is a directory; specify a configuration file");
  }

  @Test
  void unreadableFileErrorIncludesTheUser() throws IOException {
    Path file = Files.writeString(directory.resolve("broker.yaml"), GOOD);
    Files.setPosixFilePermissions(file, Set.of());
    assumeFalse(Files.isReadable(file), "this user may read everything");

    assertThat(rejection(file, Map.of()))
        .containsExactly(
            "the file cannot be read by the user "
                + System.getProperty("user.name")
                + "; change its owner or mode");
  }

  @Test
  void rejectsNonUtf8File() throws IOException {
    Path file =
        Files.write(
            directory.resolve("latin.yaml"),
            "cluster: {name: k\u00f6ln}\n".getBytes(StandardCharsets.ISO_8859_1));

    assertThat(rejection(file, Map.of())).containsExactly("the file is not UTF-8 text");
  }

  @Test
  void rejectsAHugeFileWithoutReadingItFully() {
    assertThat(rejection(Path.of("/dev/zero"), Map.of()))
        .containsExactly("the file is larger than 1MiB, the limit for a configuration file");
  }

  @Test
  void ignoresByteOrderMark() throws IOException {
    Path file = Files.writeString(directory.resolve("bom.yaml"), "\uFEFF" + GOOD);

    assertThat(NodeConfig.load(file, Map.of()).node().id()).isEqualTo("n1");
  }

  private List<String> problems(String yaml, Map<String, String> environment) throws IOException {
    return rejection(Files.writeString(directory.resolve("broker.yaml"), yaml), environment);
  }

  /** Returns one line for each problem. */
  private static List<String> rejection(Path file, Map<String, String> environment) {
    ConfigException rejection =
        catchThrowableOfType(ConfigException.class, () -> NodeConfig.load(file, environment));
    return String.valueOf(rejection.getMessage())
        .lines()
        .skip(1)
        .map(line -> line.substring(2))
        .toList();
  }

  /** Regression test: the password appeared in the log and in /readyz. */
  @ParameterizedTest
  @ValueSource(
      strings = {
        "postgres: {url: 'jdbc:postgresql://app:hunter2@db:5432/broker'}",
        "postgres: {url: 'jdbc:postgresql://app:hunter2/?#@db/broker'}",
        "postgres: {url: 'jdbc:postgresql://db/broker?password=hunter2'}",
        "postgres: 'postgres://app:hunter2@db/broker'",
        "tracing: {endpoint: 'https://app:hunter2@collector:4318'}",
        "restore: {from: 's3://key:hunter2@bucket/prefix'}"
      })
  void rejectsAPasswordInAUrlWithoutShowingIt(String yaml, @TempDir Path own) throws IOException {
    Path file = MinimalConfig.with(own, yaml + "\n");

    assertThatThrownBy(() -> NodeConfig.load(file, Map.of()))
        .hasMessageContaining("is not shown")
        .hasMessageNotContaining("hunter2");
  }
}
