package org.raftbroker.server.console;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.grpc.CallOptions;
import io.grpc.MethodDescriptor;
import io.grpc.StatusRuntimeException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.StringJoiner;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.cluster.health.ClusterHealth;
import org.raftbroker.cluster.health.ClusterView;
import org.raftbroker.cluster.traffic.Traffic;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.CheckAccessRequest;
import org.raftbroker.proto.admin.CheckAccessResponse;
import org.raftbroker.proto.admin.ClusterDescription;
import org.raftbroker.proto.admin.DeadLetter;
import org.raftbroker.proto.admin.DeadLetterRequest;
import org.raftbroker.proto.admin.DescribeClusterRequest;
import org.raftbroker.proto.admin.DescribeGroupRequest;
import org.raftbroker.proto.admin.DescribeNodeRequest;
import org.raftbroker.proto.admin.DescribeSubjectRequest;
import org.raftbroker.proto.admin.DescribeTrafficRequest;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.ListDeadLettersRequest;
import org.raftbroker.proto.admin.ListGroupsRequest;
import org.raftbroker.proto.admin.ListPositionsRequest;
import org.raftbroker.proto.admin.ListRetentionRequest;
import org.raftbroker.proto.admin.ListRetriesRequest;
import org.raftbroker.proto.admin.ListSubjectsRequest;
import org.raftbroker.proto.admin.ListSubscriptionsRequest;
import org.raftbroker.proto.admin.ListWorkersRequest;
import org.raftbroker.proto.admin.Member;
import org.raftbroker.proto.admin.NodeDescription;
import org.raftbroker.proto.admin.TrafficDescription;
import org.raftbroker.proto.admin.UpdateGroupRequest;
import org.raftbroker.server.http.Exchange;

/**
 * The JSON API behind the console. Requests are translated to gRPC calls. The only write operations
 * are publishing, pausing groups, and resending or dropping dead letters. Calls block, so only the
 * console's threads may use it.
 */
record Api(LocalNodeClient node, OtherNodes others) {
  /**
   * The timeout for queries to other nodes. It is short, so that a hung node does not delay the
   * page's next update.
   */
  private static final Duration OTHERS_TIMEOUT = Duration.ofMillis(800);

  /** Maximum number of body bytes to display. The page indicates when a body is truncated. */
  private static final int SHOWN_BODY_BYTES = 64 * 1024;

  /** The number of subjects, and of clients, on the traffic page. */
  private static final int SHOWN_NAMES = 10;

  /** Returns the response to {@code /api/name} as JSON. */
  String get(String name, Exchange request) throws Rejection {
    try {
      return switch (name) {
        case "overview" -> overview();
        case "may" -> may(request);
        case "subscriptions" -> subscriptions(request);
        case "traffic" -> traffic();
        case "subjects" -> subjects(request);
        case "subject" -> subject(request);
        case "positions" -> positions(request);
        case "retention" -> retention(request);
        case "message" -> message(request);
        case "groups" -> groups(request);
        case "group" -> group(request);
        case "workers" -> workers(request);
        case "retries" -> retries(request);
        case "dead-letters" -> deadLetters(request);
        case "dead-letter" -> deadLetter(request);
        case "publish", "pause", "resume", "resend", "drop" ->
            throw new Rejection(405, "METHOD_NOT_ALLOWED", "/api/" + name + " requires POST");
        default -> throw unknown(name);
      };
    } catch (StatusRuntimeException e) {
      throw LocalNodeClient.rejection(e);
    }
  }

  /** Executes a mutating request, and returns the response as JSON. */
  String post(String name, String body) throws Rejection {
    try {
      return switch (name) {
        case "publish" ->
            Json.write(
                node.publisher().publish(Json.read(body, PublishRequest.newBuilder()).build()));
        case "pause" -> setPaused(body, true);
        case "resume" -> setPaused(body, false);
        case "resend" -> Json.write(node.adminForChange().resendDeadLetter(letterIn(body)));
        case "drop" -> Json.write(node.adminForChange().dropDeadLetter(letterIn(body)));
        default -> throw unknown(name);
      };
    } catch (StatusRuntimeException e) {
      throw LocalNodeClient.rejection(e);
    }
  }

  private String setPaused(String body, boolean paused) throws Rejection {
    UpdateGroupRequest.Builder request =
        UpdateGroupRequest.newBuilder()
            .setName(Json.read(body, DescribeGroupRequest.newBuilder()).getName())
            .setSettings(GroupSettings.newBuilder().setPaused(paused));
    return Json.write(node.adminForChange().updateGroup(request.build()));
  }

  private static DeadLetterRequest letterIn(String body) throws Rejection {
    return Json.read(body, DeadLetterRequest.newBuilder()).build();
  }

  private static Rejection unknown(String name) {
    return new Rejection(404, "NOT_FOUND", "no such endpoint: /api/" + name);
  }

