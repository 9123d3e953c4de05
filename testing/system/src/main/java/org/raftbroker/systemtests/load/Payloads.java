package org.raftbroker.systemtests.load;

import com.google.protobuf.ByteString;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Random;

/** Generates unique message bodies for one publisher. Not thread-safe. */
final class Payloads {
  private final String publisher;
  private final int minBytes;
  private final Random random;
  private long count;

  Payloads(String publisher, int minBytes, Random random) {
    this.publisher = publisher;
    this.minBytes = minBytes;
    this.random = random;
  }

  ByteString next() {
    byte[] name = (publisher + "#" + ++count + " ").getBytes(StandardCharsets.UTF_8);
    if (count % 4 == 0) {
      return ByteString.copyFrom(name); // the store keeps small bodies inline
    }
    // With an archive, only bodies from 1 KiB go to the message log.
    int size = Math.max(minBytes, count % 8 == 1 ? 1024 : name.length);
    if (random.nextBoolean()) {
      size += random.nextInt(minBytes + 1);
    }
    byte[] body = Arrays.copyOf(name, size);
    for (int i = name.length; i < size; i++) {
      body[i] = (byte) ('a' + (i + count) % 26);
    }
    return ByteString.copyFrom(body);
  }
}
