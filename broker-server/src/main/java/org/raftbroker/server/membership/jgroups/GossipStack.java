package org.raftbroker.server.membership.jgroups;

import java.io.IOException;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.List;
import java.util.function.Supplier;
import org.jgroups.JChannel;
import org.jgroups.View;
import org.jgroups.protocols.FD_ALL3;
import org.jgroups.protocols.MERGE3;
import org.jgroups.protocols.TCP;
import org.jgroups.protocols.UNICAST3;
import org.jgroups.protocols.VERIFY_SUSPECT2;
import org.jgroups.protocols.pbcast.GMS;
import org.jgroups.protocols.pbcast.NAKACK2;
import org.jgroups.protocols.pbcast.STABLE;
import org.jgroups.stack.Protocol;
import org.raftbroker.config.Address;
import org.raftbroker.tls.NodeCredentials;

/** This node's JGroups protocol stack, from the transport upwards. */
final class GossipStack {
  /** Maximum time spent connecting to an unreachable node. */
  private static final int CONNECT_TIMEOUT_MILLIS = 1_000;

  /** How long a starting node waits for a response from other nodes. */
  private static final long JOIN_TIMEOUT_MILLIS = 1_000;

  /**
   * Maximum number of join attempts. The node then forms its own JGroups cluster, which MERGE3
   * later merges with the other subgroups.
   */
  private static final int JOIN_ATTEMPTS = 3;

  /**
   * The bounds of the MERGE3 discovery interval. Partitioned subgroups rediscover each other within
   * 1.6 times the maximum interval. Nodes that start simultaneously initially form such subgroups.
   */
  private static final long MERGE_MIN_INTERVAL_MILLIS = 500;

  private static final long MERGE_MAX_INTERVAL_MILLIS = 1_500;

  /**
   * The maximum MERGE3 discovery interval once a node has found other members. It is longer because
   * each discovery round queries every known node.
   */
  private static final long MERGE_MAX_INTERVAL_TOGETHER_MILLIS = 6_000;

  /** How long a suspected member may take to respond before it counts as failed. */
  private static final long VERIFY_TIMEOUT_MILLIS = 500;

  /** Heartbeats per failure timeout, so that a single lost heartbeat is harmless. */
  private static final int HEARTBEATS = 4;

  private static final int MAX_THREADS = 16;

  private GossipStack() {}

  /**
   * Returns the protocol stack for a node that listens on {@code bind} and advertises {@code
   * advertised}.
   */
  static List<Protocol> of(
      Address advertised,
      Address bind,
      NodeCredentials credentials,
      JGroupsConfig config,
      Supplier<List<Address>> moreContacts)
      throws IOException {
    InetAddress own = choose(advertised, bind, config.contacts());
    InetAddress bindHost = advertised.equals(bind) ? own : lookUp(bind).get(0);
    TCP tcp = new TCP();
    tcp.setBindAddress(bindHost).setBindPort(bind.port()).setPortRange(0);
    tcp.setSockConnTimeout(CONNECT_TIMEOUT_MILLIS);
    // Disable batching and its thread, because gossip sends only a few messages per second.
    tcp.setBundlerType("no-bundler");
    tcp.threadNamingPattern("c");
    tcp.getThreadPool().setMinThreads(0).setMaxThreads(MAX_THREADS);
    tcp.setSocketFactory(new AuthenticatedSockets(credentials));
    // Suspect a member as soon as its connection closes, which detects a crashed process
    // immediately.
    tcp.enableSuspectEvents(true);
    if (!advertised.equals(bind)) {
      tcp.setExternalAddr(own).setExternalPort(advertised.port());
    }
    long timeout = config.failureTimeout().toMillis();
    return List.of(
        tcp,
        new ContactPing(config.contacts(), moreContacts),
        new MERGE3()
            .setMinInterval(MERGE_MIN_INTERVAL_MILLIS)
            .setMaxInterval(MERGE_MAX_INTERVAL_MILLIS),
        new FD_ALL3().setTimeout(timeout).setInterval(timeout / HEARTBEATS),
        new VERIFY_SUSPECT2().setTimeout(VERIFY_TIMEOUT_MILLIS),
        new NAKACK2().useMcastXmit(false),
        new UNICAST3(),
        new STABLE(),
        new GMS()
            .setJoinTimeout(JOIN_TIMEOUT_MILLIS)
            .setMaxJoinAttempts(JOIN_ATTEMPTS)
            .printLocalAddress(false)
            .logViewWarnings(false));
  }

  /** Searches for other subgroups less often while this node's view has other members. */
  static void adaptSearch(JChannel channel, View view) {
    MERGE3 search = channel.stack().findProtocol(MERGE3.class);
    search.setMaxInterval(
        view.size() == 1 ? MERGE_MAX_INTERVAL_MILLIS : MERGE_MAX_INTERVAL_TOGETHER_MILLIS);
  }

  private static InetAddress choose(Address advertised, Address bind, List<Address> contacts)
      throws IOException {
    List<InetAddress> named = lookUp(advertised);
    boolean isClear = named.size() == 1 && !named.get(0).isLoopbackAddress();
    // An explicit loopback address must never open a port to other hosts.
    return isClear || advertised.isLoopback()
        ? named.get(0)
        : OwnAddress.choose(named, OwnAddress.sourcesTo(contacts, bind.isWildcard()));
  }

  private static List<InetAddress> lookUp(Address address) throws IOException {
    try {
      return List.of(InetAddress.getAllByName(address.host()));
    } catch (UnknownHostException e) {
      throw new IOException(
          "gossip cannot resolve this node's own host "
              + address.host()
              + "; correct this member's gossip address or listen.gossip",
          e);
    }
  }
}
