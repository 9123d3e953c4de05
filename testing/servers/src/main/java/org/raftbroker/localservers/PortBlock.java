package org.raftbroker.localservers;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.Nullable;

/**
 * Consecutive loopback ports that are reserved for one owner until the block is closed, even while
 * its servers are down. The first port of the block stays bound and reserves the others, so that
 * two programs on one machine never share a block. A program that crashes releases its block.
 */
public final class PortBlock implements AutoCloseable {
  /** The number of ports in a block, excluding the port that stays bound. */
  static final int SIZE = 39;

  // The lowest port. It is below Linux's ephemeral range, so that a killed server's ports are still
  // free when it restarts.
  private static final int FIRST = 20_000;
  private static final int BLOCKS = 300;

  private static @Nullable PortBlock shared;
  private static int given;

  private final ServerSocket guard;

  private PortBlock(ServerSocket guard) {
    this.guard = guard;
  }

  /** Returns a port that stays reserved for the caller until this process exits. */
  public static synchronized int onePort() {
    if (shared == null || given == SIZE) {
      shared = reserve();
      given = 0;
    }
    given++;
    return shared.port(given);
  }

  /**
   * Reserves a free block, chosen at random.
   *
   * @throws IllegalStateException if every block is in use
   */
  public static PortBlock reserve() {
    int start = ThreadLocalRandom.current().nextInt(BLOCKS);
    for (int i = 0; i < BLOCKS; i++) {
      int base = FIRST + (start + i) % BLOCKS * (SIZE + 1);
      Optional<PortBlock> block = tryReserve(base);
      if (block.isPresent()) {
        return block.get();
      }
    }
    throw new IllegalStateException(
        "no "
            + SIZE
            + " consecutive free ports from "
            + FIRST
            + " upward; stop the processes that use them");
  }

  private static Optional<PortBlock> tryReserve(int base) {
    ServerSocket guard;
    try {
      guard = bind(base);
    } catch (IOException inUse) {
      return Optional.empty();
    }
    for (int n = 1; n <= SIZE; n++) {
      try {
        bind(base + n).close();
      } catch (IOException inUse) {
        close(guard);
        return Optional.empty();
      }
    }
    return Optional.of(new PortBlock(guard));
  }

  private static ServerSocket bind(int port) throws IOException {
    ServerSocket socket = new ServerSocket();
    try {
      socket.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), port));
      return socket;
    } catch (IOException e) {
      socket.close();
      throw e;
    }
  }

  /**
   * Returns the {@code n}-th port of the block.
   *
   * @param n 1 to {@value #SIZE}
   */
  public int port(int n) {
    if (n < 1 || n > SIZE) {
      throw new IllegalArgumentException("port " + n + " of a block of " + SIZE);
    }
    return guard.getLocalPort() + n;
  }

  @Override
  public void close() {
    close(guard);
  }

  private static void close(ServerSocket socket) {
    try {
      socket.close();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
