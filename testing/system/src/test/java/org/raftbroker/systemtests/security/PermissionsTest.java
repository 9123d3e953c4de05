package org.raftbroker.systemtests.security;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.raftbroker.systemtests.security.SecuredCluster.TIMEOUT;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import com.google.protobuf.UnknownFieldSet;
import io.grpc.CallOptions;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ClientCalls;
import java.io.InputStream;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Iterator;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.ResourceLock;
import org.openqa.selenium.WebDriverException;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.Publisher;
import org.raftbroker.client.StartAt;
import org.raftbroker.client.Subscription;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.ConsumeRequest;
import org.raftbroker.proto.ConsumeResponse;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.PublishBatchRequest;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishResult;
import org.raftbroker.proto.SettleRequest;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.proto.Worker;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.ChangeAccessRequest;
import org.raftbroker.proto.admin.CreateGroupRequest;
import org.raftbroker.proto.admin.DeadLetterRequest;
import org.raftbroker.proto.admin.DeleteRetentionRequest;
import org.raftbroker.proto.admin.DeleteSubjectRequest;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.ListGroupsRequest;
import org.raftbroker.proto.admin.ListSubjectsRequest;
import org.raftbroker.proto.admin.ListSubjectsResponse;
import org.raftbroker.proto.admin.PurgeSubjectRequest;
import org.raftbroker.proto.admin.RecordBackupRequest;
import org.raftbroker.proto.admin.SeekGroupRequest;
import org.raftbroker.proto.admin.SetRetentionRequest;
import org.raftbroker.proto.admin.Tenant;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.support.Browser;
import org.raftbroker.systemtests.support.Inbox;
import org.raftbroker.systemtests.support.Receiver;
import org.raftbroker.systemtests.support.Rejection;
import org.raftbroker.systemtests.support.TestLogs;

/** Tests the permissions and quotas of authenticated callers. */
@Tag("system")
@Tag("slow")
@ResourceLock(Browser.NETWORK_LOCK)
class PermissionsTest {
  @TempDir static Path directory;
  private static SecuredCluster cluster;

  @BeforeAll
  static void start() throws Exception {
    cluster = new SecuredCluster(directory, "PermissionsTest");
  }

  @AfterAll
  static void stop() {
    cluster.close();
  }

  @Test
  void auditLogRecordsKeyCreation() throws Exception {
    String key = cluster.administer("keys create billing");
    cluster.administer("permissions grant key:billing publish,fetch billing.*");
    cluster.administer("tenants set billing --subjects billing.> --max-stored 1MiB");
    NodeClient billing = cluster.client(key);

    assertThat(billing.publish("billing.a", "a")).isEqualTo(1);
    assertThat(Rejection.of(() -> billing.publish("billing.a.b", "a")).message())
        .contains("key:billing", "publish", "billing.a.b", "permissions grant");
    assertThat(cluster.administer("can-i fetch billing.* --as key:billing")).isEqualTo("yes");
    assertThatThrownBy(() -> cluster.administer("can-i fetch billing.> --as key:billing"))
        .hasMessageContaining("exited with code 1")
        .hasMessageEndingWith("no\n");
    assertThat(cluster.administer("keys list")).containsPattern("billing +never");
    assertThat(cluster.administer("permissions list"))
        .containsPattern("key:billing +publish,fetch +billing");
    assertThat(cluster.administer("tenants list")).containsPattern("billing.> +0 +0 +1048576");
    assertThat(cluster.nodes.node(1).log())
        .containsPattern("principal=node:n1 method=ChangeAccess outcome=OK .*create_key.*billing")
        .doesNotContain(key, "sha256");
  }

