package org.raftbroker.server.membership.jgroups;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jgroups.Address;
import org.jgroups.BytesMessage;
import org.jgroups.JChannel;
import org.jgroups.Message;
import org.jgroups.Receiver;
import org.jgroups.View;
import org.jgroups.util.ExtendedUUID;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.message.Failures;
import org.raftbroker.server.membership.MemberSource;
import org.raftbroker.server.membership.Membership;
import org.raftbroker.server.membership.Presence;
import org.raftbroker.time.Scheduler;
import org.raftbroker.tls.NodeCredentials;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * In-process gossip membership. Members in the JGroups view are up. A member that disappears from
 * the view has failed, unless it sent a goodbye message.
 */
public final class JGroupsSource implements MemberSource {
  private static final Logger log = LoggerFactory.getLogger(JGroupsSource.class);

  /** How long to wait for the other members to acknowledge the goodbye message. */
  private static final Duration GOOD_BYE_TIMEOUT = Duration.ofSeconds(2);

  private final Member self;
  private final org.raftbroker.config.Address advertised;
  private final org.raftbroker.config.Address bind;

  private final NodeCredentials credentials;
  private final JGroupsConfig config;
  private final Supplier<List<org.raftbroker.config.Address>> moreContacts;

  // Set once by start, before other threads can see it.
  private volatile @Nullable JChannel channel;

  // Guards the next four fields: views and goodbyes arrive on different threads.
  private final Object lock = new Object();
  private View view = new View(new org.jgroups.util.UUID(), 0, List.of());

  /**
   * The latest JGroups address of each member, including members that are no longer in the view.
   */
  private final Map<String, Address> addressById = new HashMap<>();

  /**
   * Members that sent a goodbye message and are still in the view. They are tracked so that a
   * delayed view does not mark them as up again.
   */
  private final Set<Address> gone = new HashSet<>();

  /** Members that have not acknowledged this node's goodbye message. */
  private final Set<Address> unacknowledged = new HashSet<>();

  /**
   * Creates the source for a member with a gossip address. Only nodes of the same cluster see each
   * other. The supplier of additional contacts is called for each search and must not block.
   */
  public JGroupsSource(
      Member self,
      org.raftbroker.config.Address bind,
      NodeCredentials credentials,
      JGroupsConfig config,
      Supplier<List<org.raftbroker.config.Address>> moreContacts) {
    if (self.gossip() == null) {
      throw new IllegalArgumentException("member " + self.id() + " has no gossip address");
    }
    this.self = self;
    this.advertised = self.gossip();
    this.bind = bind;

    this.credentials = credentials;
    this.config = config;
    this.moreContacts = moreContacts;
  }

  @Override
  public void start(Membership membership, Scheduler scheduler) throws IOException {
    ExtendedUUID.setPrintFunction(GossipAddress::show);
    GossipAddress own = new GossipAddress(self, System.currentTimeMillis());
    var stack = GossipStack.of(advertised, bind, credentials, config, moreContacts);
    try {
      JChannel opened = new JChannel(stack).name(self.id());
      opened.addAddressGenerator(own::toAddress);
      opened.setReceiver(new Listener(opened, membership));
      // Disable diagnostics, which would respond to unauthenticated requests on a separate
      // multicast socket.
      opened.stack().getTransport().getDiagnosticsHandler().setEnabled(false);
      channel = opened;
      opened.connect(credentials.cluster());

    } catch (Exception e) { // JGroups declares Exception
      throw new IOException(
          String.format(
              "gossip cannot listen on %s (%s); stop the process that uses the address, or"
                  + " change this member's gossip address or listen.gossip",
              bind, Failures.rootMessage(e)),
          e);
    }
  }

  /** Visible for tests that inject network faults. */
  @Nullable JChannel channel() {
    return channel;
  }

