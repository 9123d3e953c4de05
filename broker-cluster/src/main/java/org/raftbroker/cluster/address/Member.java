package org.raftbroker.cluster.address;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.config.Address;

/**
 * A node's identity and advertised addresses. Its ID is unique and never changes.
 *
 * @param gossip the address for gossip between members; null if the node does not use gossip
 * @param disk identifies the node's data directory, so that a node that returns without its data is
 *     recognised; opaque, at most {@value #MAX_DISK_CHARS} characters, empty if unknown
 */
public record Member(
    String id, Address grpc, Address raft, Address http, @Nullable Address gossip, String disk) {
  /** The keys of the map returned by {@link #toTexts}. */
  public static final List<String> TEXTS = List.of("id", "grpc", "raft", "http", "gossip", "disk");

  /** The key of the gossip address in {@link #toTexts}. */
  public static final String GOSSIP = "gossip";

  /** Maximum length of a disk ID, which is the length of a UUID. */
  public static final int MAX_DISK_CHARS = 36;

  public Member {
    if (disk.length() > MAX_DISK_CHARS) {
      throw new IllegalArgumentException(
          "the disk ID \"" + disk + "\" is longer than " + MAX_DISK_CHARS + " characters");
    }
  }

  /** Creates a member without gossip and with an unknown disk. */
  public Member(String id, Address grpc, Address raft, Address http) {
    this(id, grpc, raft, http, null, "");
  }

  public static Member of(ClusterMember mapped) {
    return new Member(
        mapped.id(),
        Address.parse(mapped.grpc()),
        Address.parse(mapped.raft()),
        Address.parse(mapped.http()),
        null,
        mapped.disk());
  }

  public Member withDisk(String newDisk) {
    return new Member(id, grpc, raft, http, gossip, newDisk);
  }

  /** Encodes the member as a string map, which membership sources send to other nodes. */
  public Map<String, String> toTexts() {
    Map<String, String> texts = new TreeMap<>();
    texts.put("id", id);
    texts.put("grpc", grpc.toString());
    texts.put("raft", raft.toString());
    texts.put("http", http.toString());
    if (gossip != null) {
      texts.put(GOSSIP, gossip.toString());
    }
    texts.put("disk", disk);
    return texts;
  }

  /**
   * Decodes the output of {@link #toTexts}. Returns empty if the map was written by another program
   * or an unknown version.
   */
  public static Optional<Member> of(Map<String, String> texts) {
    String id = texts.get("id");
    String gossip = texts.get(GOSSIP);
    if (id == null) {
      return Optional.empty();
    }
    try {
      return Optional.of(
          new Member(
              id,
              Address.parse(texts.getOrDefault("grpc", "")),
              Address.parse(texts.getOrDefault("raft", "")),
              Address.parse(texts.getOrDefault("http", "")),
              gossip == null ? null : Address.parse(gossip),
              texts.getOrDefault("disk", "")));
    } catch (IllegalArgumentException e) {
      return Optional.empty();
    }
  }
}
