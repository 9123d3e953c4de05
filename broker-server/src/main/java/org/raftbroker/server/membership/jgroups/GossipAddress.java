package org.raftbroker.server.membership.jgroups;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import org.jgroups.util.ExtendedUUID;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.address.Member;

/**
 * A member's address in JGroups: a random ID, generated at each process start, with the member's
 * metadata attached. Every view therefore includes the metadata of all its members, and no further
 * state has to be fetched, or merged after a partition.
 *
 * @param startedAtMillis distinguishes the incarnations of a member: if a view has two, the later
 *     incarnation is valid. If the clock was set back in between, the earlier incarnation is
 *     wrongly preferred until it is detected as failed
 */
record GossipAddress(Member member, long startedAtMillis) {
  private static final int MAX_VALUE_BYTES = 255;
  private static final String STARTED_AT = "at";

  /**
   * Returns the JGroups address. Throws if any of the member's network addresses is too long to
   * encode.
   */
  ExtendedUUID toAddress() {
    ExtendedUUID address = ExtendedUUID.randomUUID(member.id());
    member.toTexts().forEach((key, value) -> put(address, key, value));
    address.put(STARTED_AT, ByteBuffer.allocate(Long.BYTES).putLong(startedAtMillis).array());
    return address;
  }

  /** Returns the member's ID for JGroups' log. */
  static String show(ExtendedUUID address) {
    String id = text(address, "id");
    return id == null ? "another program" : id;
  }

  /** Reads an address; empty if it belongs to another program or an unknown version. */
  static Optional<GossipAddress> of(org.jgroups.Address address) {
    if (!(address instanceof ExtendedUUID extended)) {
      return Optional.empty();
    }
    byte[] startedAt = extended.get(STARTED_AT);
    if (startedAt == null || startedAt.length != Long.BYTES) {
      return Optional.empty();
    }
    Map<String, String> texts = new HashMap<>();
    for (String key : Member.TEXTS) {
      String text = text(extended, key);
      if (text != null) {
        texts.put(key, text);
      }
    }
    return Member.of(texts)
        .map(member -> new GossipAddress(member, ByteBuffer.wrap(startedAt).getLong()));
  }

  private static void put(ExtendedUUID address, String key, String value) {
    byte[] bytes = value.getBytes(StandardCharsets.UTF_8);
    if (bytes.length > MAX_VALUE_BYTES) {
      throw new IllegalArgumentException(
          ("this node's %s is %s bytes, but the gossip limit is %s; use a shorter name or"
                  + " an IP address: %s")
              .formatted(key, bytes.length, MAX_VALUE_BYTES, value));
    }
    address.put(key, bytes);
  }

  private static @Nullable String text(ExtendedUUID address, String key) {
    byte[] bytes = address.get(key);
    return bytes == null ? null : new String(bytes, StandardCharsets.UTF_8);
  }
}