  @Test
  void theAuditLogShowsBackupsRevokedKeysAndTheTargetOfAPaddedRequest() throws Exception {
    NodeClient copier = cluster.client(cluster.key("copier", Action.FETCH));
    cluster.grant("key:copier", ">", Action.BACKUP);
    var padded =
        PurgeSubjectRequest.newBuilder()
            .setSubject("salaries")
            .setUnknownFields(
                UnknownFieldSet.newBuilder()
                    .addField(
                        99,
                        UnknownFieldSet.Field.newBuilder()
                            .addLengthDelimited(ByteString.copyFrom(new byte[3000]))
                            .build())
                    .build())
            .build();

    var _ = copier.admin(TIMEOUT).recordBackup(RecordBackupRequest.getDefaultInstance());
    assertThat(Rejection.of(() -> copier.admin(TIMEOUT).purgeSubject(padded)).reason())
        .isEqualTo("NOT_PERMITTED");
    cluster.change(ChangeAccessRequest.newBuilder().setRevokeKey("copier"));
    assertThat(Rejection.of(() -> copier.admin(TIMEOUT).purgeSubject(padded)).reason())
        .isEqualTo("CREDENTIAL_INVALID");

    assertThat(cluster.nodes.node(2).log())
        .contains("principal=key:copier method=RecordBackup outcome=OK")
        .containsPattern("method=PurgeSubject outcome=NOT_PERMITTED .*salaries.* address=127.0.0.1")
        .contains(
            "authentication failed method=PurgeSubject outcome=CREDENTIAL_INVALID address=127.0.0.1");
  }

  /** Regression test: the console parsed a request before the gRPC port checked its token. */
  @Test
  void consoleAuthenticatesBeforeParsingARequest() throws Exception {
    assertThat(cluster.get(cluster.https(1) + "/api/message?id=x", "forged").statusCode())
        .isEqualTo(401);
  }

  /** Iterates over all API methods, so that a new method without a check fails here. */
  @Test
  void everyMethodRejectsTheAdministratorOfOtherSubjects() throws Exception {
    NodeClient other =
        cluster.client(
            cluster.key(
                "other",
                Action.PUBLISH,
                Action.SUBSCRIBE,
                Action.FETCH,
                Action.RESERVE,
                Action.BROADCAST,
                Action.CONSUME,
                Action.ADMINISTER));
    Receiver.create(
        cluster.nodes.client(1),
        "payroll",
        GroupSettings.newBuilder().addSubjects("other.>").addSubjects("payroll"));
    Set<String> respondPartially =
        Set.of("PublishBatch", "PublishStream", "ListSubjects", "ListGroups", "ListRetention");
    assertThat(
            other.admin(TIMEOUT).listGroups(ListGroupsRequest.getDefaultInstance()).getGroupsList())
        .isEmpty();
    assertThat(
            Rejection.of(() ->
                    other
                        .broker(TIMEOUT)
                        .subscribe(SubscribeRequest.newBuilder().setSubject("*.a").build())
                        .next())
                .reason())
        .as("a pattern that is wider than the permission")
        .isEqualTo("NOT_PERMITTED");

    assertThat(
            Stream.of(BrokerGrpc.getServiceDescriptor(), AdminGrpc.getServiceDescriptor())
                .flatMap(service -> service.getMethods().stream()))
        .filteredOn(method -> !respondPartially.contains(method.getBareMethodName()))
        .allSatisfy(
            method -> assertThat(rejection(other, method).reason()).isEqualTo("NOT_PERMITTED"));
    assertThat(cluster.nodes.node(2).log())
        .contains("principal=key:other method=DeleteSubject outcome=NOT_PERMITTED");
  }

