package org.raftbroker.server.grpc.call;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Limits each client's concurrent calls to a method, weighted by their memory usage. Excess calls
 * are queued here in FIFO order, still encoded, so that they do not fill the queues that all
 * clients share. Thread-safe.
 */
final class ConcurrencyLimit {
  /** Maximum in-flight bytes per client. Additional calls are queued. */
  static final long MAX_BYTES = 8 << 20;

  private final long callBytes;

  // Guarded by this, as are the fields of accounts and permits.
  private final Map<String, Account> accounts = new HashMap<>();

  private static final class Account {
    final Set<Permit> waiting = new LinkedHashSet<>();
    long bytes;
  }

  /**
   * Creates a limit of {@code maxCalls} concurrent calls per client. Large requests reduce the
   * effective limit.
   */
  ConcurrencyLimit(int maxCalls) {
    this.callBytes = MAX_BYTES / maxCalls;
  }

  /** Returns a permit that is not acquired yet. {@code onGranted} must not block. */
  Permit permit(String client, long requestBytes, Runnable onGranted) {
    return new Permit(client, callBytes + requestBytes, onGranted);
  }

  /** A permit to run one call. */
  final class Permit {
    private final String client;
    private final long bytes;
    private final Runnable onGranted;
    private boolean isHeld;

    private Permit(String client, long bytes, Runnable onGranted) {
      this.client = client;
      this.bytes = bytes;
      this.onGranted = onGranted;
    }

    /**
     * Returns whether the call may run now. If not, {@code onGranted} is called later, on any
     * thread.
     */
    boolean acquire() {
      synchronized (ConcurrencyLimit.this) {
        Account account = accounts.computeIfAbsent(client, key -> new Account());
        if (account.bytes < MAX_BYTES) {
          grant(account);
        } else {
          account.waiting.add(this);
        }
        return isHeld;
      }
    }

    private void grant(Account account) {
      isHeld = true;
      account.bytes += bytes;
    }

    /** Releases the permit or stops waiting for it. Idempotent. */
    void release() {
      List<Permit> granted = new ArrayList<>();
      synchronized (ConcurrencyLimit.this) {
        Account account = accounts.get(client);
        if (account == null || account.waiting.remove(this) || !isHeld) {
          return;
        }
        isHeld = false;
        account.bytes -= bytes;
        for (var waiting = account.waiting.iterator();
            waiting.hasNext() && account.bytes < MAX_BYTES; ) {
          Permit next = waiting.next();
          waiting.remove();
          next.grant(account);
          granted.add(next);
        }
        if (account.bytes == 0) {
          accounts.remove(client);
        }
      }
      granted.forEach(next -> next.onGranted.run());
    }
  }
}
