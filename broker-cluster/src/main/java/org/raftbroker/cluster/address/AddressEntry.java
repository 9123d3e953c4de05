package org.raftbroker.cluster.address;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.config.Address;

/**
 * The candidate addresses and the reachability of one member. Guarded by its {@link AddressBook}.
 */
final class AddressEntry {
  /** How long probes must fail before a member is unreachable. Tolerates a reconnect. */
  private static final Duration FAILURE_TIMEOUT = Duration.ofSeconds(3);

  /** Bounds the probes per member. A running member repeats its own hint, so none is lost. */
  private static final int MAX_HINTS = 4;

  /** How long a second node with the same identity is remembered after its last announcement. */
  private static final Duration DUPLICATE_LIFETIME = Duration.ofSeconds(30);

  // Newest first.
  private final Deque<Member> hints = new ArrayDeque<>();
  private final @Nullable Member configured;
  private @Nullable Member mapped;
  private @Nullable Member verified;
  private String expectedDisk = "";

  private Reachability reachability = Reachability.UNKNOWN;
  private String error = "";
  private long failingSinceNanos;

  // Another address from which the member has announced itself. It is a duplicate, rather than the
  // member's new address, if the verified address responds afterwards.
  private @Nullable Address otherAddress;
  private long otherAnnouncedNanos;
  private boolean isDuplicate;

  AddressEntry(@Nullable Member configured) {
    this.configured = configured;
  }

  /** Returns the addresses in use. */
  Member current() {
    return verified != null ? verified : candidates().findFirst().orElseThrow();
  }

  /** Returns all known addresses, the most trusted first. */
  private Stream<Member> candidates() {
    return Stream.concat(
        Stream.of(verified, mapped, configured).flatMap(Stream::ofNullable), hints.stream());
  }

  /** Returns the addresses in use, followed by the alternatives if those may replace them. */
  List<Member> probeTargets() {
    if (isConfirmed()) {
      return List.of(current());
    }
    Map<Address, Member> byAddress = new LinkedHashMap<>();
    candidates().forEach(candidate -> byAddress.putIfAbsent(candidate.grpc(), candidate));
    return List.copyOf(byAddress.values());
  }

  /** A working address is never replaced, because a cloned disk has the same identity. */
  private boolean isConfirmed() {
    return verified != null && reachability != Reachability.UNREACHABLE;
  }

  void hint(Member member) {
    if (hasExpectedDisk(member)) {
      hints.remove(member);
      hints.addFirst(member);
      if (hints.size() > MAX_HINTS) {
        hints.removeLast();
      }
    }
  }

  void announced(Member member, long nanos) {
    hint(member);
    if (verified != null && !isCurrent(member)) {
      isDuplicate = member.grpc().equals(duplicate(nanos));
      otherAddress = member.grpc();
      otherAnnouncedNanos = nanos;
    }
  }

  /** Returns the address of a second node with the member's ID, or null if there is none. */
  @Nullable Address duplicate(long nanos) {
    return isDuplicate && nanos - otherAnnouncedNanos < DUPLICATE_LIFETIME.toNanos()
        ? otherAddress
        : null;
  }

  /** Expects a member's disk from now on, and treats its addresses as a hint. */
  void expect(Member member) {
    if (!hasExpectedDisk(member)) {
      otherAddress = null; // it may be the node with the new disk
    }
    expectedDisk = member.disk();
    hints.removeIf(hint -> !hasExpectedDisk(hint));
    hint(member);
    if (verified != null && !hasExpectedDisk(verified)) {
      verified = null;
    }
  }

  /** Follows the member's record in the cluster map, which is null if it is not a member. */
  void follow(@Nullable Member record) {
    if (record == null) {
      expectedDisk = "";
    } else if (!record.equals(mapped)) {
      expect(record);
      // Versions before 1.3 report a new Raft or HTTP address only through the map.
      if (verified != null && isCurrent(record)) {
        verified = record;
      }
    }
    mapped = record;
  }

  private boolean hasExpectedDisk(Member member) {
    return expectedDisk.isEmpty() || expectedDisk.equals(member.disk());
  }

  void responded(Member target, Member responder, boolean hasClusterId, long nanos) {
    if (!responder.id().equals(target.id())) {
      failed(target, "the address belongs to node " + responder.id(), nanos);
      return;
    }
    if (!hasExpectedDisk(responder)) {
      failed(
          target,
          "the node there has disk %s instead of %s".formatted(responder.disk(), expectedDisk),
          nanos);
      return;
    }
    if (!responder.grpc().equals(target.grpc())) {
      // The member was reached under an alias, so its advertised address must be verified.
      hint(responder);
      verified = isCurrent(target) ? null : verified;
    } else if (verified != null && isCurrent(target)) {
      verified = responder;
      isDuplicate = otherAddress != null;
    } else if (hasClusterId && !isConfirmed() && !isImpostor(responder, nanos)) {
      verified = responder;
      otherAddress = null;
    }
    if (isCurrent(target)) {
      reachability = Reachability.REACHABLE;
      error = "";
    }
  }

  /** Without a cluster map, it is unknown which of two different disks is the member's. */
  private boolean isImpostor(Member responder, long nanos) {
    return responder.grpc().equals(duplicate(nanos))
        && (!expectedDisk.isEmpty() || responder.disk().equals(current().disk()));
  }

  void failed(Member target, String why, long nanos) {
    if (!isCurrent(target)) {
      return;
    }
    if (error.isEmpty()) {
      failingSinceNanos = nanos;
    }
    error = "%s is unreachable at %s: %s".formatted(target.id(), target.grpc(), why);
    if (nanos - failingSinceNanos >= FAILURE_TIMEOUT.toNanos()) {
      reachability = Reachability.UNREACHABLE;
    } else if (reachability == Reachability.REACHABLE) {
      reachability = Reachability.SUSPECT;
    }
  }

  private boolean isCurrent(Member target) {
    return target.grpc().equals(current().grpc());
  }

  /** Returns whether the configuration or the cluster map lists the member. */
  boolean isListed() {
    return configured != null || mapped != null;
  }

  Reachability reachability() {
    return reachability;
  }

  String error() {
    return error;
  }

  boolean respondsAt(String host) {
    return reachability == Reachability.REACHABLE && current().grpc().host().equals(host);
  }
}
