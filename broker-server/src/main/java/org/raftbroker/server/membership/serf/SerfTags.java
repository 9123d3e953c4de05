package org.raftbroker.server.membership.serf;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.Optional;
import org.raftbroker.cluster.address.Member;

/** Converts between a member and its Serf agent tags. */
final class SerfTags {
  /**
   * The tag that a node sets to {@link #STOPPED} or {@link #LEFT} when it shuts down gracefully.
   */
  static final String STATE = "state";

  static final String STOPPED = "stopped";
  static final String LEFT = "left";

  /** Maximum total size of an agent's tags (Serf's TagsMaxSize). */
  static final int MAX_BYTES = 512;

  private static final String CLUSTER = "cluster";

  /** Strings of at least this length need two more bytes in Serf's MessagePack encoding. */
  private static final int LONG_TEXT = 32;

  private SerfTags() {}

  /** Returns the member's tags, or throws if they are too long for Serf. */
  static Map<String, String> of(String cluster, Member member) throws IOException {
    Map<String, String> tags = member.toTexts();
    tags.remove(Member.GOSSIP);
    tags.put(CLUSTER, cluster);
    int bytes = 2; // a type byte and the map's header
    bytes += encodedBytes(STATE) + encodedBytes(STOPPED);
    for (Map.Entry<String, String> tag : tags.entrySet()) {
      bytes += encodedBytes(tag.getKey()) + encodedBytes(tag.getValue());
    }
    if (bytes > MAX_BYTES) {
      throw new IOException(
          String.format(
              "this node's tags total %s bytes, but the Serf limit is %s; use shorter"
                  + " host names or IP addresses: %s",
              bytes, MAX_BYTES, tags));
    }
    return tags;
  }

  private static int encodedBytes(String text) {
    int bytes = text.getBytes(StandardCharsets.UTF_8).length;
    return bytes < LONG_TEXT ? bytes + 1 : bytes + 3;
  }

  /**
   * Returns the member that an agent announces; empty if it announces no member of this cluster.
   * The agent may serve other programs, or a broker that has not started yet.
   */
  static Optional<Member> member(String cluster, Map<String, String> tags) {
    return cluster.equals(tags.get(CLUSTER)) ? Member.of(tags) : Optional.empty();
  }

  /** Returns whether an agent's tags announce a running member with the wanted tags. */
  static boolean advertise(Map<String, String> current, Map<String, String> wanted) {
    return !current.containsKey(STATE) && current.entrySet().containsAll(wanted.entrySet());
  }
}
