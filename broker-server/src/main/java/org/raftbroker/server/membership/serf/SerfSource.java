package org.raftbroker.server.membership.serf;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.msgpack.core.MessagePackException;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.config.Address;
import org.raftbroker.server.membership.MemberSource;
import org.raftbroker.server.membership.Membership;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Polls this node's Serf agent every second and reports its members. Serf monitors agents rather
 * than brokers, so its reports are only hints.
 *
 * <p>While the agent is unreachable, the last known state is kept. An agent loses this node's tags
 * when it restarts or reloads its configuration, so they are set again whenever they are missing.
 * The tags of another running node are never replaced.
 */
public final class SerfSource implements MemberSource {
  private static final Logger log = LoggerFactory.getLogger(SerfSource.class);

  /** The polling interval, which is also the delay before reconnecting to the agent. */
  private static final Duration PERIOD = Duration.ofSeconds(1);

  private static final int PROBE_TIMEOUT_MILLIS = 1_000;

  private final Member self;
  private final String cluster;
  private final SerfConfig config;
  private volatile @Nullable Scheduler thread;
  private volatile boolean isClosed;
  private volatile boolean hasListed;
  private volatile boolean ownsAgent;
  private volatile @Nullable SerfConnection connection;

  /** Creates the source. Agents that announce a member of another cluster are ignored. */
  public SerfSource(Member self, String cluster, SerfConfig config) {
    this.self = self;
    this.cluster = cluster;
    this.config = config;
  }

  /** Starts polling the agent. Does not wait for the agent, which may start later. */
  @Override
  public void start(Membership membership, Scheduler scheduler) throws IOException {
    Map<String, String> tags = SerfTags.of(cluster, self);
    SerfView view = new SerfView(cluster, membership);
    Scheduler forked = scheduler.fork("serf", 1);
    thread = forked;
    forked.repeat("serf", Duration.ZERO, PERIOD, () -> poll(tags, view));
  }

  private void poll(Map<String, String> tags, SerfView view) throws IOException {
    Optional<Member> rival;
    try {
      SerfConnection open = connection;
      if (open == null) {
        open = SerfConnection.open(config.rpc(), config.authKey().reveal());
        connection = open;
        if (isClosed) {
          disconnect();
          return;
        }
        log.atInfo().addKeyValue("agent", config.rpc()).log("connected to the Serf agent");
      }
      List<SerfMember> agents = open.members();
      rival = claim(open, agents, tags);
      view.onMembers(agents);
      hasListed = true;
    } catch (IOException | MessagePackException e) {
      disconnect();
      throw new IOException(
          "no response from the Serf agent at %s (%s); keeping the last known members (membership.serf)"
              .formatted(config.rpc(), e.getMessage()),
          e);
    }
    if (rival.isPresent()) {
      throw new IOException(
          "the Serf agent at %s belongs to the running node %s (%s); give each node its own agent (membership.serf.rpc)"
              .formatted(config.rpc(), rival.get().id(), rival.get().grpc()));
    }
  }

  /** Sets this node's tags on its agent, or returns the running node that the agent advertises. */
  private Optional<Member> claim(
      SerfConnection open, List<SerfMember> agents, Map<String, String> tags) throws IOException {
    String name = open.agentName();
    Map<String, String> current =
        agents.stream()
            .filter(agent -> agent.name().equals(name))
            .findAny()
            .map(SerfMember::tags)
            .orElse(Map.of());
    // A crashed node leaves its tags behind, so only its port shows whether it runs.
    Optional<Member> rival =
        Member.of(current).filter(other -> !isSelf(other) && isListening(other.grpc()));
    ownsAgent = rival.isEmpty();
    if (ownsAgent && !isClosed && !SerfTags.advertise(current, tags)) {
      open.setTags(tags, List.of(SerfTags.STATE));
    }
    return rival;
  }

  /**
   * Returns whether a member's address leads to this node, which may have a new ID or host name.
   */
  private boolean isSelf(Member other) {
    return other.grpc().port() == self.grpc().port()
        && (other.id().equals(self.id()) || other.grpc().equals(self.grpc()));
  }

  private static boolean isListening(Address address) {
    try {
      Sockets.connect(address, PROBE_TIMEOUT_MILLIS).close();
      return true;
    } catch (IOException notRunning) {
      return false;
    }
  }

  @Override
  public Optional<Set<String>> expectedIds() {
    return hasListed ? Optional.of(Set.of()) : Optional.empty();
  }

  private void disconnect() {
    SerfConnection open = connection;
    connection = null;
    if (open != null) {
      open.close();
    }
  }

  /** Stops this source. Leaves the Serf agent running, because other programs may use it. */
  @Override
  public void close(boolean permanently) {
    isClosed = true;
    SerfConnection open = connection;
    if (open != null && ownsAgent) {
      try {
        open.setTags(
            Map.of(SerfTags.STATE, permanently ? SerfTags.LEFT : SerfTags.STOPPED), List.of());
      } catch (IOException e) {
        log.atInfo()
            .addKeyValue("agent", config.rpc())
            .log(
                "graceful leave failed ({}); other members will detect the shutdown",
                e.getMessage());
      }
    }
    Scheduler started = thread;
    if (started != null) {
      started.close();
    }
    disconnect();
  }
}
