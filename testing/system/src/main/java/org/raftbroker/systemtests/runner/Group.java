package org.raftbroker.systemtests.runner;

import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.proto.admin.GroupDescription;
import org.raftbroker.proto.admin.GroupSettings;

/** Creates a consumer group and queries its server-side state. Thread-safe. */
final class Group {
  private static final Duration PROGRESS_TIMEOUT = Duration.ofSeconds(2);

  private final BrokerClient client;
  private final String name;
  private final AtomicLong settled = new AtomicLong();

  Group(BrokerClient client, String name, GroupSettings.Builder settings) {
    this.client = client;
    this.name = name;
    client.groups().create(name, settings.build()).join();
  }

  GroupDescription describe() {
    return client.groups().describe(name).join();
  }

  void awaitWorkers(int count) {
    Wait.until("the workers of " + name + " are connected", () -> describe().getWorkers() == count);
  }

  /**
   * Returns the number of settled messages; the last known number if the cluster does not respond.
   */
  long settled() {
    return client
        .groups()
        .describe(name)
        .thenApply(group -> settled.accumulateAndGet(group.getSettled(), Math::max))
        .orTimeout(PROGRESS_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)
        .exceptionally(unavailable -> settled.get())
        .join();
  }

  /** Waits until the backlog is empty, and returns the final counts. */
  GroupDescription awaitDrained(Duration bound) {
    Wait.until(
        "the backlog of " + name + " is empty",
        bound,
        () -> {
          GroupDescription group = describe();
          return !group.getSearching() && group.getBacklog() == 0;
        });
    return describe();
  }
}
