package org.raftbroker.server.config;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.config.Address;
import org.raftbroker.config.ConfigSection;
import org.raftbroker.message.Layout;

/**
 * The settings that must be the same on all nodes of a cluster. YAML section {@code cluster}.
 *
 * @param name 1 to 64 characters from a-z, 0-9 and -
 * @param shards the number of Raft groups over which subjects are distributed by hash; 1 to 64,
 *     default 1. This is the initial shard count; splits do not change it
 * @param replicas how many members have a replica of each shard; 1 to 7, default 3. With fewer
 *     members, every member has a replica. Fixed when the cluster is created
 * @param members the initial members, which are also the seed nodes for later members. At least one
 *     is required. IDs have 1 to 64 characters from A-Z, a-z, 0-9 and -, and addresses must be
 *     unique
 */
public record ClusterConfig(String name, int shards, int replicas, List<Member> members) {
  private static final Pattern NAME = Pattern.compile("[a-z0-9-]{1,64}");
  private static final Pattern MEMBER_ID = Pattern.compile("[A-Za-z0-9-]{1,64}");

  public ClusterConfig {
    members = List.copyOf(members);
  }

  static ClusterConfig read(ConfigSection yaml) {
    String name = yaml.text("name", "");
    if (!NAME.matcher(name).matches()) {
      yaml.problem("name", missingOr(name, "must be 1 to 64 characters from a-z, 0-9 and -"));
    }
    return new ClusterConfig(
        name,
        yaml.count("shards", 1, 1, Layout.MAX_SHARDS),
        yaml.count("replicas", 3, 1, ClusterMap.MAX_REPLICAS),
        members(yaml));
  }

  static boolean isMemberId(String text) {
    return MEMBER_ID.matcher(text).matches();
  }

  List<Address> gossipAddresses() {
    return members.stream().flatMap(member -> Stream.ofNullable(member.gossip())).toList();
  }

  private static List<Member> members(ConfigSection yaml) {
    List<ConfigSection> sections = yaml.sections("members");
    if (sections.isEmpty()) {
      yaml.problem(
          "members", "missing; list the initial members with their id, grpc, raft and http fields");
    }
    List<Member> members = new ArrayList<>();
    Map<String, String> placeById = new HashMap<>();
    Map<String, String> placeByAddress = new HashMap<>();
    for (int i = 0; i < sections.size(); i++) {
      ConfigSection section = sections.get(i);
      String place = "cluster.members[" + i + "]";
      String id = section.text("id", "");
      if (!isMemberId(id)) {
        section.problem("id", missingOr(id, "must be 1 to 64 characters from A-Z, a-z, 0-9 and -"));
      } else {
        rejectTwice(section, "id", id, place, placeById);
      }
      members.add(
          new Member(
              id,
              address(section, "grpc", place, placeByAddress),
              address(section, "raft", place, placeByAddress),
              address(section, "http", place, placeByAddress),
              optionalAddress(section, "gossip", place, placeByAddress).orElse(null),
              ""));
    }
    return members;
  }

  private static Address address(
      ConfigSection section, String key, String place, Map<String, String> placeByAddress) {
    return optionalAddress(section, key, place, placeByAddress)
        .orElseGet(() -> {
          section.problem(key, "missing; specify it as host:port");
          return Addresses.NONE;
        });
  }

  private static Optional<Address> optionalAddress(
      ConfigSection section, String key, String place, Map<String, String> placeByAddress) {
    Optional<Address> address = Addresses.readAdvertised(section, key);
    address
        .filter(given -> !given.isWildcard())
        .map(given -> given.toString().toLowerCase(Locale.ROOT))
        .ifPresent(normal -> rejectTwice(section, key, normal, place + "." + key, placeByAddress));
    return address;
  }

  private static void rejectTwice(
      ConfigSection section,
      String key,
      String value,
      String place,
      Map<String, String> placeByValue) {
    String first = placeByValue.putIfAbsent(value, place);
    if (first != null) {
      section.problem(key, "must differ from that of " + first);
    }
  }

  private static String missingOr(String value, String otherwise) {
    return value.isEmpty() ? "missing; " + otherwise : otherwise;
  }
}
