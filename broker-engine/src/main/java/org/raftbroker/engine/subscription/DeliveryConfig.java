package org.raftbroker.engine.subscription;

import static org.raftbroker.config.ConfigSection.GIB;
import static org.raftbroker.config.ConfigSection.KIB;
import static org.raftbroker.config.ConfigSection.MIB;

import java.time.Duration;
import org.raftbroker.config.ConfigSection;

/**
 * The memory and threads that delivery may use on a node. The YAML section {@code delivery} sets
 * {@code tailBytes}.
 *
 * @param tailBytes maximum memory for caching the newest messages of all subjects with
 *     subscriptions; 256 KiB to 16 GiB, default a fourteenth of the heap, but at least 16 MiB.
 *     Subscriptions that keep up read from this cache instead of the store. The oldest messages are
 *     dropped first
 * @param subjectTailBytes maximum tail memory per subject; half of the total, so that one busy
 *     subject cannot use all of it
 * @param readBytes maximum size of one store read for a lagging subscription; 256 KiB. A single
 *     message may be larger. Larger reads catch up faster. All subscriptions together have at most
 *     {@value ReadThreads#RUNS_PER_THREAD} times {@code readThreads} such reads in memory
 * @param readThreads the number of threads that read the store for subscriptions; half of the CPUs,
 *     from 2 to 8. More threads would hold more messages in memory
 * @param progressInterval maximum time between two progress frames for a caught-up subscription; 10
 *     s, as the public API guarantees
 */
public record DeliveryConfig(
    long tailBytes,
    long subjectTailBytes,
    int readBytes,
    int readThreads,
    Duration progressInterval) {
  public static final DeliveryConfig DEFAULT =
      new DeliveryConfig(
          32L * MIB,
          8L * MIB,
          256 * KIB,
          Math.max(2, Math.min(Runtime.getRuntime().availableProcessors() / 2, 8)),
          Duration.ofSeconds(10));

  public static DeliveryConfig read(ConfigSection yaml, long defaultTailBytes) {
    long tailBytes = yaml.bytes("tailBytes", defaultTailBytes, 256 * KIB, 16 * GIB);
    return new DeliveryConfig(
        tailBytes, tailBytes / 2, DEFAULT.readBytes, DEFAULT.readThreads, DEFAULT.progressInterval);
  }
}
