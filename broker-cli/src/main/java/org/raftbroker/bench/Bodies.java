package org.raftbroker.bench;

import java.util.Arrays;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;

/** Creates reproducible, incompressible message bodies of one size. Thread-safe. */
public final class Bodies {
  private static final long SEED = 7;

  /** Bodies repeat after this many bytes, which is far more than a compression block. */
  private static final int NOISE_BYTES = 1 << 20;

  private final int bodyBytes;
  private final byte[] noise;
  private final AtomicLong offset = new AtomicLong();

  public Bodies(int bodyBytes) {
    this.bodyBytes = bodyBytes;
    this.noise = new byte[NOISE_BYTES + bodyBytes];
    new Random(SEED).nextBytes(noise);
  }

  /** Returns a new array. */
  public byte[] next() {
    int from = (int) (offset.getAndAdd(bodyBytes) % NOISE_BYTES);
    return Arrays.copyOfRange(noise, from, from + bodyBytes);
  }
}
