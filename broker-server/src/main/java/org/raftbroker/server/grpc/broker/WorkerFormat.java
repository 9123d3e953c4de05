package org.raftbroker.server.grpc.broker;

import com.google.common.base.Ascii;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.PullRequest;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.Worker;
import org.raftbroker.proto.peer.SettleStatus;
import org.raftbroker.server.grpc.call.ErrorStatus;
import org.raftbroker.server.grpc.call.WireFormat;

/**
 * Validates worker requests and encodes the responses. Each check throws the {@link
 * BrokerException} that the API specifies.
 */
public final class WorkerFormat {
  private static final int MAX_CONCURRENCY = 10_000;
  private static final long MAX_WAIT_MILLIS = 3_600_000;
  private static final long MIN_LEASE_MILLIS = 1_000;
  private static final int MAX_NAME_BYTES = 128;
  private static final int MAX_SETTLEMENTS = 10_000;
  private static final int MAX_REASON_CHARACTERS = 256;

  private WorkerFormat() {}

  /** Validates a {@code Pull} request, and returns its worker. */
  static Worker checked(PullRequest request, String defaultName) {
    requireRange("max_messages", request.getMaxMessages(), 1, MAX_CONCURRENCY);
    requireRange("wait_millis", request.getWaitMillis(), 1, MAX_WAIT_MILLIS);
    requireRange(
        "lease_millis", request.getLeaseMillis(), MIN_LEASE_MILLIS, WireFormat.MAX_DELAY_MILLIS);
    return checked(
        Worker.newBuilder()
            .setGroup(request.getGroup())
            .setName(request.getWorker())
            .setConcurrency(request.getMaxMessages())
            .build(),
        defaultName);
  }

  private static void requireRange(String field, long value, long min, long max) {
    if (value != 0 && (value < min || value > max)) {
      throw invalid(
          field,
          "%s is %s; omit it, or set it between %s and %s".formatted(field, value, min, max));
    }
  }

  /** Validates a worker's options and fills in the defaults. */
  public static Worker checked(Worker worker, String defaultName) {
    if (worker.getConcurrency() < 0 || worker.getConcurrency() > MAX_CONCURRENCY) {
      throw invalid(
          "concurrency",
          "concurrency is %s; it must be between 1 and %s (0 means 1)"
              .formatted(worker.getConcurrency(), MAX_CONCURRENCY));
    }
    if (worker.getNameBytes().size() > MAX_NAME_BYTES) {
      throw invalid(
          "name",
          "name is %s bytes; the limit is %s; shorten it"
              .formatted(worker.getNameBytes().size(), MAX_NAME_BYTES));
    }
    return Worker.newBuilder()
        .setGroup(worker.getGroup())
        .setName(
            worker.getName().isEmpty()
                ? Ascii.truncate(defaultName, MAX_NAME_BYTES, "...")
                : worker.getName())
        .setConcurrency(Math.max(1, worker.getConcurrency()))
        .setSession(
            worker.getSession() == 0 ? ThreadLocalRandom.current().nextLong() : worker.getSession())
        .setReconnects(Math.max(0, worker.getReconnects()))
        .setReportsStart(worker.getReportsStart())
        .addAllHeld(worker.getHeldList().stream().map(WorkerFormat::checked).toList())
        .build();
  }

  static int stuckHandlers(int count) {
    if (count < 0) {
      throw invalid(
          "stuck_handlers", "stuck_handlers is %s; it must not be negative".formatted(count));
    }
    return count;
  }

  static BrokerException invalid(String field, String message) {
    return new BrokerException(Reason.WORKER_INVALID, message, Map.of(ErrorStatus.FIELD, field));
  }

  /** Validates settlements and truncates their reasons. */
  public static List<Settlement> checked(List<Settlement> settlements, int minCount) {
    if (settlements.size() < minCount || settlements.size() > MAX_SETTLEMENTS) {
      throw new BrokerException(
          Reason.SETTLEMENT_INVALID,
          "the request contains %s settlements; send %s to %s"
              .formatted(settlements.size(), minCount, MAX_SETTLEMENTS));
    }
    return settlements.stream().map(WorkerFormat::checked).toList();
  }

  private static Settlement checked(Settlement settlement) {
    if (settlement.getAction() == Settlement.Action.ACTION_UNSPECIFIED
        || settlement.getAction() == Settlement.Action.UNRECOGNIZED) {
      throw new BrokerException(
          Reason.SETTLEMENT_INVALID,
          "a settlement has an unknown action; use ACK, RETRY, RELEASE, DEAD_LETTER,"
              + " EXTEND or START");
    }
    boolean isExtension = settlement.getAction() == Settlement.Action.EXTEND;
    if ((isExtension ? settlement.getDelayMillis() : settlement.getLeaseMillis()) != 0) {
      throw new BrokerException(
          Reason.SETTLEMENT_INVALID,
          ("%s does not accept %s; use lease_millis for EXTEND, and delay_millis for RETRY"
                  + " and RELEASE")
              .formatted(settlement.getAction(), isExtension ? "delay_millis" : "lease_millis"));
    }
    String reason = settlement.getReason();
    boolean isLong = reason.codePointCount(0, reason.length()) > MAX_REASON_CHARACTERS;
    return Settlement.newBuilder()
        .setLease(checked(settlement.getLease()))
        .setAction(settlement.getAction())
        .setDelayMillis(checked("delay_millis", settlement.getDelayMillis()))
        .setLeaseMillis(checked("lease_millis", settlement.getLeaseMillis()))
        .setReason(
            isLong
                ? reason.substring(0, reason.offsetByCodePoints(0, MAX_REASON_CHARACTERS))
                : reason)
        .build();
  }

  private static long checked(String field, long millis) {
    if (millis < 0 || millis > WireFormat.MAX_DELAY_MILLIS) {
      throw new BrokerException(
          Reason.SETTLEMENT_INVALID,
          "%s is %s; it must be between 0 and %s (366 days)"
              .formatted(field, millis, WireFormat.MAX_DELAY_MILLIS));
    }
    return millis;
  }

  private static Lease checked(Lease lease) {
    if (lease.getId() < 1 || lease.getAttempt() < 1) {
      throw new BrokerException(
          Reason.SETTLEMENT_INVALID,
          "invalid lease with ID %s and attempt %s; send the lease exactly as it was delivered"
              .formatted(lease.getId(), lease.getAttempt()));
    }
    var _ = new Subject(lease.getSubject());
    return lease;
  }

  /** Returns the error for a settlement that the leader has rejected. */
  static BrokerException error(Lease lease, SettleStatus status) {
    String which =
        "attempt "
            + lease.getAttempt()
            + " of message "
            + lease.getId()
            + " of \""
            + lease.getSubject()
            + "\"";
    return status == SettleStatus.OUT_OF_ORDER
        ? new BrokerException(
            Reason.SETTLED_OUT_OF_ORDER,
            which + " is not the first in its batch; settle the earlier messages first")
        : new BrokerException(
            Reason.LEASE_LOST,
            "the lease for "
                + which
                + " has expired or was already settled; extend leases in time, or increase the"
                + " group's lease duration");
  }
}