  /**
   * Returns the whole overview in one response, so that the page shows values from the same point
   * in time.
   */
  private String overview() {
    AdminGrpc.AdminBlockingStub admin = node.admin();
    DescribeNodeRequest question = DescribeNodeRequest.getDefaultInstance();
    NodeDescription own = admin.describeNode(question);
    ClusterDescription map = admin.describeCluster(DescribeClusterRequest.getDefaultInstance());
    Map<String, Optional<NodeDescription>> nodes =
        askAll(own, AdminGrpc.getDescribeNodeMethod(), question, own);
    List<ClusterView.MemberView> members = new ArrayList<>();
    for (Member member : own.getMembersList()) {
      NodeDescription response = nodes.getOrDefault(member.getId(), Optional.empty()).orElse(null);
      members.add(
          new ClusterView.MemberView(member, response, "no response to " + own.getNodeId(), ""));
    }
    List<String> problems = ClusterHealth.problems(new ClusterView(own.getCluster(), members, map));
    return "{\"node\":%s,\"cluster\":%s,\"nodes\":%s,\"problems\":%s}"
        .formatted(Json.write(own), Json.write(map), json(nodes), Json.write(problems));
  }

  private String subscriptions(Exchange request) throws Rejection {
    AdminGrpc.AdminBlockingStub admin = node.admin();
    var question = ListSubscriptionsRequest.newBuilder().setLimit(count(request, "limit")).build();
    return json(
        askAll(
            admin.describeNode(DescribeNodeRequest.getDefaultInstance()),
            AdminGrpc.getListSubscriptionsMethod(),
            question,
            admin.listSubscriptions(question)));
  }

  /**
   * Returns the busiest subjects and clients of all live members, and the members that did not
   * respond.
   */
  private String traffic() {
    AdminGrpc.AdminBlockingStub admin = node.admin();
    var question = DescribeTrafficRequest.getDefaultInstance();
    Map<String, Optional<TrafficDescription>> nodes =
        askAll(
            admin.describeNode(DescribeNodeRequest.getDefaultInstance()),
            AdminGrpc.getDescribeTrafficMethod(),
            question,
            admin.describeTraffic(question));
    List<String> silent =
        nodes.keySet().stream()
            .filter(id -> nodes.getOrDefault(id, Optional.empty()).isEmpty())
            .toList();
    TrafficDescription sum =
        Traffic.sum(nodes.values().stream().flatMap(Optional::stream).toList(), SHOWN_NAMES);
    return "{\"traffic\":%s,\"excluded\":%s}".formatted(Json.write(sum), Json.write(silent));
  }

  /**
   * Returns the responses of all live members, keyed by ID; empty for a member that does not
   * respond.
   */
  private <Q, A extends Message> Map<String, Optional<A>> askAll(
      NodeDescription own, MethodDescriptor<Q, A> method, Q question, A ownResponse) {
    Map<String, CompletableFuture<A>> responses = new TreeMap<>();
    CallOptions options =
        CallOptions.DEFAULT.withCallCredentials(node.userToken()).withDeadlineAfter(OTHERS_TIMEOUT);
    responses.put(own.getNodeId(), CompletableFuture.completedFuture(ownResponse));
    for (Member member : own.getMembersList()) {
      if (member.getState() == Member.State.UP && !responses.containsKey(member.getId())) {
        responses.put(member.getId(), others.ask(member.getId(), method, question, options));
      }
    }
    Map<String, Optional<A>> received = new TreeMap<>();
    responses.forEach((id, response) ->
        received.put(
            id, response.thenApply(Optional::of).exceptionally(silent -> Optional.empty()).join()));
    return received;
  }

  private static <A extends Message> String json(Map<String, Optional<A>> responses) {
    StringJoiner json = new StringJoiner(",", "{", "}");
    responses.forEach((id, response) ->
        json.add(Json.write(id) + ":" + response.map(Json::write).orElse("null")));
    return json.toString();
  }

  /**
   * Returns the user's identity, and the actions that the user may perform on the requested
   * subjects.
   */
  private String may(Exchange request) {
    Map<String, Object> response = new TreeMap<>();
    for (Action action :
        List.of(
            Action.MONITOR, Action.PUBLISH, Action.SUBSCRIBE, Action.FETCH, Action.ADMINISTER)) {
      CheckAccessResponse checked =
          node.admin()
              .checkAccess(
                  CheckAccessRequest.newBuilder()
                      .setAction(action)
                      .setSubjects(request.parameter("subjects"))
                      .build());
      response.put(action.name().toLowerCase(Locale.ROOT), checked.getAllowed());
      response.put("principal", checked.getPrincipals(0));
    }
    return Json.write(response);
  }

  private String subjects(Exchange request) throws Rejection {
    return Json.write(
        node.admin()
            .listSubjects(
                ListSubjectsRequest.newBuilder()
                    .setPrefix(request.parameter("prefix"))
                    .setOneLevel(flag(request, "oneLevel"))
                    .setPageSize(count(request, "pageSize"))
                    .setPageToken(request.parameter("pageToken"))
                    .build()));
  }

