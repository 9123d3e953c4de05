package org.raftbroker.server.membership.jgroups;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Supplier;
import org.jgroups.PhysicalAddress;
import org.jgroups.conf.ClassConfigurator;
import org.jgroups.protocols.TCPPING;
import org.jgroups.stack.IpAddress;
import org.jgroups.util.Responses;
import org.jspecify.annotations.Nullable;
import org.raftbroker.config.Address;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Discovers members through the configured contacts and additional contacts from a supplier. Names
 * are resolved each time: in a container network, a name exists only while its node runs, and its
 * address can change.
 */
final class ContactPing extends TCPPING {
  private static final Logger logger = LoggerFactory.getLogger(ContactPing.class);

  private final List<Address> contacts;
  private final Supplier<List<Address>> moreContacts;

  ContactPing(List<Address> contacts, Supplier<List<Address>> moreContacts) {
    // JGroups identifies each protocol class by a numeric ID. This subclass reuses TCPPING's ID.
    setId(ClassConfigurator.getProtocolId(TCPPING.class));
    this.contacts = contacts;
    this.moreContacts = moreContacts;
    initial_hosts_set_programmatically = true;
    // Run discovery asynchronously, so that a slow DNS server or contact does not delay other
    // contacts or timers.
    async_discovery = true;
    async_discovery_use_separate_thread_per_request = true;
  }

  @Override
  public void findMembers(
      @Nullable List<org.jgroups.Address> members, boolean initialDiscovery, Responses responses) {
    initial_hosts = lookUp();
    super.findMembers(members, initialDiscovery, responses);
  }

  private Set<PhysicalAddress> lookUp() {
    Set<Address> all = new LinkedHashSet<>(contacts);
    all.addAll(moreContacts.get());
    Set<PhysicalAddress> found = new LinkedHashSet<>();
    for (Address contact : all) {
      try {
        for (InetAddress address : InetAddress.getAllByName(contact.host())) {
          found.add(new IpAddress(address, contact.port()));
        }
      } catch (UnknownHostException e) {
        // Skip this contact, whose node is not running. One reachable contact is enough for
        // discovery.
        logger.atDebug().addKeyValue("contact", contact).log("cannot resolve a gossip contact");
      }
    }
    return found;
  }
}