  private static <Q> Rejection rejection(NodeClient client, MethodDescriptor<Q, ?> method) {
    Message.Builder request =
        ((Message) method.parseRequest(InputStream.nullInputStream())).toBuilder();
    request.getDescriptorForType().getFields().stream()
        .filter(field -> field.getName().matches("subject|principal|group|name"))
        .forEach(field -> request.setField(field, "payroll"));
    // Fill in the fields that are validated before the permission check.
    if (request instanceof ConsumeRequest.Builder consume) {
      consume.getWorkerBuilder().setGroup("payroll");
    } else if (request instanceof SettleRequest.Builder settle) {
      settle
          .addSettlementsBuilder()
          .setAction(Settlement.Action.ACK)
          .getLeaseBuilder()
          .setSubject("other.a")
          .setId(1)
          .setAttempt(1);
    } else if (request instanceof CreateGroupRequest.Builder create) {
      create.getSettingsBuilder().addSubjects("payroll");
    } else if (request instanceof SeekGroupRequest.Builder seek) {
      seek.getStartBuilder().setNow(true);
    } else if (request instanceof DeadLetterRequest.Builder letter) {
      letter.setId(1);
    } else if (request instanceof SetRetentionRequest.Builder set) {
      set.getPolicyBuilder().setSubjects("payroll");
    } else if (request instanceof DeleteRetentionRequest.Builder delete) {
      delete.setSubjects("payroll");
    }
    return Rejection.of(() ->
        ClientCalls.blockingUnaryCall(
            client.channel(),
            method,
            CallOptions.DEFAULT.withDeadlineAfter(TIMEOUT),
            method.parseRequest(request.build().toByteString().newInput())));
  }

  @Test
  void batchRejectsOnlyTheForbiddenMessage() throws Exception {
    List<PublishResult> results =
        publishAll(
            cluster.client(cluster.key("batch", Action.PUBLISH)),
            Stream.of("batch.a", "forbidden", "batch.a"));

    assertThat(results).map(PublishResult::getId).containsExactly(1L, 0L, 2L);
    assertThat(results.get(1).getError().getCode())
        .isEqualTo(Status.Code.PERMISSION_DENIED.value());
    assertThat(cluster.nodes.client(1).publish("forbidden", "the first")).isEqualTo(1);
  }

  @Test
  void listAndPageTokensDoNotRevealForbiddenSubjects() throws Exception {
    NodeClient lister = cluster.client(cluster.key("lister", Action.FETCH));
    cluster.grant("key:lister", "mixed.*.open", Action.FETCH);
    List<String> visible = List.of("lister.a", "mixed.1.open", "mixed.999.open");
    publishAll(
        cluster.nodes.client(1),
        Stream.concat(
            visible.stream(), IntStream.range(0, 600).mapToObj(i -> "mixed." + i + ".hidden")));

    List<String> listed = new ArrayList<>();
    String token = "";
    do {
      ListSubjectsResponse page =
          lister
              .admin(TIMEOUT)
              .listSubjects(
                  ListSubjectsRequest.newBuilder().setPageSize(1).setPageToken(token).build());
      page.getSubjectsList().forEach(subject -> listed.add(subject.getSubject()));
      token = page.getNextPageToken();
      assertThat(new String(Base64.getUrlDecoder().decode(token), UTF_8)).doesNotContain("hidden");
    } while (!token.isEmpty());

    assertThat(listed).isEqualTo(visible);
    var level = ListSubjectsRequest.newBuilder().setPrefix("mixed.").setOneLevel(true).build();
    assertThat(lister.admin(TIMEOUT).listSubjects(level).getBranchesList())
        .containsExactly("mixed.1.", "mixed.999.");
  }

  @Test
  void revokingAPermissionStopsTheWorker() throws Exception {
    NodeClient worker = cluster.client(cluster.key("worker", Action.CONSUME, Action.FETCH));
    Receiver.create(
        cluster.nodes.client(1), "worker", GroupSettings.newBuilder().addSubjects("worker.>"));
    Iterator<ConsumeResponse> frames =
        worker.broker(TIMEOUT).receive(Worker.newBuilder().setGroup("worker").build());
    assertThat(frames.next().hasStatus()).isTrue();

    cluster.administer("permissions revoke key:worker consume worker.>");

    assertThatThrownBy(() -> frames.forEachRemaining(frame -> {}))
        .hasMessageContaining("the consume permission");
  }

