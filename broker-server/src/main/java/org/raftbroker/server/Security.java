package org.raftbroker.server;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.time.Duration;
import java.time.InstantSource;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.engine.policy.Policy;
import org.raftbroker.engine.queue.GroupService;
import org.raftbroker.engine.quota.Quotas;
import org.raftbroker.raft.Shards;
import org.raftbroker.server.access.Access;
import org.raftbroker.server.access.CurrentPolicy;
import org.raftbroker.server.access.SecurityConfig;
import org.raftbroker.server.access.Tokens;
import org.raftbroker.server.cluster.MapEditor;
import org.raftbroker.storage.StoreException;
import org.raftbroker.storage.VersionedMap;
import org.raftbroker.time.BackgroundTask;
import org.raftbroker.time.Scheduler;
import org.raftbroker.tls.NodeCertificates;
import org.raftbroker.tls.NodeCredentials;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Holds this node's authentication and quota state, and refreshes that state periodically. */
final class Security {
  private static final Logger log = LoggerFactory.getLogger(Security.class);

  private static final Duration PERIOD = Duration.ofMillis(500);

  /**
   * The delay before each tenant's subjects are counted again, as a multiple of the time that the
   * previous count took.
   */
  private static final int COUNT_PAUSE_FACTOR = 20;

  /** The timeout for counting the tenants' subjects once, including the delay that follows. */
  private static final Duration COUNT_TIMEOUT = Duration.ofMinutes(30);

  final CurrentPolicy policy;
  final Access access;
  final Quotas quotas;

  private final @Nullable NodeCertificates certificates;
  private final Shards shards;
  private final InstantSource clock;
  private final GroupService groups;

  Security(
      SecurityConfig config,
      NodeCredentials own,
      MapEditor editor,
      Shards shards,
      GroupService groups,
      InstantSource clock,
      Scheduler timer) {
    this.certificates = own.certificates();
    this.shards = shards;
    this.clock = clock;
    this.groups = groups;
    this.policy = new CurrentPolicy(editor);
    this.access =
        new Access(certificates != null, policy, new Tokens(config.issuers(), clock), clock);
    this.quotas = new Quotas(policy::get, timer);
  }

  /**
   * Starts the periodic tasks. {@code localMap} reads this node's replica, even if it has no
   * leader.
   */
  void start(Scheduler maintenance, Supplier<VersionedMap> localMap) {
    BackgroundTask usage = maintenance.tasks().register("tenant-usage").withTimeout(COUNT_TIMEOUT);
    maintenance.every(Duration.ZERO, PERIOD, () -> usage.run(this::count));
    NodeCertificates files = certificates;
    if (files != null) {
      maintenance.repeat(
          "stream-credentials",
          Duration.ZERO,
          PERIOD,
          () -> {
            preloadPolicy(localMap);
            policy.confirm();
            access.checkStreams();
          });
      maintenance.repeat("certificate-reload", Duration.ZERO, PERIOD, () -> reload(files));
    }
  }

  /** Returns why callers cannot be authenticated; null if they can. */
  @Nullable String problem() {
    if (policy.isUnreadable()) {
      return CurrentPolicy.UNREADABLE;
    }
    return certificates == null || policy.isConfirmed()
        ? null
        : "the node has not loaded the access policy yet";
  }

  private void preloadPolicy(Supplier<VersionedMap> localMap) {
    if (policy.isLoaded()) {
      return;
    }
    try {
      VersionedMap stored = localMap.get();
      if (stored.version() > 0) {
        policy.preload(
            Policy.decode(ClusterMap.decode(ByteString.copyFrom(stored.content())).accessPolicy()));
      }
    } catch (StoreException e) {
      log.atDebug().setCause(e).log("no local replica has the access policy");
    }
  }

  private void count() throws InterruptedException, ExecutionException {
    // Exclude this call from the measured time, because it may wait for an election.
    Map<String, Long> deadLetterBytes = groups.deadLetterBytes(quotas.limitedPrefixes()).get();
    long begin = System.nanoTime();
    quotas.count(shards, deadLetterBytes);
    TimeUnit.NANOSECONDS.sleep(COUNT_PAUSE_FACTOR * (System.nanoTime() - begin));
  }

  private void reload(NodeCertificates files) throws IOException {
    try {
      if (files.reload()) {
        log.atInfo().addKeyValue("expires", files.expires()).log("certificates reloaded");
      }
    } catch (IOException e) {
      throw new IOException(
          "cannot load the new certificates; keeping the current certificates: " + e.getMessage(),
          e);
    }
    if (files.expires().isBefore(clock.instant())) {
      throw new IOException(
          "the node's certificate or one of its CAs expired at %s, so new connections fail; renew the files in security.certificates"
              .formatted(files.expires()));
    }
  }
}
