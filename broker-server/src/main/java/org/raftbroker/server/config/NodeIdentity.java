package org.raftbroker.server.config;

import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.config.Address;
import org.raftbroker.config.ConfigSection;

/**
 * This node's identity and data directory. YAML section {@code node}. A node that {@code
 * cluster.members} does not list must set its gRPC, Raft and HTTP addresses in this section. If it
 * is listed, the addresses must match its entry in that list.
 *
 * @param zone the availability zone, by which replicas are spread; empty by default
 * @param dataDir the directory for the Raft log and the store; created if it does not exist. A
 *     relative path is resolved against the working directory of the process
 * @param addresses the addresses set in this section, keyed by setting name
 * @param warmUp maximum JIT warm-up time before the node reports that it is ready; 0 s to 1 m,
 *     default 5 s
 * @param trustClock whether the cluster time follows a jump of most clocks immediately; by default,
 *     only in a development cluster, whose members are all on loopback
 */
public record NodeIdentity(
    String id,
    String zone,
    Path dataDir,
    Map<String, Address> addresses,
    Duration warmUp,
    boolean trustClock) {
  private static final Duration DEFAULT_WARM_UP = Duration.ofSeconds(5);

  static NodeIdentity read(ConfigSection yaml, ClusterConfig cluster) {
    String id = yaml.text("id", "");
    if (id.isEmpty()) {
      yaml.problem("id", "missing; specify this node's member ID");
    }
    if (yaml.text("dataDir", "").isBlank()) {
      yaml.problem("dataDir", "missing; specify the directory for this node's log and store");
    }
    Path dataDir = Objects.requireNonNullElse(yaml.path("dataDir"), Path.of(""));
    Map<String, Address> addresses = new LinkedHashMap<>();
    for (String key : List.of("grpc", "raft", "http", "gossip")) {
      Addresses.readAdvertised(yaml, key).ifPresent(address -> addresses.put(key, address));
    }
    Duration warmUp =
        yaml.duration("warmUp", DEFAULT_WARM_UP, Duration.ZERO, Duration.ofMinutes(1));
    String zone = yaml.text("zone", "");
    if (!zone.matches("[A-Za-z0-9._-]{0,63}")) {
      yaml.problem("zone", "must be at most 63 characters from A-Z, a-z, 0-9, '.', '_' and '-'");
    }
    boolean isLocal = cluster.members().stream().allMatch(member -> member.raft().isLoopback());
    return new NodeIdentity(id, zone, dataDir, addresses, warmUp, yaml.flag("trustClock", isLocal));
  }

  /**
   * Returns this node as a member with this section's addresses, or empty if a required address is
   * missing.
   */
  Optional<Member> asMember() {
    Address grpc = addresses.get("grpc");
    Address raft = addresses.get("raft");
    Address http = addresses.get("http");
    return grpc == null || raft == null || http == null
        ? Optional.empty()
        : Optional.of(new Member(id, grpc, raft, http, addresses.get("gossip"), ""));
  }

  /** Returns the keys in this section whose addresses conflict with {@code listed}. */
  List<String> conflictingKeys(Member listed) {
    Map<String, String> texts = listed.toTexts();
    return addresses.keySet().stream()
        .filter(key -> !String.valueOf(addresses.get(key)).equals(texts.get(key)))
        .toList();
  }
}