  @Test
  void revokingAPermissionOrKeyClosesOpenStreams() throws Exception {
    String key = cluster.key("revoked", Action.PUBLISH, Action.SUBSCRIBE);
    cluster.grant("key:revoked", "news", Action.SUBSCRIBE);
    try (BrokerClient client = connect(() -> key);
        Publisher publisher = client.publisher();
        Subscription news = client.subscribe("news", StartAt.id(1));
        Subscription own = client.subscribe("revoked.a", StartAt.id(1))) {
      cluster.administer("permissions revoke key:revoked subscribe news");
      cluster.nodes.client(1).publish("news", "secret");

      assertThatThrownBy(news::next).hasMessageContaining("the subscribe permission");
      assertThatThrownBy(publisher.publish("news", ByteString.EMPTY)::join)
          .hasMessageContaining("the publish permission");
      assertThat(publisher.publish("revoked.a", ByteString.EMPTY).get())
          .isEqualTo(own.next().getId());

      cluster.change(ChangeAccessRequest.newBuilder().setRevokeKey("revoked"));
      cluster.nodes.client(1).publish("revoked.a", "secret");

      assertThatThrownBy(own::next).hasMessageContainingAll("UNAUTHENTICATED", "revoked");
      assertThatThrownBy(publisher.publish("revoked.a", ByteString.EMPTY)::join)
          .hasMessageContaining("UNAUTHENTICATED");
    }
  }

  @Test
  void subscriptionSurvivesTokenExpiryOnlyWithARenewedToken() throws Exception {
    cluster.grant("sso.groups:bob", "tokens", Action.SUBSCRIBE, Action.PUBLISH);
    String renewed = cluster.sso.token("bob", Duration.ofHours(1));
    cluster.client(renewed).publish("tokens", "first");
    String brief = cluster.sso.token("bob", Duration.ofSeconds(6));
    AtomicReference<String> current = new AtomicReference<>(brief);
    try (BrokerClient renewing = connect(current::get);
        BrokerClient stale = connect(() -> brief);
        Subscription shouldLinger = renewing.subscribe("tokens", StartAt.id(2));
        Subscription ends = stale.subscribe("tokens", StartAt.id(2))) {
      current.set(renewed);

      assertThatThrownBy(ends::next).hasMessageContainingAll("UNAUTHENTICATED", "sso:bob expired");
      assertThat(cluster.nodes.client(1).publish("tokens", "later"))
          .isEqualTo(shouldLinger.next().getId());
    }
  }

  @Test
  void subjectAndByteQuotasApplyOnAllNodesUntilDeletion() {
    cluster.tenant("small", Tenant.newBuilder().setMaxSubjects(1).setMaxStoredBytes(100_000));
    NodeClient first = cluster.nodes.client(1);
    NodeClient second = cluster.nodes.client(2);
    var soon = Awaitility.await().atMost(TIMEOUT);

    first.publish("small.a", "x");
    assertExceeded("1 subjects", () -> first.publish("small.b", "x"));
    first.publish("small.a", "x".repeat(100_000));
    soon.untilAsserted(
        () -> assertExceeded("100000 stored bytes", () -> second.publish("small.a", "x")));
    var _ =
        first
            .admin(TIMEOUT)
            .deleteSubject(DeleteSubjectRequest.newBuilder().setSubject("small.a").build());

    soon.ignoreExceptionsInstanceOf(StatusRuntimeException.class)
        .until(() -> second.publish("small.b", "x") == 1);
  }

  /** Regression test: the shard rejected all messages of the batch, also those of other tenants. */
  @Test
  void batchThatReachesAStorageQuotaKeepsItsEarlierMessages() {
    cluster.tenant("filling", Tenant.newBuilder().setMaxStoredBytes(1));
    var message = PublishRequest.newBuilder().setSubject("filling.a");
    var batch = PublishBatchRequest.newBuilder().addMessages(message).addMessages(message);

    var response = cluster.nodes.client(1).broker(TIMEOUT).publishBatch(batch.build());

    assertThat(response.getResults(0).getId()).isEqualTo(1);
    assertThat(response.getResults(1).getError().getMessage()).contains("1 stored bytes");
  }

  @Test
  void closingASubscriptionFreesQuota() throws InterruptedException {
    cluster.tenant("single", Tenant.newBuilder().setMaxSubscriptions(1));
    NodeClient client = cluster.nodes.client(2);
    SubscribeRequest request =
        SubscribeRequest.newBuilder().setSubject("single.a").setProgress(true).build();

    try (Inbox<MessageResponse> first =
        Inbox.open(client, BrokerGrpc.getSubscribeMethod(), request)) {
      first.take();
      assertExceeded("1 subscriptions", () -> client.broker(TIMEOUT).subscribe(request).next());
    }

    Inbox.open(client, BrokerGrpc.getSubscribeMethod(), request).close();
  }

