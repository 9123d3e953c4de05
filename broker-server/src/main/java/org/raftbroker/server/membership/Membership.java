package org.raftbroker.server.membership;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.address.AddressBook;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.cluster.address.Reachability;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * This node's view of the cluster members and their liveness. The sources' reports are hints: they
 * may be late, wrong or about another cluster. Addresses come from the {@link AddressBook}, and a
 * member that responds to this node's probes is up, whatever a source says. After each report,
 * listeners receive each difference once.
 *
 * <p>Membership does not determine the voters; the Raft log does. A member that is down remains a
 * voter.
 *
 * <p>Thread-safe. Reading never blocks. Listeners are called on the reporting thread, under the
 * lock that keeps changes in order.
 */
public final class Membership implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(Membership.class);

  /**
   * How long a departed member stays listed if it is in neither the configuration nor the cluster
   * map. One day lets operators see which members disappeared overnight.
   */
  private static final Duration FORGET_AFTER = Duration.ofDays(1);

  private static final Duration FORGET_PERIOD = Duration.ofMinutes(1);

  private final AddressBook addresses;
  private final Presence unseen;
  private final InstantSource clock;
  private final List<MemberSource> sources;
  private final List<Consumer<MemberChange>> listeners = new CopyOnWriteArrayList<>();

  // Guarded by this.
  private final Map<String, Presence> reportedById = new HashMap<>();
  private final Map<String, Instant> changedAtById = new HashMap<>();
  private Set<String> mappedIds = Set.of();
  private Set<String> scaledAway = Set.of();

  private volatile SortedMap<String, MemberView> viewById;

  /**
   * Creates the membership; {@link #start} starts the sources.
   *
   * @param unseen the presence of a member until a source or a probe provides evidence
   * @param sources the membership sources, in startup order
   */
  public Membership(
      AddressBook addresses, Presence unseen, InstantSource clock, List<MemberSource> sources) {
    this.addresses = addresses;
    this.unseen = unseen;
    this.clock = clock;
    this.sources = List.copyOf(sources);
    this.viewById = views();
  }

  public AddressBook addresses() {
    return addresses;
  }

  public Member self() {
    return addresses.self();
  }

  /** Returns all known members sorted by ID, including this node, which is up. */
  public List<MemberView> members() {
    return List.copyOf(viewById.values());
  }

  /** Returns a known member, which may be this node; null if there is none with this ID. */
  public @Nullable Member member(String id) {
    MemberView view = viewById.get(id);
    return view == null ? null : view.member();
  }

  /**
   * Registers a listener for every change from now on.
   *
   * @param listener called on the reporting thread, one change at a time, in the order in which the
   *     changes happened. Must not block, and may only read from the membership. {@link #members}
   *     already includes the change, and possibly later ones
   */
  public void watch(Consumer<MemberChange> listener) {
    listeners.add(listener);
  }

  /** Starts discovering members and advertising this node. Called once. */
  public void start(Scheduler scheduler) throws IOException {
    try {
      for (MemberSource source : sources) {
        source.start(this, scheduler);
      }
      scheduler.repeat("member-expiry", FORGET_PERIOD, FORGET_PERIOD, this::forget);
    } catch (IOException e) {
      close();
      throw e;
    }
  }

  /**
   * Reports a member's presence. Reports about this node are ignored, because other nodes may still
   * consider it down.
   *
   * @param member the member, with its latest known addresses
   */
  public synchronized void report(Member member, Presence presence) {
    note(member, presence);
    update();
  }

  /**
   * Reports the complete set of live members. Previously live members that are not in {@code
   * present} are marked as failed.
   */
  public synchronized void reportAll(Collection<Member> present) {
    Set<String> presentIds = new HashSet<>();
    for (Member member : present) {
      presentIds.add(member.id());
      note(member, Presence.UP);
    }
    reportedById.replaceAll(
        (id, known) -> known == Presence.UP && !presentIds.contains(id) ? Presence.FAILED : known);
    update();
  }

  private void note(Member member, Presence presence) {
    addresses.hint(member);
    reportedById.merge(member.id(), presence, (known, news) -> known.yieldsTo(news) ? news : known);
  }

  /**
   * Returns the IDs of all nodes that may have data, whether they are up or not. Returns empty
   * until every source has provided its IDs.
   */
  public Optional<Set<String>> expectedIds() {
    Set<String> ids = new TreeSet<>();
    for (MemberSource source : sources) {
      Optional<Set<String>> expected = source.expectedIds();
      if (expected.isEmpty()) {
        return Optional.empty();
      }
      ids.addAll(expected.get());
    }
    members().stream()
        .filter(view -> view.presence() != Presence.LEFT)
        .forEach(view -> ids.add(view.id()));
    return Optional.of(ids);
  }

  /** Reports the members that the cluster map lists now. */
  public synchronized void reportMapped(Collection<Member> members) {
    mappedIds = members.stream().map(Member::id).collect(Collectors.toSet());
    addresses.follow(members);
    update();
  }

  /** Reports the members whose pods were removed by a scale-down. */
  public synchronized void reportScaledAway(Set<String> ids) {
    scaledAway = Set.copyOf(ids);
  }

  /**
   * Returns the members that were scaled away, the highest ordinal first. Omits members that still
   * respond, because a deleted pod may still be running.
   */
  public synchronized List<String> scaledAway() {
    return scaledAway.stream()
        .filter(id -> addresses.reachability(id) != Reachability.REACHABLE)
        .sorted(
            Comparator.comparingInt(String::length)
                .thenComparing(Comparator.naturalOrder())
                .reversed())
        .toList();
  }

  /** Removes members that have been absent for longer than {@link #FORGET_AFTER}. */
  public synchronized void forget() {
    Instant since = clock.instant().minus(FORGET_AFTER);
    for (MemberView view : members()) {
      if (view.presence() != Presence.UP
          && changedAtById.getOrDefault(view.id(), since).isBefore(since)) {
        addresses.forget(view.id());
      }
    }
    update();
  }

  private SortedMap<String, MemberView> views() {
    SortedMap<String, MemberView> views = new TreeMap<>();
    addresses
        .peers()
        .forEach(peer -> views.put(peer.id(), new MemberView(peer, presence(peer.id()))));
    views.put(self().id(), new MemberView(self(), Presence.UP));
    return views;
  }

  /**
   * Combines the evidence. Probes decide whether a member is up, and sources explain why it is not.
   */
  private Presence presence(String id) {
    Presence reported = reportedById.getOrDefault(id, unseen);
    Presence observed =
        switch (addresses.reachability(id)) {
          case REACHABLE -> Presence.UP;
          case UNKNOWN, SUSPECT -> reported;
          case UNREACHABLE -> reported == Presence.UP ? Presence.FAILED : reported;
        };
    if (observed == Presence.UP || mappedIds.isEmpty()) {
      return observed;
    }
    // Once the cluster map is known, it alone decides who has left.
    if (!mappedIds.contains(id)) {
      return Presence.LEFT;
    }
    return observed == Presence.LEFT ? Presence.STOPPED : observed;
  }

  /** Recomputes the view, which is necessary after a probe has changed the address book. */
  synchronized void update() {
    SortedMap<String, MemberView> before = viewById;
    SortedMap<String, MemberView> now = views();
    viewById = now;
    Set<String> ids = new TreeSet<>(before.keySet());
    ids.addAll(now.keySet());
    for (String id : ids) {
      MemberChange change = MemberChange.between(before.get(id), now.get(id));
      if (change != null) {
        changedAtById.put(id, clock.instant());
        tell(change);
      }
    }
    changedAtById.keySet().retainAll(now.keySet());
    reportedById.keySet().retainAll(now.keySet());
  }

  private void tell(MemberChange change) {
    log.atInfo()
        .addKeyValue("member", change.now().id())
        .addKeyValue("grpc", change.now().member().grpc())
        .addKeyValue("raft", change.now().member().raft())
        .addKeyValue("presence", change.now().presence())
        .log("member {}", change.kind());
    for (Consumer<MemberChange> listener : listeners) {
      try {
        listener.accept(change);
      } catch (RuntimeException e) {
        // Log and continue, so that a bug in one listener does not affect other listeners or later
        // changes.
        log.atError().setCause(e).addKeyValue("member", change.now().id()).log("listener failed");
      }
    }
  }

  /** Like {@link #close}, but permanent: other members see this node as {@link Presence#LEFT}. */
  public void leave() {
    sources.forEach(source -> source.close(true));
  }

  /**
   * Stops the sources and notifies the other members, so that they need not wait for failure
   * detection: they see this node as {@link Presence#STOPPED}. Blocks for a few seconds at most.
   * Safe to call even if the membership was never started.
   */
  @Override
  public void close() {
    sources.forEach(source -> source.close(false));
  }
}
