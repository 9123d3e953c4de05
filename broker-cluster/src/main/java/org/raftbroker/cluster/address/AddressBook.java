package org.raftbroker.cluster.address;

import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.raftbroker.config.Address;

/**
 * The addresses at which this node calls the members, on both the Raft port and the gRPC port.
 *
 * <p>The cluster map and the configuration supply each member's default addresses. Everything else,
 * such as gossip, is a <em>hint</em>. A hint replaces a member's addresses only after a probe has
 * found that member there, with this cluster's ID and the disk that the cluster map expects. This
 * needs no quorum, so all members can move at once.
 *
 * <p>The caller performs the probes and DNS lookups, and reports their results. Thread-safe and
 * non-blocking.
 */
public final class AddressBook {
  /** Bounds memory in a cluster without certificates, where callers can claim any ID. */
  private static final int MAX_HINTED_NODES = 1_024;

  private final Member self;
  private final LongSupplier nanoClock;
  private final SortedMap<String, AddressEntry> entries = new TreeMap<>();
  private final Map<String, Address> voterAddresses = new HashMap<>();
  // The first IP address of each host is the one in use.
  private final Map<String, List<String>> ipsByHost = new HashMap<>();
  private boolean hasMap;

  public AddressBook(Member self, Collection<Member> configured, LongSupplier nanoClock) {
    this.self = self;
    this.nanoClock = nanoClock;
    configured.forEach(member -> entries.put(member.id(), new AddressEntry(member)));
    entries.remove(self.id());
  }

  public Member self() {
    return self;
  }

  /** Returns the other known nodes with the addresses in use, sorted by ID. */
  public synchronized List<Member> peers() {
    return entries.values().stream().map(AddressEntry::current).toList();
  }

  /** Returns the Raft addresses of all known nodes, including this node, keyed by ID. */
  public synchronized SortedMap<String, Address> raftAddresses() {
    SortedMap<String, Address> all = new TreeMap<>(voterAddresses);
    peers().forEach(peer -> all.put(peer.id(), peer.raft()));
    all.put(self.id(), self.raft());
    return all;
  }

  /** Follows the members of a newer cluster map. */
  public synchronized void follow(Collection<Member> mapped) {
    hasMap = true;
    Map<String, Member> byId = new HashMap<>();
    for (Member member : mapped) {
      byId.put(member.id(), member);
      update(member, entry -> entry.follow(member));
    }
    entries.forEach((id, entry) -> entry.follow(byId.get(id)));
  }

  /** Takes the expected disks from a stored, possibly outdated map, until a current map arrives. */
  public synchronized void recall(Collection<Member> stored) {
    if (!hasMap) {
      stored.forEach(member -> update(member, entry -> entry.expect(member)));
    }
  }

  /** Records addresses that a node may have. */
  public synchronized void hint(Member member) {
    if (entries.size() < MAX_HINTED_NODES || entries.containsKey(member.id())) {
      update(member, entry -> entry.hint(member));
    }
  }

  /** Records the addresses that a running node has sent about itself. */
  public synchronized void announced(Member member) {
    AddressEntry entry = entries.get(member.id());
    if (entry == null) {
      hint(member);
    } else {
      entry.announced(member, nanoClock.getAsLong());
    }
  }

  /**
   * Returns a message for each member whose ID a second node uses, keyed by ID. That node has a
   * copied or replaced disk, which lacks entries that the member has acknowledged, so its address
   * is not adopted even if the member fails.
   */
  public synchronized SortedMap<String, String> duplicates() {
    SortedMap<String, String> messages = new TreeMap<>();
    entries.forEach((id, entry) -> {
      Address other = entry.duplicate(nanoClock.getAsLong());
      if (other != null) {
        messages.put(
            id,
            "%s runs at %s, but the node at %s has the same node.id; stop that node"
                .formatted(id, entry.current().grpc(), other));
      }
    });
    return messages;
  }

