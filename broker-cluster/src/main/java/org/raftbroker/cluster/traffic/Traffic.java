package org.raftbroker.cluster.traffic;

import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.raftbroker.proto.admin.TrafficDescription;
import org.raftbroker.proto.admin.TrafficRate;

/** Adds up and ranks traffic rates. Free of side effects. */
public final class Traffic {
  /** The maximum length of each list in a {@link TrafficDescription}. */
  public static final int MAX_NAMES = 100;

  /**
   * The body size that costs as much as a message: a log entry is full at 4,096 messages or 512
   * KiB.
   */
  private static final int BYTES_PER_MESSAGE = 128;

  private Traffic() {}

  /** Adds up the descriptions of several nodes, or of several parts of one node's traffic. */
  public static TrafficDescription sum(Collection<TrafficDescription> parts, int maxNames) {
    return TrafficDescription.newBuilder()
        .setTotal(
            parts.stream()
                .map(TrafficDescription::getTotal)
                .reduce(TrafficRate.getDefaultInstance(), Traffic::plus))
        .addAllSubjects(busiest(parts, TrafficDescription::getSubjectsList, maxNames))
        .addAllClients(busiest(parts, TrafficDescription::getClientsList, maxNames))
        .addAllThrottledClients(
            busiest(parts, TrafficDescription::getThrottledClientsList, maxNames))
        .build();
  }

  private static List<TrafficRate> busiest(
      Collection<TrafficDescription> parts,
      Function<TrafficDescription, List<TrafficRate>> list,
      int maxNames) {
    return parts.stream()
        .flatMap(part -> list.apply(part).stream())
        .collect(Collectors.toMap(TrafficRate::getName, rate -> rate, Traffic::plus))
        .values()
        .stream()
        .sorted(
            Comparator.comparingDouble((TrafficRate rate) ->
                    -load(rate.getMessagesPerSecond(), rate.getBytesPerSecond()))
                .thenComparing(TrafficRate::getName))
        .limit(maxNames)
        .toList();
  }

  static double load(double messages, double bytes) {
    return BYTES_PER_MESSAGE * messages + bytes;
  }

  static TrafficRate rate(String name, double messagesPerSecond, double bytesPerSecond) {
    return TrafficRate.newBuilder()
        .setName(name)
        .setMessagesPerSecond(messagesPerSecond)
        .setBytesPerSecond(bytesPerSecond)
        .build();
  }

  private static TrafficRate plus(TrafficRate one, TrafficRate other) {
    return rate(
        one.getName(),
        one.getMessagesPerSecond() + other.getMessagesPerSecond(),
        one.getBytesPerSecond() + other.getBytesPerSecond());
  }
}