  @Override
  public void close(boolean permanently) {
    JChannel opened = channel;
    if (opened != null) {
      if (opened.isConnected()) {
        sayGoodBye(opened, permanently ? GoodBye.LEAVING : GoodBye.STOPPING);
      }
      opened.close();
    }
  }

  /**
   * Sends a goodbye message and waits until all members have acknowledged it. Disconnecting earlier
   * would make them mark this node as failed.
   */
  private void sayGoodBye(JChannel opened, GoodBye word) {
    long end = System.nanoTime() + GOOD_BYE_TIMEOUT.toNanos();
    synchronized (lock) {
      unacknowledged.addAll(view.getMembers());
      unacknowledged.remove(opened.getAddress());
      if (unacknowledged.isEmpty()) {
        return;
      }
    }
    try {
      opened.send(new BytesMessage(null, word.bytes()));
      synchronized (lock) {
        long left = end - System.nanoTime();
        while (!unacknowledged.isEmpty() && left > 0) {
          TimeUnit.NANOSECONDS.timedWait(lock, left);
          left = end - System.nanoTime();
        }
        if (!unacknowledged.isEmpty()) {
          log.atInfo()
              .addKeyValue("members", unacknowledged)
              .log("not all members acknowledged the leave notification");
        }
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    } catch (Exception e) { // JGroups declares Exception
      log.atInfo().setCause(e).log("graceful leave failed; other members will detect the shutdown");
    }
  }

  private final class Listener implements Receiver {
    private final JChannel opened;
    private final Membership membership;

    Listener(JChannel opened, Membership membership) {
      this.opened = opened;
      this.membership = membership;
    }

    @Override
    public void viewAccepted(View now) {
      GossipStack.adaptSearch(opened, now);
      synchronized (lock) {
        view = now;
        Map<String, GossipAddress> newestById = new HashMap<>();
        for (Address address : now.getMembers()) {
          if (gone.contains(address)) {
            continue;
          }
          GossipAddress.of(address)
              .filter(seen -> isNewer(seen, newestById.get(seen.member().id())))
              .ifPresent(seen -> {
                newestById.put(seen.member().id(), seen);
                addressById.put(seen.member().id(), address);
              });
        }
        gone.retainAll(now.getMembers());
        if (unacknowledged.retainAll(now.getMembers())) {
          lock.notifyAll();
        }
        List<Member> present = new ArrayList<>();
        newestById.values().forEach(seen -> present.add(seen.member()));
        membership.reportAll(present);
      }
    }

    @Override
    public void receive(Message message) {
      Address sender = message.getSrc();
      if (sender.equals(opened.getAddress())) {
        return;
      }
      GoodBye.of(message)
          .ifPresent(word -> {
            switch (word) {
              case STOPPING -> recordPresence(sender, Presence.STOPPED);
              case LEAVING -> recordPresence(sender, Presence.LEFT);
              case HEARD -> heard(sender);
            }
          });
    }

    private void recordPresence(Address sender, Presence presence) {
      synchronized (lock) {
        if (view.containsMember(sender)) {
          gone.add(sender);
        }
        // Ignore a stale goodbye message that the member sent before it restarted.
        GossipAddress.of(sender)
            .filter(from -> sender.equals(addressById.get(from.member().id())))
            .ifPresent(from -> membership.report(from.member(), presence));
      }
      try {
        opened.send(new BytesMessage(sender, GoodBye.HEARD.bytes()));
      } catch (Exception e) { // JGroups declares Exception
        log.atDebug()
            .setCause(e)
            .addKeyValue("member", sender)
            .log("leave notification not acknowledged");
      }
    }
  }

  private static boolean isNewer(GossipAddress seen, @Nullable GossipAddress other) {
    return other == null || seen.startedAtMillis() > other.startedAtMillis();
  }

  private void heard(Address by) {
    synchronized (lock) {
      if (unacknowledged.remove(by) && unacknowledged.isEmpty()) {
        lock.notifyAll();
      }
    }
  }
}
