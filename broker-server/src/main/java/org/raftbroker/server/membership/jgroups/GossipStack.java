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

/** The JGroups protocols of this node, from the transport upwards, and their settings. */
final class GossipStack {
  /** Longest delay when a node tries to reach one that is gone. */
  private static final int CONNECT_TIMEOUT_MILLIS = 1_000;

  /** How long a starting node waits for an answer of the others. */
  private static final long JOIN_TIMEOUT_MILLIS = 1_000;

  /** After these attempts it forms its own cluster, which MERGE3 later merges with the others. */
  private static final int JOIN_ATTEMPTS = 3;

  /**
   * How soon separated parts of the cluster find each other again: within 1.6 times the larger
   * interval. Nodes that start at the same moment are such parts at first.
   */
  private static final long MERGE_MIN_INTERVAL_MILLIS = 500;

  private static final long MERGE_MAX_INTERVAL_MILLIS = 1_500;

  /** The same for a node that has found others: each search asks every known node. */
  private static final long MERGE_MAX_INTERVAL_TOGETHER_MILLIS = 6_000;

  /** How long a suspected member may take to answer before it counts as failed. */
  private static final long VERIFY_TIMEOUT_MILLIS = 500;

  /** Heartbeats within one failure timeout, so that a single lost one does no harm. */
  private static final int HEARTBEATS = 4;

  private static final int MAX_THREADS = 16;

  private GossipStack() {}

  /** Returns the protocols of a node at {@code bind}, which others reach at {@code advertised}. */
  static List<Protocol> of(
      Address advertised,
      Address bind,
      NodeCredentials credentials,
      JGroupsConfig config,
      Supplier<List<Address>> moreContacts)
      throws IOException {
    InetAddress bindHost = lookUp(bind);
    TCP tcp = new TCP();
    tcp.setBindAddress(bindHost).setBindPort(bind.port()).setPortRange(0);
    tcp.setSockConnTimeout(CONNECT_TIMEOUT_MILLIS);
    // Gossip is a few messages a second, so batching and its thread are not needed.
    tcp.setBundlerType("no-bundler");
    tcp.threadNamingPattern("c");
    tcp.getThreadPool().setMinThreads(0).setMaxThreads(MAX_THREADS);
    tcp.setSocketFactory(new AuthenticatedSockets(credentials));
    // A process that dies closes its connections, so it is suspected at once.
    tcp.enableSuspectEvents(true);
    if (!advertised.equals(bind)) {
      tcp.setExternalAddr(lookUp(advertised)).setExternalPort(advertised.port());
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

  /** Searches less for other parts of the cluster while this node is not alone. */
  static void adaptSearch(JChannel channel, View view) {
    MERGE3 search = channel.stack().findProtocol(MERGE3.class);
    search.setMaxInterval(
        view.size() == 1 ? MERGE_MAX_INTERVAL_MILLIS : MERGE_MAX_INTERVAL_TOGETHER_MILLIS);
  }

  private static InetAddress lookUp(Address address) throws IOException {
    try {
      return InetAddress.getByName(address.host());
    } catch (UnknownHostException e) {
      throw new IOException(
          "gossip cannot resolve this node's own host "
              + address.host()
              + "; correct the gossip address of this member, or listen.gossip",
          e);
    }
  }
}
