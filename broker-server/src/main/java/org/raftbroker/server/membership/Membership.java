package org.raftbroker.server.membership;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.Collection;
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
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * This node's view of the cluster members and their liveness. Several sources report their
 * observations; reports may repeat or contradict each other. After each report, the old view is
 * compared with the new one, and listeners receive each difference once.
 *
 * <p>Membership does not determine the voters; the Raft log does. A member that is down remains a
 * voter. Only {@link Presence#LEFT} means that it will not return.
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

  /**
   * Maximum number of contacts to remember. A single reachable contact is enough to get the cluster
   * map.
   */
  private static final int MAX_CONTACTS = 64;

  private final Member self;
  private final Map<String, Member> listedById;
  private final Presence unseen;
  private final InstantSource clock;
  private final List<MemberSource> sources;
  private final List<Consumer<MemberChange>> listeners = new CopyOnWriteArrayList<>();

  // The state reported by the sources, keyed by member ID. Guarded by this, as are the next three
  // fields.
  private final Map<String, Sighting> sightingById = new HashMap<>();
  private final Map<String, Member> contactById = new HashMap<>();
  private Map<String, Member> mappedById = Map.of();
  private Set<String> scaledAway = Set.of();

  private volatile SortedMap<String, MemberView> viewById;

  private record Sighting(MemberView view, Instant since) {}

  /**
   * Creates the membership; {@link #start} starts the sources.
   *
   * @param listed the members in the configuration, which are always listed, even before a source
   *     reports them
   * @param unseen the presence of members that no source has seen
   * @param sources the membership sources, in startup order
   */
  public Membership(
      Member self,
      Collection<Member> listed,
      Presence unseen,
      InstantSource clock,
      List<MemberSource> sources) {
    this.self = self;
    this.listedById = byId(listed);
    this.unseen = unseen;
    this.clock = clock;
    this.sources = List.copyOf(sources);
    this.viewById = views();
  }

  private static Map<String, Member> byId(Collection<Member> members) {
    return members.stream().collect(Collectors.toUnmodifiableMap(Member::id, Function.identity()));
  }

  public Member self() {
    return self;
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
   * @param listener called on the membership source's thread, one change at a time, in the order in
   *     which the changes happened. Must not block, and may only read from the membership. {@link
   *     #members} already includes the change, and possibly later ones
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
    for (Sighting sighting : List.copyOf(sightingById.values())) {
      if (!presentIds.contains(sighting.view.id())) {
        note(sighting.view.member(), Presence.FAILED);
      }
    }
    update();
  }

  private void note(Member member, Presence presence) {
    Sighting known = sightingById.get(member.id());
    boolean isNews =
        known == null
            || known.view.presence().yieldsTo(presence)
            || (presence == Presence.UP && !known.view.member().equals(member));
    if (isNews) {
      sightingById.put(
          member.id(), new Sighting(new MemberView(member, presence), clock.instant()));
    }
  }

  /**
   * Reports a node that has announced itself. The report is used only until the cluster map is
   * known.
   */
  public synchronized void reportContact(Member member) {
    if (mappedById.isEmpty() && contactById.size() < MAX_CONTACTS) {
      contactById.put(member.id(), member);
      update();
    }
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
    mappedById = byId(members);
    contactById.clear();
    update();
  }

  /**
   * Reports members that were removed by a scale-down. Members that are still up are skipped,
   * because a deleted pod may still be running.
   */
  public synchronized void reportScaledAway(Set<String> ids) {
    scaledAway = Set.copyOf(ids);
    update();
  }

  /** Removes members that have been absent for longer than {@link #FORGET_AFTER}. */
  public synchronized void forget() {
    Instant since = clock.instant().minus(FORGET_AFTER);
    sightingById
        .values()
        .removeIf(
            old ->
                old.view.presence() != Presence.UP
                    && old.since.isBefore(since)
                    && !listedById.containsKey(old.view.id())
                    && !mappedById.containsKey(old.view.id()));
    update();
  }

  /**
   * Builds the merged view of all members. Observed state takes precedence over the cluster map,
   * and the map over the configuration.
   */
  private SortedMap<String, MemberView> views() {
    SortedMap<String, MemberView> views = new TreeMap<>();
    contactById.forEach((id, member) -> views.put(id, new MemberView(member, unseen)));
    listedById.forEach((id, member) -> views.put(id, new MemberView(member, unseen)));
    mappedById.forEach((id, member) -> views.put(id, new MemberView(member, unseen)));
    for (Sighting sighting : sightingById.values()) {
      MemberView seen = sighting.view;
      Member mapped = mappedById.get(seen.id());
      // For a member that is not up, prefer the address in the cluster map, because the member may
      // have moved since it was last seen.
      views.put(
          seen.id(),
          mapped == null || seen.presence() == Presence.UP
              ? seen
              : new MemberView(mapped, seen.presence()));
    }
    for (String id : scaledAway) {
      views.computeIfPresent(
          id,
          (known, view) ->
              view.presence().isDown() ? new MemberView(view.member(), Presence.LEFT) : view);
    }
    views.put(self.id(), new MemberView(self, Presence.UP));
    return views;
  }

  private void update() {
    SortedMap<String, MemberView> before = viewById;
    SortedMap<String, MemberView> now = views();
    viewById = now;
    Set<String> ids = new TreeSet<>(before.keySet());
    ids.addAll(now.keySet());
    for (String id : ids) {
      MemberChange change = MemberChange.between(before.get(id), now.get(id));
      if (change != null) {
        tell(change);
      }
    }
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
