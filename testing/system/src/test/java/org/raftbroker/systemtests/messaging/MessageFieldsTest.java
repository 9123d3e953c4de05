package org.raftbroker.systemtests.messaging;

import static java.util.Objects.requireNonNull;
import static java.util.stream.Collectors.toSet;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import com.google.protobuf.util.JsonFormat;
import java.io.IOException;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.LeasedMessage;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.proto.admin.DeadLetterRequest;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.systemtests.Command;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.support.DatabaseTier;
import org.raftbroker.systemtests.support.Envoy;
import org.raftbroker.systemtests.support.Inbox;
import org.raftbroker.systemtests.support.OwnCluster;
import org.raftbroker.systemtests.support.Receiver;

/**
 * Sets every field of a message by reflection, and follows the message through each place that
 * copies it. A new field fails this test until every copy keeps it, or a list below names it.
 */
@Tag("system")
@Tag("slow")
class MessageFieldsTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(30);
  private static final String SUBJECT = "text";
  private static final FetchRequest FETCH =
      FetchRequest.newBuilder().setSubject(SUBJECT).setId(2).build();

  /** Request fields that are stored under another name, or that only decide whether to store. */
  private static final Set<String> NOT_STORED_AS_SENT =
      Set.of(
          "expirationSeconds",
          "deliver_after_millis",
          "idempotency_key",
          "expected_last_id",
          "publisher");

  /** Fields that describe a subscription rather than a message. */
  private static final Set<String> NOT_STORED = Set.of("progress", "position");

  /** A broadcast has no ID, and is neither delayed nor deduplicated. */
  private static final Set<String> NOT_BROADCAST =
      Set.of("id", "previous_id", "checksum", "deliver_at_millis");

  /** A dead letter never expires, is due when it is resent, and has left its subject's sequence. */
  private static final Set<String> NOT_IN_DEAD_LETTER =
      Set.of("expires_at_millis", "deliver_at_millis", "previous_id", "checksum");

  @RegisterExtension final OwnCluster clusters = new OwnCluster();

  private final PublishRequest request = filled(PublishRequest.newBuilder()).clearAppend().build();

  @TempDir Path directory;

  @Test
  void everyCopyKeepsEveryField() throws Exception {
    Path envoy = Envoy.programOrSkip();
    LocalCluster cluster = clusters.start(new ClusterSpec(3, 1, ""), directory.resolve("old"));
    NodeClient follower = cluster.client(cluster.leaderOf(0) % 3 + 1);
    follower.publish(SUBJECT, "the message that the condition expects");

    var _ = follower.broker(TIMEOUT).publish(request);
    MessageResponse stored = follower.broker(TIMEOUT).fetch(FETCH);

    assertCopied("stored message", request, stored, NOT_STORED_AS_SENT);
    assertThat(stored.getExpiresAtMillis() - stored.getPublishedAtMillis())
        .isEqualTo(request.getExpirationSeconds() * 1000L);
    assertThat(stored.getDeliverAtMillis() - stored.getPublishedAtMillis())
        .isEqualTo(request.getDeliverAfterMillis());
    assertThat(MessageResponse.getDescriptor().getFields())
        .filteredOn(field -> !stored.getAllFields().containsKey(field))
        .map(FieldDescriptor::getName)
        .as("unset fields, which the other checks would miss")
        .hasSameElementsAs(NOT_STORED);
    checkBroadcast(cluster, stored);
    checkDeadLetterAndResend(follower, stored);
    checkJson(envoy, cluster, stored);
    checkBackupAndArchive(cluster, stored);
  }

  private void checkBroadcast(LocalCluster cluster, MessageResponse stored)
      throws InterruptedException {
    var subscribe = SubscribeRequest.newBuilder().setSubject(SUBJECT).build();
    try (var inbox = Inbox.open(cluster.client(2), BrokerGrpc.getSubscribeMethod(), subscribe)) {
      var _ =
          cluster
              .client(1)
              .broker(TIMEOUT)
              .broadcast(
                  request.toBuilder().clearExpectedLastId().clearDeliverAfterMillis().build());

      assertCopied("broadcast", stored, publishedLike(stored, inbox.take()), NOT_BROADCAST);
    }
  }

  private static void checkDeadLetterAndResend(NodeClient node, MessageResponse stored)
      throws InterruptedException {
    Receiver.create(node, "fields", GroupSettings.newBuilder().addSubjects(SUBJECT));
    var letter =
        DeadLetterRequest.newBuilder()
            .setGroup("fields")
            .setSubject(SUBJECT)
            .setId(stored.getId())
            .build();
    try (Receiver worker = new Receiver(node, "fields", 1)) {
      assertThat(worker.settle(node, worker.next(), Settlement.Action.ACK)).isEmpty();
      LeasedMessage delivered = worker.next();
      assertCopied("delivery", stored, delivered.getMessage(), Set.of());

      assertThat(worker.settle(node, delivered, Settlement.Action.DEAD_LETTER)).isEmpty();
      assertCopied(
          "dead letter", stored, node.admin(TIMEOUT).readDeadLetter(letter), NOT_IN_DEAD_LETTER);

      var _ = node.admin(TIMEOUT).resendDeadLetter(letter);
      MessageResponse resent =
          publishedLike(stored, worker.next().getMessage()).toBuilder()
              .setId(stored.getId())
              .removeHeaders("raftbroker-resent-from")
              .build();
      assertCopied("resent message", stored, resent, NOT_IN_DEAD_LETTER);
    }
  }

  private void checkJson(Path program, LocalCluster cluster, MessageResponse stored)
      throws IOException, InterruptedException {
    try (Envoy envoy =
        Envoy.start(
            program,
            Envoy.Place.BESIDE_NODE_1,
            cluster,
            Map.of(),
            directory.resolve("envoy"),
            directory.resolve("envoy.log"))) {
      cluster.client(1).publish("json", "the message that the condition expects");
      post(envoy, "Publish", request.toBuilder().setSubject("json").build());
      MessageResponse.Builder fetched = MessageResponse.newBuilder();
      JsonFormat.parser()
          .merge(post(envoy, "Fetch", FETCH.toBuilder().setSubject("json").build()), fetched);

      assertCopied(
          "JSON", stored, publishedLike(stored, fetched.setSubject(SUBJECT).build()), Set.of());
    }
  }

  private void checkBackupAndArchive(LocalCluster cluster, MessageResponse stored) {
    Path backups = directory.resolve("backups");
    Command.run(
        List.of(
            "../../bin/brokerctl",
            "--timeout=1m",
            "--server=127.0.0.1:" + cluster.node(1).place().grpcPort(),
            "backup",
            "create",
            backups.toString()));
    cluster.killAll();
    LocalCluster restored =
        clusters.start(
            new ClusterSpec(1, 1, "restore: {from: " + backups + "}\n"), directory.resolve("new"));
    assertCopied("backup", stored, restored.client(1).broker(TIMEOUT).fetch(FETCH), Set.of());

    try (DatabaseTier databases = DatabaseTier.start(directory)) {
      restored.killAll();
      restored.configure(1, databases.settings());
      restored.restart(1);
      DatabaseTier.awaitEvicted(restored, SUBJECT);
      assertCopied("archive", stored, restored.client(1).broker(TIMEOUT).fetch(FETCH), Set.of());
    }
  }

  private static String post(Envoy envoy, String method, Message body)
      throws IOException, InterruptedException {
    HttpResponse<String> response =
        HttpClient.newBuilder()
            .sslContext(envoy.certificates().ofBrowser())
            .build()
            .send(
                HttpRequest.newBuilder(envoy.uri("/broker.Broker/" + method))
                    .header("content-type", "application/json")
                    .timeout(TIMEOUT)
                    .POST(HttpRequest.BodyPublishers.ofString(JsonFormat.printer().print(body)))
                    .build(),
                HttpResponse.BodyHandlers.ofString());
    assertThat(response.statusCode()).as(response.body()).isEqualTo(200);
    return response.body();
  }

  /** Shifts the times of a copy that was published later, so that they are comparable. */
  private static MessageResponse publishedLike(MessageResponse original, MessageResponse copy) {
    long shift = original.getPublishedAtMillis() - copy.getPublishedAtMillis();
    return copy.toBuilder()
        .setPublishedAtMillis(original.getPublishedAtMillis())
        .setExpiresAtMillis(copy.getExpiresAtMillis() + shift)
        .setDeliverAtMillis(copy.getDeliverAtMillis() + shift)
        .build();
  }

  /** Asserts that each field that is set has the same name and value in the copy. */
  private static void assertCopied(
      String name, Message original, Message copy, Set<String> exceptions) {
    for (FieldDescriptor field : original.getAllFields().keySet()) {
      if (!exceptions.contains(field.getName())) {
        FieldDescriptor counterpart = copy.getDescriptorForType().findFieldByName(field.getName());
        assertThat(counterpart).as("%s has a field %s", name, field.getName()).isNotNull();
        assertThat(value(copy, requireNonNull(counterpart)))
            .as("%s of the %s", field.getName(), name)
            .isEqualTo(value(original, field));
      }
    }
  }

  /** Returns a map's entries in encoded form, because each message type has its own entry type. */
  private static Object value(Message message, FieldDescriptor field) {
    Object value = message.getField(field);
    return field.isMapField()
        ? ((List<?>) value).stream().map(entry -> ((Message) entry).toByteString()).collect(toSet())
        : value;
  }

  /** Sets every field to a value that is not the default, and that a node accepts. */
  private static <B extends Message.Builder> B filled(B builder) {
    for (FieldDescriptor field : builder.getDescriptorForType().getFields()) {
      Object value =
          switch (field.getJavaType()) {
            case STRING -> SUBJECT;
            case BYTE_STRING -> ByteString.copyFrom(new byte[] {0, -1, 2});
            case INT -> 3600;
            case LONG -> 1L;
            case FLOAT -> 1f;
            case DOUBLE -> 1d;
            case BOOLEAN -> true;
            case ENUM -> field.getEnumType().getValues().get(1);
            case MESSAGE -> filled(builder.newBuilderForField(field)).build();
          };
      builder.setField(field, field.isRepeated() ? List.of(value) : value);
    }
    return builder;
  }
}
