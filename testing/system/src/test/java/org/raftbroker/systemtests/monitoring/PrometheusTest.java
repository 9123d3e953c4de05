package org.raftbroker.systemtests.monitoring;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.proto.admin.CreateGroupRequest;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.support.Inbox;
import org.raftbroker.systemtests.support.OwnCluster;
import org.raftbroker.systemtests.support.Rejection;
import org.raftbroker.systemtests.support.TestLogs;

/**
 * Runs real nodes and a real Prometheus with the rules in {@code deploy/helm/prometheus}. Checks
 * that all metrics and labels used by rules and dashboards exist, that a healthy cluster causes no
 * pages, and that the right alerts fire when nodes fail.
 */
@Tag("system")
@Tag("slow")
class PrometheusTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(40);

  /** Matches an alert's {@code for} duration, which the test must shorten. */
  private static final Pattern PENDING = Pattern.compile("(?m)^( +for:) .+$");

  /**
   * Selects alerts that would have paged an operator. Excludes alerts about this machine's disk and
   * speed, and the missing-target alert, because target discovery begins five seconds after
   * startup.
   */
  private static final String PAGING_ALERTS =
      "last_over_time(ALERTS{severity=\"page\", alertstate=\"firing\","
          + " alertname!~\"RaftBroker(DiskAlmostFull|PublishVerySlow|NodeDown)\"}[5m])";

  /**
   * Panels that are empty in a healthy cluster, which rejects no requests and has no internal
   * errors, archive, backup or certificates.
   */
  private static final Set<String> EMPTY_WHEN_HEALTHY =
      Set.of(
          "Cluster-side rejections",
          "INTERNAL",
          "Applied, not archived",
          "Backup age",
          "Certificate validity");

  @RegisterExtension final OwnCluster own = new OwnCluster();
  @TempDir Path directory;

  @Test
  void ruleAndDashboardMetricsExistAndAlertsFireWhenNodesFail() throws IOException {
    Prometheus.requireOrSkip();
    LocalCluster cluster = own.start(ClusterSpec.DEFAULT, directory);
    // Create a group, so that the nodes export group metrics.
    cluster
        .client(1)
        .admin(TIMEOUT)
        .createGroup(
            CreateGroupRequest.newBuilder()
                .setName("watchers")
                .setSettings(GroupSettings.newBuilder().addSubjects("watched"))
                .build());
    Path log = TestLogs.directory("PrometheusTest.prometheus.log");
    try (LocalCluster staging =
            LocalCluster.start(
                new ClusterSpec(1, 3, ""),
                Files.createDirectory(directory.resolve("staging")),
                TestLogs.directory("PrometheusTest.staging"));
        Prometheus prometheus =
            Prometheus.start(
                cluster, file -> withSecondCluster(withShortTimes(file), staging), directory, log);
        Inbox<MessageResponse> subscription = subscribe(cluster.client(2))) {
      assertThat(subscription).isNotNull();

      Map<String, String> up =
          Stream.concat(targets(cluster).stream(), targets(staging).stream())
              .collect(Collectors.toMap(target -> target, target -> "up"));
      Awaitility.await("all targets are up")
          .atMost(TIMEOUT)
          .untilAsserted(() -> assertThat(prometheus.healthByTarget()).isEqualTo(up));
      Awaitility.await("every rule was evaluated")
          .atMost(TIMEOUT)
          .untilAsserted(() -> {
            assertThat(prometheus.healthByRule().keySet())
                .isEqualTo(Rule.all().stream().map(Rule::name).collect(Collectors.toSet()));
            assertThat(prometheus.healthByRule().values()).containsOnly("ok");
          });
      Awaitility.await("every panel and recording has a value")
          .atMost(TIMEOUT)
          .untilAsserted(() -> {
            useAllNodes(cluster);
            assertThat(withoutValues(prometheus)).isEmpty();
          });
      // Poll, because recording rules produce values only at their next evaluation.
      Awaitility.await("all metrics and labels in use exist")
          .atMost(TIMEOUT)
          .untilAsserted(() ->
              assertThat(unknownNames(prometheus.labelsByMetric()))
                  .allMatch(name -> name.startsWith("envoy_")));
      assertThat(prometheus.alertsOf(PAGING_ALERTS)).as("pages of a healthy cluster").isEmpty();

      Awaitility.await()
          .atMost(TIMEOUT)
          .untilAsserted(() ->
              assertThat(firing(prometheus))
                  .noneMatch(alert -> alert.startsWith("RaftBrokerNodeDown")));
      cluster.node(3).kill();
      Awaitility.await("a dead node is noticed by Prometheus, and by the others")
          .atMost(TIMEOUT)
          .untilAsserted(() -> {
            assertThat(firing(prometheus)).contains("RaftBrokerNodeDown production");
            assertThat(firing(prometheus))
                .doesNotContain("RaftBrokerShardWithoutLeader production");
          });

      cluster.node(2).kill();
      Awaitility.await("shards without a majority are noticed")
          .atMost(TIMEOUT)
          .untilAsserted(() ->
              assertThat(firing(prometheus)).contains("RaftBrokerShardWithoutLeader production"));
      // Neither cluster has a backup, and both use this machine's disk.
      assertThat(firing(prometheus))
          .filteredOn(alert -> !alert.matches("RaftBroker(Backup|Disk).*"))
          .allMatch(alert -> alert.endsWith(" production"));
    }
  }

  private static Set<String> firing(Prometheus prometheus) {
    return prometheus
        .alerts()
        .filter(Prometheus.Alert::fires)
        .map(alert -> alert.name() + " " + alert.namespace())
        .collect(Collectors.toSet());
  }

  /** Returns the expressions with an empty result. Fails if Prometheus rejects an expression. */
  private static List<String> withoutValues(Prometheus prometheus) {
    List<String> empty = new ArrayList<>();
    for (Rule rule : Rule.all()) {
      // Alert expressions are expected to be empty in a healthy cluster.
      if (prometheus.valuesOf(withShortOffsets(rule.expression())) == 0 && !rule.isAlert()) {
        empty.add(rule.name());
      }
    }
    for (Dashboard dashboard : Dashboard.all()) {
      for (Dashboard.Panel panel : dashboard.panels()) {
        for (String expression : panel.expressions()) {
          if (prometheus.valuesOf(chosen(expression)) == 0
              && !EMPTY_WHEN_HEALTHY.contains(panel.title())) {
            empty.add(dashboard.file() + ", " + panel.title() + ": " + expression);
          }
        }
      }
      for (String expression : dashboard.variableExpressions()) {
        if (prometheus.valuesOf(chosen(expression)) == 0) {
          empty.add(dashboard.file() + ", variables: " + expression);
        }
      }
    }
    return empty;
  }

  /** Returns the metrics and labels that rules or dashboards use, but that do not exist. */
  private static Collection<String> unknownNames(SortedMap<String, SortedSet<String>> known) {
    Stream<String> all =
        Stream.concat(
            Rule.all().stream().map(Rule::expression),
            Dashboard.all().stream()
                .flatMap(dashboard ->
                    Stream.concat(
                        dashboard.panels().stream().flatMap(panel -> panel.expressions().stream()),
                        dashboard.variableExpressions().stream())));
    SortedSet<String> unknown = new TreeSet<>();
    all.forEach(text -> {
      Expression expression = new Expression(text);
      SortedSet<String> labels = new TreeSet<>();
      expression
          .matchedLabelsByMetric()
          .forEach((metric, matched) -> {
            SortedSet<String> present = known.getOrDefault(metric, new TreeSet<>());
            labels.addAll(present);
            if (present.isEmpty()) {
              unknown.add(metric);
            }
            matched.stream()
                .filter(label -> !present.contains(label))
                .forEach(label -> unknown.add(metric + "{" + label + "}"));
          });
      expression.groupingLabels().stream()
          .filter(label -> !labels.contains(label))
          .forEach(label -> unknown.add(label + " of " + text));
    });
    return unknown;
  }

  /** Replaces an offset of a minute with a second, so that the test does not have to wait. */
  private static String withShortOffsets(String expression) {
    return expression.replace("offset 1m", "offset 1s");
  }

  /** Replaces Grafana's variables with their defaults. */
  private static String chosen(String expression) {
    return withShortOffsets(expression)
        .replace("$__rate_interval", "10s")
        .replace("$namespace", "production")
        .replace("$job", "raftbroker")
        .replace("$instance", ".*")
        .replace("$group", ".*")
        .replace("$shard", ".*");
  }

  /** Labels the targets as the chart's PodMonitor does, with one job and two namespaces. */
  private static String withSecondCluster(String file, LocalCluster staging) {
    return file.replaceFirst(
        "( +)- (targets: .*)",
        "$1- {$2, labels: {namespace: production}}\n$1- {targets: ['%s'], labels: {namespace: staging}}"
            .formatted(targets(staging).get(0)));
  }

  private static String withShortTimes(String file) {
    return PENDING
        .matcher(withShortOffsets(file))
        .replaceAll("$1 5s")
        .replace("_interval: 15s", "_interval: 1s");
  }

  private static List<String> targets(LocalCluster cluster) {
    return IntStream.rangeClosed(1, cluster.size())
        .mapToObj(n -> "127.0.0.1:" + cluster.node(n).place().httpPort())
        .toList();
  }

  private static Inbox<MessageResponse> subscribe(NodeClient node) {
    return Inbox.open(
        node,
        BrokerGrpc.getSubscribeMethod(),
        SubscribeRequest.newBuilder().setSubject("watched").setFromId(1).build());
  }

  /** Sends a publish, a fetch and a rejected request to each node. */
  private static void useAllNodes(LocalCluster cluster) {
    for (NodeClient node : cluster.clients()) {
      long id = node.publish("watched", "closely");
      MessageResponse fetched =
          node.broker(TIMEOUT)
              .fetch(FetchRequest.newBuilder().setSubject("watched").setId(id).build());
      assertThat(fetched.getBody().toStringUtf8()).isEqualTo("closely");
      PublishRequest wrong =
          PublishRequest.newBuilder()
              .setSubject("a..b")
              .setBody(ByteString.copyFromUtf8("nowhere"))
              .build();
      assertThat(Rejection.of(() -> node.broker(TIMEOUT).publish(wrong)).code())
          .isEqualTo(Status.Code.INVALID_ARGUMENT);
    }
  }
}
