package org.raftbroker.server.grpc.call;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Limits the work that each client has in progress for one method, weighted by its memory. Further
 * calls wait here in arrival order, still encoded, instead of in the queues that all clients share.
 * Thread-safe.
 */
final class ConcurrencyLimit {
  /** Maximum bytes in progress per client. Further calls wait. */
  static final long MAX_BYTES = 8 << 20;

  private final long callBytes;

  // Guarded by this, as are the fields of accounts and permits.
  private final Map<String, Account> accounts = new HashMap<>();

  private static final class Account {
    final Set<Permit> waiting = new LinkedHashSet<>();
    long bytes;
  }

  /** Creates a limit of {@code maxCalls} per client, or fewer if their requests are large. */
  ConcurrencyLimit(int maxCalls) {
    this.callBytes = MAX_BYTES / maxCalls;
  }

  /** Returns a permit that is not acquired yet. {@code onGranted} must not block. */
  Permit permit(String client, long requestBytes, Runnable onGranted) {
    return new Permit(client, callBytes + requestBytes, onGranted);
  }

  /** The right to run one call. */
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
