package org.raftbroker.server.grpc;

import static io.grpc.MethodDescriptor.MethodType.BIDI_STREAMING;
import static io.grpc.MethodDescriptor.MethodType.SERVER_STREAMING;
import static io.grpc.stub.MetadataUtils.newAttachHeadersInterceptor;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors;
import com.google.protobuf.DynamicMessage;
import com.google.protobuf.TextFormat;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptors;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor.MethodType;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ClientCalls;
import java.io.IOException;
import java.nio.file.Path;
import java.util.EnumSet;
import java.util.Iterator;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.BiPredicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.admin.AccessPolicy;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.admin.Tenant;

/** Checks the permissions and quotas of every public method on a secured node. */
class AuthorizationTest {
  private static final String KEY = "rbk_test";
  private static final Set<Action> ANY =
      EnumSet.complementOf(EnumSet.of(Action.ACTION_UNSPECIFIED, Action.UNRECOGNIZED));

  /** Methods, the actions that each permit them, the subjects that they need, and a request. */
  private static final String REQUIREMENTS =
      """
      Publish | PUBLISH | t.a | subject: 't.a'
      Publish | PUBLISH | t.a | append {subject: 't.a' messages {} messages {}}
      PublishBatch PublishStream | PUBLISH | t.a t.b | messages [{subject: 't.a'}, {subject: 't.b'}]
      Subscribe SubscribeBatches | SUBSCRIBE | t.a | subject: 't.a' progress: true
      Subscribe | SUBSCRIBE | t.* | subject: 't.*' progress: true
      Subscribe | SUBSCRIBE | t.* | subject: 't.*' end_at_head: true
      Fetch | FETCH | t.a | subject: 't.a' id: 1
      Fetch | FETCH | t.a | subject: 't.a' last: true
      Broadcast | BROADCAST | t.a | subject: 't.a'
      IncIdx | RESERVE | t.a | subject: 't.a' count: 1
      Consume | CONSUME | t.a t.b | worker {group: 'g'}
      Receive Pull | CONSUME | t.a t.b | group: 'g'
      Settle | CONSUME | t.a t.b | group: 'g' settlements {action: ACK lease {subject: 't.a' id: 9 attempt: 1}}
      CreateSubject UpdateSubject PurgeSubject DeleteSubject | ADMINISTER | t.a | subject: 't.a'
      DescribeSubject ListPositions | ANY | t.a | subject: 't.a'
      CreateGroup | ADMINISTER | t.a t.b | name: 'new' settings {subjects: ['t.a', 't.b']}
      DescribeGroup | ANY | t.a t.b | name: 'g'
      UpdateGroup | ADMINISTER | t.a t.b | name: 'g'
      SeekGroup | ADMINISTER | t.a t.b | name: 'g' message {subject: 't.a' id: 99}
      DeleteGroup | ADMINISTER | t.a t.b | name: 'old'
      ListWorkers ListRetries ListDeadLetters | ADMINISTER CONSUME | t.a t.b | group: 'g'
      ReadDeadLetter | FETCH CONSUME | t.a t.b | group: 'g' subject: 't.a' id: 1
      ResendDeadLetter DropDeadLetter | ADMINISTER | t.a t.b | group: 'g' subject: 't.a' id: 1
      SetRetention | ADMINISTER | t.* | policy {subjects: 't.*' remove_settled: true} dry_run: true
      DeleteRetention | ADMINISTER | t.* | subjects: 't.*'
      CheckAccess | ADMINISTER | > | principal: 'key:other' subjects: 't.c'
      DescribeAccess ChangeAccess ResumeRetention | ADMINISTER | > |
      ChangeCluster TransferLeadership SkipLostMessages | ADMINISTER | > |
      DescribeNode DescribeCluster ListSubscriptions DescribeTraffic | MONITOR BACKUP ADMINISTER | > |
      CheckStorage DescribeSchema | MONITOR BACKUP ADMINISTER | > |
      CreateCheckpoint ReadCheckpoint DeleteCheckpoint ReadLog RecordBackup | BACKUP | > |
      """;