  private String subject(Exchange request) throws Rejection {
    return Json.write(
        node.admin()
            .describeSubject(
                DescribeSubjectRequest.newBuilder()
                    .setSubject(request.parameter("subject"))
                    .build()));
  }

  private String positions(Exchange request) {
    var question = ListPositionsRequest.newBuilder().setSubject(request.parameter("subject"));
    return Json.write(node.admin().listPositions(question.build()));
  }

  /** Returns the retention policy that applies to a subject, or null. */
  private String retention(Exchange request) {
    Subject subject = Subject.accepted(request.parameter("subject"));
    return node
        .admin()
        .listRetention(ListRetentionRequest.getDefaultInstance())
        .getPoliciesList()
        .stream()
        .filter(policy -> SubjectPattern.accepted(policy.getSubjects()).matches(subject))
        .findFirst()
        .map(Json::write)
        .orElse("null");
  }

  private String message(Exchange request) throws Rejection {
    return shown(
        node.reader()
            .fetch(
                FetchRequest.newBuilder()
                    .setSubject(request.parameter("subject"))
                    .setId(number(request, "id", 0))
                    .build()));
  }

  private String groups(Exchange request) throws Rejection {
    return Json.write(
        node.admin()
            .listGroups(
                ListGroupsRequest.newBuilder()
                    .setPageSize(count(request, "pageSize"))
                    .setPageToken(request.parameter("pageToken"))
                    .build()));
  }

  private String group(Exchange request) {
    var question = DescribeGroupRequest.newBuilder().setName(request.parameter("name")).build();
    return Json.write(node.admin().describeGroup(question));
  }

  private String workers(Exchange request) {
    var question = ListWorkersRequest.newBuilder().setGroup(request.parameter("group")).build();
    return Json.write(node.admin().listWorkers(question));
  }

  private String retries(Exchange request) throws Rejection {
    return Json.write(
        node.admin()
            .listRetries(
                ListRetriesRequest.newBuilder()
                    .setGroup(request.parameter("group"))
                    .setPageSize(count(request, "pageSize"))
                    .setPageToken(request.parameter("pageToken"))
                    .build()));
  }

  private String deadLetters(Exchange request) throws Rejection {
    return Json.write(
        node.admin()
            .listDeadLetters(
                ListDeadLettersRequest.newBuilder()
                    .setSubjects(request.parameter("subjects"))
                    .setReasonContains(request.parameter("reasonContains"))
                    .setGroup(request.parameter("group"))
                    .setPageSize(count(request, "pageSize"))
                    .setPageToken(request.parameter("pageToken"))
                    .build()));
  }

  /** Returns a dead letter's message in the same format as a fetched message. */
  private String deadLetter(Exchange request) throws Rejection {
    DeadLetter letter =
        node.admin()
            .readDeadLetter(
                DeadLetterRequest.newBuilder()
                    .setGroup(request.parameter("group"))
                    .setSubject(request.parameter("subject"))
                    .setId(number(request, "id", 0))
                    .build());
    return shown(
        MessageResponse.newBuilder()
            .setSubject(letter.getSubject())
            .setId(letter.getId())
            .setPublishedAtMillis(letter.getPublishedAtMillis())
            .putAllHeaders(letter.getHeadersMap())
            .setBody(letter.getBody())
            .build());
  }

  private static boolean flag(Exchange request, String name) throws Rejection {
    return switch (request.parameter(name)) {
      case "true" -> true;
      case "false", "" -> false;
      default -> throw new Rejection(400, "PARAMETER_INVALID", name + " must be true or false");
    };
  }

  /** Parses any 32-bit integer, and leaves range validation to the node. */
  private static int count(Exchange request, String name) throws Rejection {
    return (int) Math.max(Integer.MIN_VALUE, Math.min(Integer.MAX_VALUE, number(request, name, 0)));
  }

  /** Returns an integer query parameter, or {@code ifAbsent} if it is missing. */
  static long number(Exchange request, String name, long ifAbsent) throws Rejection {
    String text = request.parameter(name);
    try {
      return text.isEmpty() ? ifAbsent : Long.parseLong(text);
    } catch (NumberFormatException e) {
      throw new Rejection(
          400, "PARAMETER_INVALID", name + " must be a whole number, as in " + name + "=1");
    }
  }

  /** Returns a message with its body truncated for display, and the full body length. */
  static String shown(MessageResponse message) {
    ByteString body = message.getBody();
    MessageResponse cut =
        body.size() <= SHOWN_BODY_BYTES
            ? message
            : message.toBuilder().setBody(body.substring(0, SHOWN_BODY_BYTES)).build();
    return "{\"message\":" + Json.write(cut) + ",\"bodyBytes\":" + body.size() + "}";
  }
}
