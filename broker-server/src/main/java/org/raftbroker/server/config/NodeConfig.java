package org.raftbroker.server.config;

import java.lang.management.ManagementFactory;
import java.lang.management.MemoryType;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.config.ConfigSection;
import org.raftbroker.config.MemoryPlan;
import org.raftbroker.engine.subscription.DeliveryConfig;
import org.raftbroker.raft.archive.ArchiveConfig;
import org.raftbroker.raft.consensus.RaftConfig;
import org.raftbroker.raft.health.DiskConfig;
import org.raftbroker.raft.write.GroupCommitConfig;
import org.raftbroker.server.access.SecurityConfig;
import org.raftbroker.server.cluster.PlacementConfig;
import org.raftbroker.server.cluster.UpgradeConfig;
import org.raftbroker.server.console.ConsoleConfig;
import org.raftbroker.server.grpc.call.LimitsConfig;
import org.raftbroker.server.membership.MembershipConfig;
import org.raftbroker.server.membership.jgroups.JGroupsConfig;
import org.raftbroker.server.membership.kubernetes.KubernetesConfig;
import org.raftbroker.server.membership.serf.SerfConfig;
import org.raftbroker.server.restore.RestoreConfig;
import org.raftbroker.server.tracing.TracingConfig;
import org.raftbroker.storage.cassandra.CassandraConfig;
import org.raftbroker.storage.postgres.PostgresConfig;
import org.raftbroker.storage.rocksdb.StoreConfig;

