package org.raftbroker.engine.queue.dispatch;

import java.util.HashMap;
import java.util.Map;

/**
 * Divides heap among groups and their tenants. An account may take up to twice the remaining free
 * memory, so a busy group gets most of the budget while others are idle, and a large backlog always
 * leaves room for others (Choudhury and Hahne, Dynamic Queue Length Thresholds, 1998). Memory used
 * by the same tenant's other accounts lowers that limit. As a result, a tenant leaves a fifth of
 * the budget free, no matter how many groups it has. Thread-safe.
 */
final class MemoryBudget {
  /**
   * Maximum number of accounts per tenant that are guaranteed the full minimum allocation. If a
   * tenant has more accounts, they share the same guaranteed total.
   */
  private static final int GUARANTEED_ACCOUNTS = 64;

  private final long heapBytes;
  private final long minBytes;

  // Memory usage by tenant. Guarded by "this", as are the fields of tenants and accounts.
  private final Map<String, TenantUsage> tenants = new HashMap<>();
  private long freeBytes;

  private static final class TenantUsage {
    int accounts;
    long bytes;
  }

  /**
   * @param minBytes the amount that an account may use even if no memory is free
   */
  MemoryBudget(long heapBytes, long minBytes) {
    this.heapBytes = heapBytes;
    this.minBytes = minBytes;
    this.freeBytes = heapBytes;
  }

  synchronized Account open(String tenant) {
    TenantUsage usage = tenants.computeIfAbsent(tenant, absent -> new TenantUsage());
    usage.accounts++;
    return new Account(tenant, usage);
  }

  /** Tracks one kind of heap usage by one group. */
  final class Account {
    private final String tenantName;
    private final TenantUsage tenant;
    private long bytes;
    private boolean closed;

    private Account(String tenantName, TenantUsage tenant) {
      this.tenantName = tenantName;
      this.tenant = tenant;
    }

    void add(long moreBytes) {
      synchronized (MemoryBudget.this) {
        if (!closed) {
          bytes += moreBytes;
          tenant.bytes += moreBytes;
          freeBytes -= moreBytes;
        }
      }
    }

    long limitBytes() {
      synchronized (MemoryBudget.this) {
        long guaranteed =
            minBytes * GUARANTEED_ACCOUNTS / Math.max(GUARANTEED_ACCOUNTS, tenant.accounts);
        return Math.max(guaranteed, 2 * freeBytes - (tenant.bytes - bytes) / 2);
      }
    }

    /**
     * Returns whether the account has reached its limit. A tenant that holds nothing can always
     * make progress.
     */
    boolean isFull() {
      synchronized (MemoryBudget.this) {
        return tenant.bytes > 0 && bytes >= limitBytes();
      }
    }

    /** Returns whether the account uses at least twice its limit. */
    boolean isOverdrawn() {
      synchronized (MemoryBudget.this) {
        return bytes >= 2 * limitBytes();
      }
    }

    /** Returns whether the account's tenant uses far more memory than {@link #isFull} allows. */
    boolean isTenantOverdrawn() {
      synchronized (MemoryBudget.this) {
        return tenant.bytes > heapBytes * 3 / 2 + 2 * GUARANTEED_ACCOUNTS * minBytes;
      }
    }

    /** Releases all of the account's bytes, and ignores later updates. */
    void close() {
      synchronized (MemoryBudget.this) {
        add(-bytes);
        if (!closed && --tenant.accounts == 0) {
          tenants.remove(tenantName);
        }
        closed = true;
      }
    }
  }
}
