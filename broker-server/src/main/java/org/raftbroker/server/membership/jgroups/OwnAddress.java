package org.raftbroker.server.membership.jgroups;

import java.io.IOException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketException;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.jgroups.util.Util;
import org.raftbroker.config.Address;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Chooses the one IP address that JGroups advertises for this node's host name. The name may have
 * several addresses, or only a loopback address, as Debian gives a machine's own name.
 */
final class OwnAddress {
  private static final Logger log = LoggerFactory.getLogger(OwnAddress.class);

  private OwnAddress() {}

  /**
   * Returns the best address. Free of side effects.
   *
   * @param named the addresses of this node's name; at least one
   * @param sources the local addresses from which this node reaches contacts on other hosts
   */
  static InetAddress choose(List<InetAddress> named, List<InetAddress> sources) {
    return Stream.of(
            named.stream().filter(sources::contains),
            named.stream()
                .filter(ip -> !sources.isEmpty() && !ip.isLoopbackAddress()), // behind NAT
            sources.stream())
        .flatMap(candidates -> candidates)
        .findFirst()
        .orElse(named.get(0));
  }

  /**
   * Returns the local addresses from which this node reaches the contacts on other hosts. Blocks.
   *
   * @param mayGuess whether to assume that a contact whose name does not resolve yet is on another
   *     host
   */
  static List<InetAddress> sourcesTo(List<Address> contacts, boolean mayGuess)
      throws SocketException {
    List<InetAddress> sources = new ArrayList<>();
    boolean areAllKnown = true;
    for (Address contact : contacts) {
      try {
        for (InetAddress ip : InetAddress.getAllByName(contact.host())) {
          addSource(new InetSocketAddress(ip, contact.port()), sources);
        }
      } catch (UnknownHostException e) {
        areAllKnown = false;
      }
    }
    InetAddress guess =
        sources.isEmpty() && !areAllKnown && mayGuess ? Util.getNonLoopbackAddress() : null;
    if (guess != null) {
      log.atWarn()
          .addKeyValue("address", guess.getHostAddress())
          .log("no gossip contact on another host resolves; assuming that they reach this address");
      sources.add(guess);
    }
    return sources;
  }

  private static void addSource(InetSocketAddress contact, List<InetAddress> sources) {
    try (DatagramSocket socket = new DatagramSocket()) {
      socket.connect(contact); // only looks up the route
      if (!socket.getLocalAddress().isLoopbackAddress()) {
        sources.add(socket.getLocalAddress());
      }
    } catch (IOException e) {
      log.atDebug().setCause(e).addKeyValue("contact", contact).log("no route to a gossip contact");
    }
  }
}