  private static TestNode node;
  private static Channel channel;

  @BeforeAll
  static void start(@TempDir Path directory) throws IOException {
    node = TestNode.secured(directory);
    var headers = new Metadata();
    headers.put(
        Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER), "Bearer " + KEY);
    channel = ClientInterceptors.intercept(node.channel(), newAttachHeadersInterceptor(headers));
    allow((action, subjects) -> true);
    call("CreateGroup", "name: 'g' settings {subjects: ['t.a', 't.b']}");
    call("CreateGroup", "name: 'old' settings {subjects: ['t.a', 't.b']}");
  }

  @AfterAll
  static void stop() {
    node.close();
  }

  @Test
  void everyMethodHasARequirementOrFiltersItsResponse() {
    assertThat(methods().map(Descriptors.MethodDescriptor::getName))
        .filteredOn(name -> !REQUIREMENTS.contains(name + " "))
        .containsOnly("ListSubjects", "ListGroups", "ListRetention");
  }

  @ParameterizedTest
  @CsvSource(delimiter = '|', quoteCharacter = '"', textBlock = REQUIREMENTS)
  void requiresItsActionOnAllOfItsSubjects(
      String methods, String actions, String patterns, @Nullable String text) throws IOException {
    String request = text == null ? "" : text;
    List<String> needed = List.of(patterns.split(" "));
    List<Action> sufficient =
        ANY.stream().filter(one -> actions.equals("ANY") || actions.contains(one.name())).toList();
    for (String method : methods.split(" ", -1)) {
      for (String missing : needed) {
        allow((action, subjects) ->
            !sufficient.contains(action)
                || !SubjectPattern.of(subjects).covers(SubjectPattern.of(missing)));
        assertThat(call(method, request)).as(method).contains("NOT_PERMITTED");
      }
      for (Action granted : sufficient) {
        allow((action, subjects) -> action == granted && needed.contains(subjects));
        assertThat(call(method, request)).as(method).doesNotContain("NOT_PERMITTED", "DEADLINE");
      }
    }
  }

  @Test
  void responsesRevealNeitherHiddenNamesNorKeyHashes() throws IOException {
    allow((action, subjects) -> true);
    for (String name : List.of("t.c", "t.c.hidden")) {
      call("Publish", "subject: '%s'".formatted(name));
      call("CreateGroup", "name: '%s' settings {subjects: '%s'}".formatted(name, name));
      call("SetRetention", "policy {subjects: '%s' remove_settled: true}".formatted(name));
    }
    call("CreateGroup", "name: 'hidden' settings {subjects: ['t.c', 'payroll']}");
    assertThat(call("DescribeAccess", "")).contains("key:test").doesNotContain("sha256");

    allow((action, subjects) -> subjects.equals("t.c"));

    for (String method : List.of("ListSubjects", "ListGroups", "ListRetention")) {
      assertThat(call(method, "")).contains("t.c").doesNotContain("hidden");
    }
    assertThat(call("ListPositions", "subject: 't.c'")).contains("t.c").doesNotContain("hidden");
    assertThat(call("DeleteGroup", "name: 'hidden'"))
        .contains("NOT_PERMITTED")
        .doesNotContain("payroll");
  }

  @ParameterizedTest
  @CsvSource({"Subscribe, subject: 't.a' progress: true", "Receive, group: 'g'"})
  void revokingAPermissionEndsOpenStreams(String method, String request) throws IOException {
    allow((action, subjects) -> true);
    Iterator<byte[]> frames = open(method, request);
    frames.next();

    allow((action, subjects) -> action == Action.ADMINISTER);

    assertThat(Rejection.of(() -> frames.forEachRemaining(frame -> {})).reason())
        .isEqualTo("NOT_PERMITTED");
  }

  @Test
  void tenantQuotasApplyToEveryMethodThatStoresOrSubscribes() throws IOException {
    allow((action, subjects) -> true);
    node.setTenants(
        TextFormat.parse("subjects: 'q.>' max_subjects: 1 max_subscriptions: 1", Tenant.class));
    call("Publish", "subject: 'q.a'");
    call("Subscribe", "subject: 'q.a' progress: true");
    call("CreateGroup", "name: 'q' settings {subjects: 'q.a'}");

    assertThat(
            List.of(
                call("Publish", "subject: 'q.b'"),
                call("PublishBatch", "messages {subject: 'q.c'}"),
                call("PublishBatch", "messages {append {subject: 'q.f' messages {}}}"),
                call("IncIdx", "subject: 'q.d' count: 1"),
                call("CreateSubject", "subject: 'q.e'"),
                call("Subscribe", "subject: 'q.*' progress: true"),
                call("Pull", "group: 'q'")))
        .allMatch(response -> response.contains("QUOTA_EXCEEDED"));
  }

  @ParameterizedTest
  @ValueSource(strings = {"Fetch", "Subscribe", "PublishStream"})
  void rejectsARequestWhoseKeyWasRevokedAfterItsHeaders(String name) throws Exception {
    allow((action, subjects) -> true);
    Received<byte[], byte[]> responses = Received.all();
    var requests = ClientCalls.asyncBidiStreamingCall(newCall(name, BIDI_STREAMING), responses);
    call("DescribeAccess", ""); // follows the headers on the same connection

    node.editor.change(map -> map.withAccessPolicy(ByteString.EMPTY)).join();
    if (!method(name).isClientStreaming()) {
      requests.onNext(encode(name, "subject: 't.a'"));
      requests.onCompleted();
    }

    assertThat(Rejection.of(responses.end()).reason()).isEqualTo("CREDENTIAL_EXPIRED");
  }

  /** Replaces the key's permissions with the selected pairs of action and pattern. */
  private static void allow(BiPredicate<Action, String> isGranted) {
    var policy = AccessPolicy.newBuilder();
    byte[] hash = Hashing.sha256().hashString(KEY, UTF_8).asBytes();
    policy.addKeysBuilder().setName("test").setSha256(ByteString.copyFrom(hash));
    for (String subjects : List.of("t.a", "t.b", "t.c", "t.*", ">")) {
      var permission =
          policy.addPermissionsBuilder().setPrincipal("key:test").setSubjects(subjects);
      ANY.stream().filter(one -> isGranted.test(one, subjects)).forEach(permission::addActions);
    }
    node.editor.change(map -> map.withAccessPolicy(policy.build().toByteString())).join();
  }

  /** Returns the first response or the error, as text. */
  private static String call(String name, String request) throws IOException {
    try {
      Iterator<byte[]> frames = open(name, request);
      byte[] first = frames.hasNext() ? frames.next() : new byte[0];
      return DynamicMessage.parseFrom(method(name).getOutputType(), first).toString();
    } catch (StatusRuntimeException e) {
      return Rejection.of(e).toString();
    }
  }

  private static Iterator<byte[]> open(String name, String text) throws IOException {
    return ClientCalls.blockingServerStreamingCall(
        newCall(name, SERVER_STREAMING), encode(name, text));
  }

  private static byte[] encode(String name, String text) throws IOException {
    var request = DynamicMessage.newBuilder(method(name).getInputType());
    TextFormat.merge(text, request);
    return request.build().toByteArray();
  }

  private static ClientCall<byte[], byte[]> newCall(String name, MethodType type) {
    return channel.newCall(
        RawMethod.of(method(name).getService().getFullName() + "/" + name, type),
        CallOptions.DEFAULT.withDeadlineAfter(20, TimeUnit.SECONDS));
  }

  private static Descriptors.MethodDescriptor method(String name) {
    return methods().filter(method -> method.getName().equals(name)).findAny().orElseThrow();
  }

  private static Stream<Descriptors.MethodDescriptor> methods() {
    return Stream.of(PublishRequest.getDescriptor(), AccessPolicy.getDescriptor())
        .flatMap(message -> message.getFile().getServices().get(0).getMethods().stream());
  }
}
