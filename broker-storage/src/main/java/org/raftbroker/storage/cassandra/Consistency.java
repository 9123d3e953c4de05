package org.raftbroker.storage.cassandra;

import java.util.Arrays;
import java.util.stream.Collectors;

/**
 * Cassandra consistency levels.
 *
 * <p>Archived messages are evicted from the brokers' disks, so read and write replica sets must
 * overlap, or a read may miss a write. A write must also reach a majority, or it may be lost.
 * {@link #ONE} and {@link #LOCAL_ONE} are therefore only for a keyspace with one replica.
 */
public enum Consistency {
  ONE,
  TWO,
  THREE,
  QUORUM,
  ALL,
  LOCAL_QUORUM,
  LOCAL_ONE;

  static String names() {
    return Arrays.stream(values()).map(Enum::name).collect(Collectors.joining(", "));
  }
}
