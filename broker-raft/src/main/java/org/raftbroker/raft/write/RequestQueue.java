package org.raftbroker.raft.write;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.IntFunction;
import java.util.function.Predicate;
import org.raftbroker.message.Tenants;

/**
 * Requests waiting to be submitted: one FIFO lane per tenant, served round-robin. A subject is in
 * exactly one lane, so its requests keep their order. Guarded by the lock of its {@link
 * GroupCommit}.
 */
final class RequestQueue {
  /**
   * Maximum number of commands per batch. Bounds the work of applying one entry, because a command,
   * unlike a message, may have to search the store.
   */
  private static final int MAX_BATCH_COMMANDS = 256;

  private static final int UNLIMITED = Integer.MAX_VALUE;

  private final GroupCommitConfig config;
  private final ApplyCost cost;

  // The non-empty per-tenant queues, in serving order.
  private final Map<String, Lane> lanes = new LinkedHashMap<>();
  private Tenants tenants = Tenants.NONE;
  private int messages;
  private long bytes;

  private static final class Lane {
    final Deque<Request> requests = new ArrayDeque<>();

    // The batch size limit, which is reduced when the leader rejects a batch as too costly. A node
    // without a replica cannot compute the cost itself. A tenant with a reduced limit is batched
    // separately, so that further rejections do not affect other tenants.
    int maxBatchSize = UNLIMITED;
  }

  /** The requests for one submission: only messages, or only commands. */
  final class Selection {
    final List<Request> requests = new ArrayList<>();
    int bytes;

    /** Whether the selection is full because of its apply cost rather than its size. */
    boolean isCostly;

    private final ApplyCost.Meter meter = cost.meter();
    private int size;

    /** Takes requests from a tenant's queue until it is empty or the next request does not fit. */
    private void fillFrom(Lane lane) {
      isCostly |= lane.maxBatchSize != UNLIMITED;
      while (!lane.requests.isEmpty() && hasRoom(lane.requests.element())) {
        Request next = lane.requests.element();
        int fitting = Math.min(next.addTo(meter, cost.budget()), lane.maxBatchSize - size);
        if (fitting < next.size()) {
          isCostly = true;
          if (requests.isEmpty()) {
            List<Request> parts = remove(lane).split(i -> i % Math.max(1, fitting) == 0);
            add(parts.subList(1, parts.size()), true);
            take(parts.get(0));
          }
          return;
        }
        take(remove(lane));
      }
    }

    private boolean hasRoom(Request next) {
      boolean isPublish = next.command() == null;
      return requests.isEmpty()
          || (isPublish == (requests.get(0).command() == null)
              && bytes + next.bytes() <= config.maxBatchBytes()
              && size + next.size()
                  <= (isPublish ? config.maxBatchMessages() : MAX_BATCH_COMMANDS));
    }

    private void take(Request request) {
      requests.add(request);
      bytes += request.bytes();
      size += request.size();
    }
  }

  RequestQueue(GroupCommitConfig config, ApplyCost cost) {
    this.config = config;
    this.cost = cost;
  }

  boolean isEmpty() {
    return lanes.isEmpty();
  }

  int messages() {
    return messages;
  }

  long bytes() {
    return bytes;
  }

  /** Reassigns all requests to per-tenant queues if the tenants have changed. */
  void use(Tenants current) {
    List<Request> reassigned = current.equals(tenants) ? List.of() : removeWhile(request -> true);
    tenants = current;
    add(reassigned, false);
  }

  void add(List<Request> requests, boolean inFront) {
    List<Request> parts = tenants.isEmpty() ? requests : splitByTenant(requests);
    for (int i = 0; i < parts.size(); i++) {
      Request request = parts.get(inFront ? parts.size() - 1 - i : i);
      Lane lane = lanes.computeIfAbsent(request.tenant(tenants), tenant -> new Lane());
      if (inFront) {
        lane.requests.addFirst(request);
      } else {
        lane.requests.addLast(request);
      }

      bytes += request.bytes();
      messages += request.messages().size();
    }
  }

  private List<Request> splitByTenant(List<Request> requests) {
    List<Request> parts = new ArrayList<>(requests.size());
    for (Request request : requests) {
      IntFunction<String> tenantAt = i -> tenants.nameOf(request.messages().get(i).subject());
      parts.addAll(request.split(i -> !tenantAt.apply(i).equals(tenantAt.apply(i - 1))));
    }
    return parts;
  }

  /** Halves the batch size limit of the tenants in a rejected batch, which must be requeued. */
  void shrinkBatches(List<Request> rejected) {
    int half = Math.max(1, rejected.stream().mapToInt(Request::size).sum() / 2);
    for (Request request : rejected) {
      Objects.requireNonNull(lanes.get(request.tenant(tenants))).maxBatchSize = half;
    }
  }

  /** Removes the requests for the next submission: at least one, unless the queue is empty. */
  Selection select() {
    Selection selection = new Selection();
    while (!lanes.isEmpty() && !selection.isCostly) {
      String tenant = lanes.keySet().iterator().next();
      Lane lane = Objects.requireNonNull(lanes.get(tenant));
      boolean isFirst = selection.requests.isEmpty();
      if (isFirst || lane.maxBatchSize == UNLIMITED) {

        selection.fillFrom(lane);
      }
      if (lane.requests.isEmpty()) {
        lanes.remove(tenant);
        continue;
      }
      // Only the tenant that was served first moves to the back of the round-robin order.
      if (isFirst) {
        lanes.remove(tenant);
        lanes.put(tenant, lane);
        lane.maxBatchSize =
            lane.maxBatchSize >= config.maxBatchMessages()
                ? UNLIMITED
                : lane.maxBatchSize + 1 + lane.maxBatchSize / 8;
      }
      break;
    }
    return selection;
  }

  /** Removes and returns the leading requests of each tenant's queue that match the predicate. */
  List<Request> removeWhile(Predicate<Request> matches) {
    List<Request> removed = new ArrayList<>();
    for (Lane lane : lanes.values()) {
      while (!lane.requests.isEmpty() && matches.test(lane.requests.element())) {
        removed.add(remove(lane));
      }
    }
    lanes.values().removeIf(lane -> lane.requests.isEmpty());
    return removed;
  }

  /** Removes and returns the newest publishes, until at most the given number of bytes remain. */
  List<Request> removeNewest(long maxBytes) {
    List<Request> removed = new ArrayList<>();
    for (Lane lane :
        lanes.values().stream()
            .sorted(Comparator.comparingInt(each -> -each.requests.size()))
            .toList()) {
      for (var newest = lane.requests.descendingIterator();
          bytes > maxBytes && newest.hasNext(); ) {
        Request request = newest.next();
        if (request.command() == null) {
          newest.remove();
          bytes -= request.bytes();
          messages -= request.messages().size();
          removed.add(request);
        }
      }
    }
    lanes.values().removeIf(lane -> lane.requests.isEmpty());
    return removed;
  }

  void forEach(Consumer<Request> action) {
    lanes.values().forEach(lane -> lane.requests.forEach(action));
  }

  private Request remove(Lane lane) {
    Request request = lane.requests.remove();

    bytes -= request.bytes();
    messages -= request.messages().size();
    return request;
  }
}