/** The whole configuration of a node, with one record for each section of its file. */
public record NodeConfig(
    ClusterConfig cluster,
    NodeIdentity node,
    ListenConfig listen,
    SecurityConfig security,
    MembershipConfig membership,
    JGroupsConfig jgroups,
    SerfConfig serf,
    KubernetesConfig kubernetes,
    GroupCommitConfig groupCommit,
    RaftConfig raft,
    StoreConfig store,
    DiskConfig disk,
    ArchiveConfig archive,
    CassandraConfig cassandra,
    PostgresConfig postgres,
    DeliveryConfig delivery,
    LimitsConfig limits,
    PlacementConfig placement,
    UpgradeConfig upgrade,
    RestoreConfig restore,
    ConsoleConfig console,
    TracingConfig tracing,
    ShutdownConfig shutdown) {
  /** The heap size, capped so that the defaults derived from it stay within their ranges. */
  private static final long HEAP_BYTES =
      Math.min(Runtime.getRuntime().maxMemory(), 64 * ConfigSection.GIB);

  /** The old generation is the largest heap pool of every collector. */
  private static final long OLD_BYTES =
      ManagementFactory.getMemoryPoolMXBeans().stream()
          .filter(pool -> pool.getType() == MemoryType.HEAP)
          .mapToLong(pool -> pool.getUsage().getMax())
          .filter(max -> max > 0)
          .max()
          .orElse(HEAP_BYTES);

  /** A placeholder for an unknown member while the configuration is read. Never used afterwards. */
  private static final Member NOBODY =
      new Member("", Addresses.NONE, Addresses.NONE, Addresses.NONE);

  /**
   * Reads a YAML file and the environment variables that override it.
   *
   * @param environment a variable such as {@code BROKER_NODE_DATADIR} overrides the key that it
   *     names, here {@code node.dataDir}. Items of a list are numbered from 0, as in {@code
   *     BROKER_CLUSTER_MEMBERS_0_ID}. An empty variable counts as not set
   * @throws ConfigException if anything is wrong; it lists all problems
   */
  public static NodeConfig load(Path file, Map<String, String> environment) {
    return ConfigFile.read(file, environment, yaml -> read(yaml, environment)).config();
  }

  /** Returns every setting that {@link #load} would use, and where its value comes from. */
  public static List<Setting> settings(Path file, Map<String, String> environment) {
    return ConfigFile.read(file, environment, yaml -> read(yaml, environment)).settings();
  }

  private static NodeConfig read(ConfigSection yaml, Map<String, String> environment) {
    ClusterConfig cluster = ClusterConfig.read(yaml.section("cluster"));
    NodeIdentity node = NodeIdentity.read(yaml.section("node"), cluster);
    checkIdentity(yaml.section("node"), node, cluster);
    Optional<Member> self = find(node, cluster);
    ListenConfig listen = ListenConfig.read(yaml.section("listen"), self.orElse(NOBODY));
    SecurityConfig security = SecurityConfig.read(yaml.section("security"), listen.all());
    ConfigSection membership = yaml.section("membership");
    boolean hasGossip = self.map(Member::gossip).isPresent();
    MembershipConfig provider = MembershipConfig.read(membership, hasGossip);

    JGroupsConfig jgroups =
        JGroupsConfig.read(membership.section("jgroups"), cluster.gossipAddresses());
    SerfConfig serf = SerfConfig.read(membership.section("serf"));
    KubernetesConfig kubernetes =
        KubernetesConfig.read(
            membership.section("kubernetes"),
            environment,
            node.id(),
            provider.provider() != MembershipConfig.Provider.STATIC);
    GroupCommitConfig groupCommit =
        GroupCommitConfig.read(
            yaml.section("groupCommit"), MemoryPlan.defaultPublishes(HEAP_BYTES));
    RaftConfig raft = RaftConfig.read(yaml.section("raft"), MemoryPlan.defaultLog(HEAP_BYTES));
    StoreConfig store = StoreConfig.read(yaml.section("store"), HEAP_BYTES);
    NodeConfig config =
        new NodeConfig(
            cluster,
            node,
            listen,
            security,
            provider,
            jgroups,
            serf,
            kubernetes,
            groupCommit,
            raft,
            store,
            DiskConfig.read(yaml.section("disk"), store.compactionBytes()),
            ArchiveConfig.read(yaml.section("archive")),
            CassandraConfig.read(yaml.section("cassandra")),
            PostgresConfig.read(yaml.section("postgres")),
            DeliveryConfig.read(yaml.section("delivery"), MemoryPlan.defaultTail(HEAP_BYTES)),
            LimitsConfig.read(yaml.section("limits")),
            PlacementConfig.read(yaml.section("placement")),
            UpgradeConfig.read(yaml.section("upgrade")),
            RestoreConfig.read(yaml.section("restore")),
            ConsoleConfig.read(yaml.section("http").section("console")),
            TracingConfig.read(yaml.section("tracing")),
            ShutdownConfig.read(yaml.section("shutdown")));
    if (!config.archive.enabled() && config.restore.requiresDatabases()) {
      yaml.section("restore")
          .problem("fromDatabases", "requires archive.enabled, as does --recover-from-archive");
    }
    config.checkMemory(yaml);
    return config;
  }

  /** Returns the division of this process's memory. */
  public MemoryPlan memory() {
    return MemoryPlan.of(
        HEAP_BYTES,
        OLD_BYTES,
        raft.logMemoryBytes() + delivery.tailBytes() + groupCommit.maxPendingBytes(),
        archive.enabled());
  }

  /**
   * Checks that the memory settings fit. The full amounts may be in use at once, including during
   * log replay after a crash, so larger values could cause a crash loop.
   */
  private void checkMemory(ConfigSection yaml) {
    if (memory().settings() > MemoryPlan.maxSettings(HEAP_BYTES)) {
      yaml.section("raft")
          .problem(
              "logMemoryBytes",
              "totals %s MiB with delivery.tailBytes and groupCommit.maxPendingBytes, but the heap allows %s MiB; lower them, or increase BROKER_MEMORY"
                  .formatted(
                      memory().settings() / ConfigSection.MIB,
                      MemoryPlan.maxSettings(HEAP_BYTES) / ConfigSection.MIB));
    }
    if (store.writeBufferBytes() > HEAP_BYTES / 2) {
      yaml.section("store")
          .problem(
              "writeBufferBytes",
              "must be at most half the heap size, that is, at most %s MiB; to allow more, increase BROKER_MEMORY"
                  .formatted(HEAP_BYTES / 2 / ConfigSection.MIB));
    }
  }

  private static void checkIdentity(ConfigSection yaml, NodeIdentity node, ClusterConfig cluster) {
    Optional<Member> listed = listed(node, cluster);
    if (listed.isPresent()) {
      for (String key : node.conflictingKeys(listed.get())) {
        yaml.problem(
            key, "must be the same as for " + node.id() + " in cluster.members, or be omitted");
      }
    } else if (!cluster.members().isEmpty() && node.asMember().isEmpty()) {
      String ids = cluster.members().stream().map(Member::id).collect(Collectors.joining(", "));
      yaml.problem(
          "id",
          "must be one of the IDs in cluster.members: "
              + ids
              + "; or, for a node that joins later, set its addresses: node.grpc, node.raft and"
              + " node.http");
    } else if (node.asMember().isPresent() && !ClusterConfig.isMemberId(node.id())) {
      yaml.problem("id", "must be 1 to 64 characters from A-Z, a-z, 0-9 and -");
    }
  }

  public Member self() {
    return find(node, cluster).orElseThrow();
  }

  private static Optional<Member> find(NodeIdentity node, ClusterConfig cluster) {
    return listed(node, cluster).or(node::asMember);
  }

  private static Optional<Member> listed(NodeIdentity node, ClusterConfig cluster) {
    return cluster.members().stream().filter(m -> m.id().equals(node.id())).findFirst();
  }

  /** Returns warnings to log about settings that are valid but probably unintended. */
  public List<String> warnings() {
    List<String> warnings = new ArrayList<>();
    int copies = Math.min(cluster.replicas(), cluster.members().size());
    if (copies % 2 == 0) {
      warnings.add(
          String.format(
              "each shard has %s replicas (cluster.replicas, or all of cluster.members), which"
                  + " tolerate no more failures than %s; add or remove one",
              copies, copies - 1));
    }
    long advisableBytes = MemoryPlan.maxAdvisableSettings(HEAP_BYTES, OLD_BYTES);
    if (memory().settings() > advisableBytes) {
      warnings.add(
          String.format(
              "raft.logMemoryBytes, delivery.tailBytes and groupCommit.maxPendingBytes total %s MiB,"
                  + " so garbage collection may pause the node under load; lower them to %s MiB, or"
                  + " increase BROKER_MEMORY",
              memory().settings() / ConfigSection.MIB, advisableBytes / ConfigSection.MIB));
    }
    if (security.insecure()) {
      warnings.add(
          "security.insecure is set: anyone who can reach a port can read, change and"
              + " delete all data");
    }
    return warnings;
  }
}
