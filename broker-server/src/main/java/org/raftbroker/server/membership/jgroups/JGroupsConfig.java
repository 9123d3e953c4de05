package org.raftbroker.server.membership.jgroups;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import org.raftbroker.config.Address;
import org.raftbroker.config.ConfigSection;

/**
 * Gossip between nodes. YAML section {@code membership.jgroups}.
 *
 * @param contacts where to search for other members: the addresses under {@code contacts} (by
 *     default, the gossip addresses in {@code cluster.members}) and the name under {@code dns}
 *     (unset by default). Names are resolved for every search, and all their addresses are tried,
 *     as for the headless service of a Kubernetes StatefulSet. One live contact is enough, because
 *     it knows the other members
 * @param failureTimeout a member that has sent no heartbeat for this long is considered failed; 1 s
 *     to 5 m, default 6 s. A crashed process is detected within a second, because its connections
 *     close
 */
public record JGroupsConfig(List<Address> contacts, Duration failureTimeout) {
  private static final Duration FAILURE_TIMEOUT = Duration.ofSeconds(6);

  public JGroupsConfig {
    contacts = List.copyOf(contacts);
  }

  /** Reads the section; by default, the contacts are those in {@code cluster.members}. */
  public static JGroupsConfig read(ConfigSection yaml, List<Address> ifNoContacts) {
    List<Address> contacts = new ArrayList<>(contacts(yaml, ifNoContacts));
    Address.read(yaml, "dns", "", "name:port, such as broker-gossip:9291").ifPresent(contacts::add);
    return new JGroupsConfig(
        contacts,
        yaml.duration(
            "failureTimeout", FAILURE_TIMEOUT, Duration.ofSeconds(1), Duration.ofMinutes(5)));
  }

  private static List<Address> contacts(ConfigSection yaml, List<Address> ifNone) {
    String text =
        yaml.text(
            "contacts", ifNone.stream().map(Address::toString).collect(Collectors.joining(",")));
    if (text.isBlank()) {
      return ifNone;
    }
    List<Address> contacts = new ArrayList<>();
    for (String part : text.split(",", -1)) {
      try {
        contacts.add(Address.parse(part.strip()));
      } catch (IllegalArgumentException e) {
        yaml.problem(
            "contacts",
            "must be a comma-separated list of host:port, such as 10.0.0.1:9291,10.0.0.2:9291: "
                + e.getMessage());
        return ifNone;
      }
    }
    return contacts;
  }
}
