package org.raftbroker.storage;

import java.nio.ByteBuffer;

/**
 * The cluster map as a shard stores it: a value that is replaced as a whole, and only by a caller
 * that knows the previous version. Stores do not interpret its content.
 *
 * @param version the map's version, or 0 if no map has been stored
 * @param content the encoded map, which must not be modified
 */
public record VersionedMap(long version, ByteBuffer content) {
  public static final VersionedMap NONE = new VersionedMap(0, ByteBuffer.allocate(0));

  public VersionedMap {
    content = content.asReadOnlyBuffer();
  }

  @Override
  public ByteBuffer content() {
    return content.duplicate();
  }
}
