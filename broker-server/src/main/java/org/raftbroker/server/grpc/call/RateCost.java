package org.raftbroker.server.grpc.call;

import com.google.protobuf.MessageLite;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.raftbroker.engine.quota.Charge;
import org.raftbroker.engine.quota.Pacer;
import org.raftbroker.engine.quota.Payer;
import org.raftbroker.engine.quota.Quotas;
import org.raftbroker.engine.quota.RateLimit;
import org.raftbroker.engine.quota.Sender;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.admin.Action;

/**
 * Adds up what a request costs its client and its tenants, and pays it to the {@link Pacer}. Not
 * thread-safe.
 */
public final class RateCost {
  private final Quotas quotas;
  private final Payer caller;
  private final Action action;
  private final boolean hasClientLimit;
  private final Map<String, Charge> byTenant = new HashMap<>();
  private int requests;
  private int messages;
  private long bytes;

  /** Creates an empty cost for requests that need the given permission. */
  public RateCost(Quotas quotas, Payer caller, Action action) {
    this.quotas = quotas;
    this.caller = caller;
    this.action = action;
    this.hasClientLimit = !caller.rateLimit().get().equals(RateLimit.NONE);
  }

  /** Returns the cost of publishing messages. */
  public static RateCost of(Quotas quotas, Payer caller, List<PublishRequest> requests) {
    RateCost cost = new RateCost(quotas, caller, Action.PUBLISH);
    requests.forEach(cost::add);
    return cost;
  }

  /** Counts an unvalidated request as one message of its encoded size, and returns this cost. */
  public RateCost add(String subject, MessageLite request) {
    return add(subject, 1, request.getSerializedSize());
  }

  /** Counts an unvalidated message, or all messages of an append, and returns this cost. */
  public RateCost add(PublishRequest request) {
    String subject = WireFormat.subjectOf(request);
    int count = WireFormat.messageCount(request);
    // Each message of an append is stored with its own copy of the subject.
    long subjectBytes = (count - 1L) * Math.min(subject.length(), Subject.MAX_BYTES);
    return add(subject, count, request.getSerializedSize() + subjectBytes);
  }

  private RateCost add(String subject, int count, long size) {
    requests++;
    messages += count;
    bytes += size;
    String tenant = quotas.policy().rateLimitedTenantOf(subject);
    if (!tenant.isEmpty() && isPermitted(subject)) {
      byTenant.compute(
          tenant,
          (name, sum) ->
              (sum == null ? noCharge(name, Subject.accepted(subject)) : sum).plus(count, size));
    }
    return this;
  }

  private Charge noCharge(String tenant, Subject subject) {
    return new Charge(Charge.Scope.TENANT, tenant, () -> quotas.rateOf(subject), 0, 0);
  }

  /** Keeps callers from using the quota of a tenant to which they have no access. */
  private boolean isPermitted(String subject) {
    try {
      caller.require(action, new Subject(subject));
      return true;
    } catch (BrokerException reportedByHandler) {
      return false;
    }
  }

  /** Returns how many requests were added. An append is one request with several messages. */
  public int requests() {
    return requests;
  }

  public int messages() {
    return messages;
  }

  public long bytes() {
    return bytes;
  }

  /** Returns how long the request uses the whole of its tightest limit. */
  public double seconds() {
    return charges().stream().mapToDouble(Charge::seconds).max().orElse(0);
  }

  /** Pays and returns true if the request need not wait. */
  public boolean tryPay() {
    return (byTenant.isEmpty() && !hasClientLimit) || quotas.pacer().tryPay(charges());
  }

  /**
   * Waits behind the earlier requests of a flow, after {@link #tryPay} has failed.
   *
   * @param onPaid runs on any thread, and must not block
   */
  Pacer.Ticket enqueue(Object flow, Runnable onPaid) {
    return quotas.pacer().enqueue(sender(flow), charges(), onPaid);
  }

  /** See {@link Pacer#requirePayable}. */
  void requirePayable(Object flow, Duration timeout) {
    quotas.pacer().requirePayable(sender(flow), charges(), timeout);
  }

  /** Returns the error for a request that cannot wait any longer. */
  BrokerException rejection(Object flow) {
    return quotas.pacer().rejection(sender(flow), charges());
  }

  private Sender sender(Object flow) {
    return new Sender(caller.publisher(), flow);
  }

  private List<Charge> charges() {
    List<Charge> charges = new ArrayList<>(byTenant.values());
    if (hasClientLimit) {
      charges.add(
          new Charge(Charge.Scope.CLIENT, caller.publisher(), caller.rateLimit(), messages, bytes));
    }
    return charges;
  }
}