  @Test
  void consoleActsAsTheLoggedInUser() throws Exception {
    Browser.requireOrSkip();
    String key = cluster.key("acme", Action.FETCH);
    cluster.grant("sso:alice", ">", Action.MONITOR);
    publishAll(cluster.nodes.client(1), Stream.of("acme.orders", "rival.orders"));
    Receiver.create(
        cluster.nodes.client(1), "rival", GroupSettings.newBuilder().addSubjects("rival.>"));
    for (String path :
        List.of(
            "/metrics",
            "/api/group?name=rival",
            "/api/workers?group=rival",
            "/api/retries?group=rival",
            "/api/positions?subject=rival.orders",
            "/api/dead-letters?group=rival",
            "/api/dead-letter?group=rival&subject=rival.orders&id=1",
            "/api/overview",
            "/api/subscriptions",
            "/api/subject?subject=rival.orders",
            "/api/message?subject=rival.orders&id=1")) {
      assertThat(cluster.get(cluster.https(2) + path, key).statusCode()).as(path).isEqualTo(403);
    }
    assertThat(cluster.get(cluster.https(2) + "/api/watch?subject=rival.orders", key).body())
        .contains("NOT_PERMITTED");
    assertThat(
            cluster.get(cluster.https(2) + "/metrics", cluster.sso.token("alice", TIMEOUT)).body())
        .contains("broker_certificate_expiry");

    try (Browser browser =
        Browser.start(
            directory,
            TestLogs.directory("PermissionsTest.chromedriver.log"),
            "--ignore-certificate-errors")) {
      browser.open(cluster.https(2));
      awaitText(browser, "dialog[open]", "single sign-on");
      browser.screenshot(Path.of("target/console/login.png"));
      browser.press("rbk_wrong" + Browser.ENTER);
      awaitText(browser, "dialog[open]", "unknown or revoked");
      browser.press(key + Browser.ENTER);
      awaitText(browser, "main", "acme.>");
      assertThat(browser.text("body")).contains("key:acme").doesNotContain("rival", "Overview");
      browser.click("main td a");
      awaitText(browser, "main", "acme.orders");
      browser.click("main td a");
      awaitText(browser, "main", "Last id");
      assertThat(browser.text("main")).contains("Fetch").doesNotContain("Publish");
      browser.screenshot(Path.of("target/console/tenant.png"));

      browser.click("#log-out");
      awaitText(browser, "dialog[open]", "single sign-on");
      browser.click("#oidc");
      awaitText(browser, "#where", "n2");
    }
  }

  private static void awaitText(Browser browser, String selector, String text) {
    // Ignore script errors, which occur while the page reloads.
    Awaitility.await()
        .atMost(TIMEOUT)
        .ignoreExceptionsInstanceOf(WebDriverException.class)
        .untilAsserted(() -> assertThat(browser.text(selector)).containsIgnoringCase(text));
  }

  private static void assertExceeded(String quota, Supplier<?> call) {
    Rejection rejection = Rejection.of(call);
    assertThat(rejection.toString())
        .startsWith("RESOURCE_EXHAUSTED/QUOTA_EXCEEDED")
        .contains(quota);
    assertThat(rejection.hasRetryInfo()).isTrue();
  }

  private static List<PublishResult> publishAll(NodeClient client, Stream<String> subjects) {
    PublishBatchRequest.Builder batch = PublishBatchRequest.newBuilder();
    subjects.forEach(subject -> batch.addMessagesBuilder().setSubject(subject));
    return client.broker(TIMEOUT).publishBatch(batch.build()).getResultsList();
  }

  private static BrokerClient connect(Supplier<String> token) throws Exception {
    return BrokerClient.builder(cluster.address(2))
        .credentials(cluster.tls(null))
        .token(token)
        .build();
  }
}
