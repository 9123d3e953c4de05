package org.raftbroker.server.config;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.config.ConfigSection;
import org.raftbroker.engine.subscription.DeliveryConfig;
import org.raftbroker.raft.GroupCommitConfig;
import org.raftbroker.raft.RaftConfig;
import org.raftbroker.raft.archive.ArchiveConfig;
import org.raftbroker.raft.health.DiskConfig;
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
    NodeIdentity node = NodeIdentity.read(yaml.section("node"));
    checkIdentity(yaml.section("node"), node, cluster);
    Optional<Member> self = find(node, cluster);
    ListenConfig listen = ListenConfig.read(yaml.section("listen"), self.orElse(NOBODY));
    SecurityConfig security = SecurityConfig.read(yaml.section("security"), listen.all());
    ConfigSection membership = yaml.section("membership");
    boolean hasGossip = self.map(Member::gossip).isPresent();
    MembershipConfig provider = MembershipConfig.read(membership, hasGossip);
    // Cap the heap size used to derive default cache sizes, so that the defaults stay within their
    // allowed ranges.
    long heapBytes = Math.min(Runtime.getRuntime().maxMemory(), 64 * ConfigSection.GIB);
    JGroupsConfig jgroups =
        JGroupsConfig.read(membership.section("jgroups"), cluster.gossipAddresses());
    SerfConfig serf = SerfConfig.read(membership.section("serf"));
    KubernetesConfig kubernetes =
        KubernetesConfig.read(
            membership.section("kubernetes"),
            environment,
            node.id(),
            provider.provider() != MembershipConfig.Provider.STATIC);
    GroupCommitConfig groupCommit = GroupCommitConfig.read(yaml.section("groupCommit"));
    RaftConfig raft = RaftConfig.read(yaml.section("raft"));
    StoreConfig store = StoreConfig.read(yaml.section("store"), heapBytes);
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
            DeliveryConfig.read(yaml.section("delivery"), heapBytes),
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
    checkHeap(yaml.section("raft"), "logMemoryBytes", config.raft.logMemoryBytes());
    checkHeap(yaml.section("store"), "writeBufferBytes", config.store.writeBufferBytes());
    checkHeap(yaml.section("delivery"), "tailBytes", config.delivery.tailBytes());
    return config;
  }

  /**
   * Checks that a memory setting does not exceed half of the heap. The full amount may be in use at
   * once, including during log replay after a crash, so a larger value could cause a crash loop.
   */
  private static void checkHeap(ConfigSection yaml, String key, long bytes) {
    long max = Runtime.getRuntime().maxMemory() / 2;
    if (bytes > max) {
      yaml.problem(
          key,
          "must be at most half the heap size, that is, at most "
              + (max / ConfigSection.MIB)
              + " MiB; to allow more, increase BROKER_MEMORY");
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
    if (security.insecure()) {
      warnings.add(
          "security.insecure is set: anyone who can reach a port can read, change and"
              + " delete all data");
    }
    return warnings;
  }
}