  private void update(Member member, Consumer<AddressEntry> change) {
    if (!member.id().equals(self.id())) {
      change.accept(entries.computeIfAbsent(member.id(), id -> new AddressEntry(null)));
    }
  }

  /**
   * Records an address from a Raft configuration, for use if nothing else is known about the voter.
   */
  public synchronized void addVoter(String id, String raftAddress) {
    voterAddresses.put(id, Address.parse(raftAddress));
  }

  /** Forgets a node, unless the configuration or the cluster map lists it. */
  public synchronized void forget(String id) {
    entries.computeIfPresent(id, (same, entry) -> entry.isListed() ? entry : null);
  }

  /** Returns the addresses at which to probe a node. */
  public synchronized List<Member> probeTargets(String id) {
    AddressEntry entry = entries.get(id);
    return entry == null ? List.of() : entry.probeTargets();
  }

  /**
   * Records the response to a probe. A node of another cluster rejects the probe instead.
   *
   * @param responder the identity and addresses that the node at the target reported
   * @param hasClusterId false if that node has not joined any cluster yet
   */
  public synchronized void responded(Member target, Member responder, boolean hasClusterId) {
    AddressEntry entry = entries.get(target.id());
    if (entry != null) {
      entry.responded(target, responder, hasClusterId, nanoClock.getAsLong());
    }
  }

  /** Records a failed probe. */
  public synchronized void failed(Member target, String why) {
    AddressEntry entry = entries.get(target.id());
    if (entry != null) {
      entry.failed(target, why, nanoClock.getAsLong());
    }
  }

  public synchronized Reachability reachability(String id) {
    AddressEntry entry = entries.get(id);
    return entry == null ? Reachability.UNKNOWN : entry.reachability();
  }

  /**
   * Returns a message with the address and the last error of each unreachable node, keyed by ID.
   */
  public synchronized SortedMap<String, String> unreachable() {
    SortedMap<String, String> errors = new TreeMap<>();
    entries.forEach((id, entry) -> {
      if (entry.reachability() == Reachability.UNREACHABLE) {
        errors.put(id, entry.error());
      }
    });
    return errors;
  }

  /** Returns the hosts in use, which the caller must resolve regularly, and forgets all others. */
  public synchronized SortedSet<String> hostsToResolve() {
    SortedSet<String> hosts = new TreeSet<>();
    raftAddresses().values().forEach(address -> hosts.add(address.host()));
    peers().forEach(peer -> hosts.add(peer.grpc().host()));
    ipsByHost.keySet().retainAll(hosts);
    return hosts;
  }

  /**
   * Records a successful DNS lookup. An IP address never expires, and is not replaced while a
   * member responds there, so that DNS outages and wrong responses are harmless.
   */
  public synchronized void resolved(String host, List<String> ips) {
    Set<String> next = new LinkedHashSet<>();
    for (String known : ipsByHost.getOrDefault(host, List.of())) {
      // Keep the order, so that all addresses get their turn however the DNS server sorts them.
      if (ips.contains(known) || (next.isEmpty() && respondsAt(host))) {
        next.add(known);
      }
    }
    next.addAll(ips);
    ipsByHost.put(host, new ArrayList<>(next));
  }

  /**
   * Moves on from an {@link #endpoint} to its host's next IP address, unless a member responds
   * there.
   */
  public synchronized void moveOnFrom(Address address, Address endpoint) {
    List<String> ips = ipsByHost.get(address.host());
    if (ips != null && ips.get(0).equals(endpoint.host()) && !respondsAt(address.host())) {
      Collections.rotate(ips, -1);
    }
  }

  private boolean respondsAt(String host) {
    return entries.values().stream().anyMatch(entry -> entry.respondsAt(host));
  }

  /** Returns the address to connect to: the host's IP address in use, if one is known. */
  public synchronized Address endpoint(Address address) {
    List<String> ips = ipsByHost.get(address.host());
    return ips == null ? address : new Address(ips.get(0), address.port());
  }
}
