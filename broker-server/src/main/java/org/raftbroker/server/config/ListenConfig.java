package org.raftbroker.server.config;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.config.Address;
import org.raftbroker.config.ConfigSection;

/**
 * The addresses to listen on. YAML section {@code listen}. By default, they are the advertised
 * addresses. Needed behind NAT, or to listen on all interfaces.
 *
 * @param gossip null if the member does not use gossip
 */
public record ListenConfig(Address grpc, Address raft, Address http, @Nullable Address gossip) {
  static ListenConfig read(ConfigSection yaml, Member self) {
    Map<Address, String> keyByAddress = new HashMap<>();
    return new ListenConfig(
        address(yaml, "grpc", keyByAddress).orElse(self.grpc()),
        address(yaml, "raft", keyByAddress).orElse(self.raft()),
        address(yaml, "http", keyByAddress).orElse(self.http()),
        address(yaml, "gossip", keyByAddress).orElse(self.gossip()));
  }

  /** Returns all listen addresses, excluding placeholders for missing addresses. */
  List<Address> all() {
    return Stream.of(grpc, raft, http, gossip)
        .filter(address -> address != null && !address.equals(Addresses.NONE))
        .toList();
  }

  private static Optional<Address> address(
      ConfigSection yaml, String key, Map<Address, String> keyByAddress) {
    Optional<Address> address = Addresses.read(yaml, key);
    if (address.isPresent()) {
      String first = keyByAddress.putIfAbsent(address.get(), key);
      if (first != null) {
        yaml.problem(key, "must differ from listen." + first);
      }
    }
    return address;
  }
}
