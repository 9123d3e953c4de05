package org.raftbroker.server.membership.kubernetes;

import java.io.IOException;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.config.Address;
import org.raftbroker.server.membership.MemberSource;
import org.raftbroker.server.membership.MemberView;
import org.raftbroker.server.membership.Membership;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import tools.jackson.databind.JsonNode;

/**
 * Polls the API server every two seconds for the pods and desired replica count of this node's
 * StatefulSet. The pods serve as gossip contacts, and members whose pods were removed by a
 * scale-down are reported for removal. A member's ID is its pod name.
 *
 * <p>While the API server is unreachable, the contacts remain unchanged and no further departures
 * are reported.
 */
public final class KubernetesSource implements MemberSource {
  private static final Logger log = LoggerFactory.getLogger(KubernetesSource.class);

  private static final long PERIOD_MILLIS = 2_000;

  /**
   * How long startup waits for the first contacts. Even without contacts, this node is discovered
   * by other nodes.
   */
  private static final Duration FIRST_RESPONSE_TIMEOUT = Duration.ofSeconds(3);

  private final KubernetesConfig config;
  private final String self;
  private final LongSupplier nanoTime;
  private final ServiceAccount account;
  private final ApiServer api;
  private final CountDownLatch responded = new CountDownLatch(1);
  private volatile @Nullable Scheduler thread;

  // Confined to the polling thread, as is the next field.
  private final Departures departures;

  private boolean warnedOfSelf;

  private volatile Map<String, String> ipByPod = Map.of();
  private volatile @Nullable Set<String> expectedIds;

  /** Creates the source for the pod {@code self}. The clock must be monotonic. */
  public KubernetesSource(KubernetesConfig config, String self, LongSupplier nanoTime) {
    this.config = config;
    this.self = self;
    this.nanoTime = nanoTime;
    this.account = new ServiceAccount(config.serviceAccount());
    this.api =
        new ApiServer(config.api(), account, "get and list on pods, and get on the StatefulSet");
    this.departures = new Departures(config.statefulSet(), config.goneAfter(), this::exists);
  }

  /**
   * Starts polling, and waits briefly for the first contacts. The node starts even if the API
   * server does not respond, but not without the service account files.
   */
  @Override
  public void start(Membership membership, Scheduler scheduler) throws IOException {
    var _ = account.namespace();
    var _ = account.token();
    var _ = account.trust(account.ca());
    Scheduler forked = scheduler.fork("kubernetes", 1);
    thread = forked;
    forked.repeat(
        "kubernetes", Duration.ZERO, Duration.ofMillis(PERIOD_MILLIS), () -> poll(membership));
    try {
      if (!responded.await(FIRST_RESPONSE_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)) {
        log.atWarn().log("no contacts from the Kubernetes API server yet; starting without them");
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /** Polls the API server once. */
  void poll(Membership membership) throws IOException {
    try {
      Map<String, String> pods = pods();
      ipByPod = pods;
      responded.countDown();

      // Read the desired replica count after listing the pods, so that a concurrent scale-up is
      // seen even if its pods are not listed yet.
      Optional<Ordinals> wanted = wanted();
      expectedIds = wanted.map(ordinals -> ordinals.pods(config.statefulSet())).orElse(Set.of());
      if (isSelfAmong(pods)) {
        List<String> ids = membership.members().stream().map(MemberView::id).toList();
        membership.reportScaledAway(
            departures.update(pods.keySet(), wanted, ids, nanoTime.getAsLong()));
      } else {
        departures.interrupted();
      }
    } catch (IOException e) {
      departures.interrupted();
      throw new IOException(
          "cannot read from the Kubernetes API server (%s); keeping the last known pods (membership.kubernetes)"
              .formatted(e.getMessage()),
          e);
    } catch (RuntimeException e) {
      departures.interrupted();
      throw e;
    }
  }

  @Override
  public Optional<Set<String>> expectedIds() {
    return Optional.ofNullable(expectedIds);
  }

  /**
   * Returns whether this node's own pod is listed. If not, the label selector may also be excluding
   * other broker pods.
   */
  private boolean isSelfAmong(Map<String, String> pods) {
    boolean isListed = pods.containsKey(self);
    if (!isListed && !warnedOfSelf) {
      log.atWarn()
          .addKeyValue("pod", self)
          .addKeyValue("labelSelector", config.labelSelector())
          .log(
              "Kubernetes does not list this node's own pod, so missing pods are not"
                  + " treated as removed; set membership.kubernetes.labelSelector to match the"
                  + " pods of the StatefulSet, and node.id to the pod's name");
    }
    warnedOfSelf = !isListed;
    return isListed;
  }

  /**
   * Returns the address of each existing pod, or an empty string for a pod that has no address yet.
   */
  private Map<String, String> pods() throws IOException {
    Optional<JsonNode> items =
        api.find(pods("?labelSelector=" + encoded(config.labelSelector())))
            .map(list -> list.path("items"))
            .filter(JsonNode::isArray);
    if (items.isEmpty()) {
      throw new IOException("the response is not a list");
    }
    Map<String, String> pods = new TreeMap<>();
    for (JsonNode pod : items.get()) {
      pods.put(
          pod.path("metadata").path("name").asString(""),
          pod.path("status").path("podIP").asString(""));
    }
    return pods;
  }

  private Optional<Ordinals> wanted() throws IOException {
    return api.find(
            "/apis/apps/v1/namespaces/%s/statefulsets/%s"
                .formatted(account.namespace(), encoded(config.statefulSet())))
        .flatMap(Ordinals::of);
  }

  /** Looks up the pod by name, regardless of its labels. */
  private boolean exists(String pod) throws IOException {
    return api.find(pods("/" + encoded(pod))).isPresent();
  }

  private String pods(String which) throws IOException {
    return "/api/v1/namespaces/" + account.namespace() + "/pods" + which;
  }

  private static String encoded(String text) {
    return URLEncoder.encode(text, StandardCharsets.UTF_8);
  }

  /**
   * Returns the addresses of the StatefulSet's other pods, ordered by ordinal. Pods without an
   * address are left out. All pods have the same gossip port. Does not block.
   */
  public List<Address> contacts(int gossipPort) {
    return ipByPod.entrySet().stream()
        .filter(pod -> !pod.getKey().equals(self) && !pod.getValue().isEmpty())
        .filter(pod -> ordinal(pod.getKey()).isPresent())
        .sorted(Comparator.comparingInt(pod -> ordinal(pod.getKey()).orElseThrow()))
        .map(pod -> new Address(pod.getValue(), gossipPort))
        .toList();
  }

  private OptionalInt ordinal(String pod) {
    return Ordinals.ordinal(config.statefulSet(), pod);
  }

  @Override
  public void close(boolean permanently) {
    Scheduler started = thread;
    if (started != null) {
      started.close();
    }
  }
}
