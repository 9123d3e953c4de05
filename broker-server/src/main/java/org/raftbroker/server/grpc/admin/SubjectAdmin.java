package org.raftbroker.server.grpc.admin;

import static org.raftbroker.server.grpc.call.UnaryHandler.Method.paced;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.raftbroker.engine.quota.Quotas;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.SettingsChange;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.CreateSubjectRequest;
import org.raftbroker.proto.admin.DeleteSubjectRequest;
import org.raftbroker.proto.admin.DeleteSubjectResponse;
import org.raftbroker.proto.admin.DescribeSubjectRequest;
import org.raftbroker.proto.admin.ListSubjectsRequest;
import org.raftbroker.proto.admin.ListSubjectsResponse;
import org.raftbroker.proto.admin.PurgeSubjectRequest;
import org.raftbroker.proto.admin.PurgeSubjectResponse;
import org.raftbroker.proto.admin.SubjectDescription;
import org.raftbroker.proto.admin.UpdateSubjectRequest;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.Shards;
import org.raftbroker.server.access.Caller;
import org.raftbroker.server.grpc.call.ErrorStatus;
import org.raftbroker.server.grpc.call.RateCost;
import org.raftbroker.server.grpc.call.ServiceBinding;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.SubjectState;

/**
 * Administration of subjects. Changes go through the log; reads are served by a replica of the
 * subject's shard. Runs on event loops and never blocks.
 */
record SubjectAdmin(Shards shards, Quotas quotas) {
  static final int MAX_PAGE_SIZE = 1000;

  private static final int DEFAULT_PAGE_SIZE = 100;

  /**
   * Sorts subjects by the UTF-8 bytes of their names, as the API requires. Java's string order
   * differs above U+FFFF.
   */
  private static final Comparator<KnownSubject> BY_NAME =
      (a, b) -> Arrays.compareUnsigned(a.subject().utf8(), b.subject().utf8());

  ServiceBinding bindTo(ServiceBinding admin) {
    return admin
        .audited(AdminGrpc.getCreateSubjectMethod(), paced(this::creationCost, this::create))
        .unary(AdminGrpc.getListSubjectsMethod(), this::list)
        .unary(AdminGrpc.getDescribeSubjectMethod(), this::describeVisible)
        .audited(AdminGrpc.getUpdateSubjectMethod(), this::update)
        .audited(AdminGrpc.getPurgeSubjectMethod(), this::purge)
        .audited(AdminGrpc.getDeleteSubjectMethod(), this::delete);
  }

  private RateCost creationCost(Caller caller, CreateSubjectRequest request) {
    return new RateCost(quotas, caller, Action.ADMINISTER).add(request.getSubject(), request);
  }

  private CompletableFuture<SubjectDescription> create(
      Caller caller, CreateSubjectRequest request) {
    Subject subject = new Subject(request.getSubject());
    caller.require(Action.ADMINISTER, subject);
    SettingsChange settings = SettingsFormat.change(request.getSettings());
    quotas.store(subject, request);
    return done(
            shards.of(subject).create(subject, settings),
            new BrokerException(
                Reason.SUBJECT_EXISTS,
                "subject \"" + subject + "\" already exists; update it to change its settings"))
        .thenCompose(nextId -> describe(subject));
  }

  private CompletableFuture<SubjectDescription> update(
      Caller caller, UpdateSubjectRequest request) {
    Subject subject = new Subject(request.getSubject());
    caller.require(Action.ADMINISTER, subject);
    SettingsChange settings = SettingsFormat.change(request.getSettings());
    if (settings.equals(SettingsChange.NONE)) {
      throw new BrokerException(
          Reason.SETTING_INVALID, "settings is empty; set at least one of its fields");
    }
    return done(shards.of(subject).update(subject, settings), notFound(subject))
        .thenCompose(nextId -> describe(subject));
  }

  private CompletableFuture<PurgeSubjectResponse> purge(
      Caller caller, PurgeSubjectRequest request) {
    Subject subject = new Subject(request.getSubject());
    caller.require(Action.ADMINISTER, subject);
    long upToId = request.getUpToId();
    if (upToId < 0) {
      throw new BrokerException(
          Reason.ID_INVALID,
          "up_to_id is " + upToId + "; specify the last ID to remove, or 0 for all messages",
          Map.of(ErrorStatus.FIELD, "up_to_id"));
    }
    return done(
            shards.of(subject).purge(subject, upToId == 0 ? Long.MAX_VALUE : upToId),
            notFound(subject))
        .thenApply(firstId -> PurgeSubjectResponse.newBuilder().setFirstId(firstId).build());
  }

  private CompletableFuture<DeleteSubjectResponse> delete(
      Caller caller, DeleteSubjectRequest request) {
    Subject subject = new Subject(request.getSubject());
    caller.require(Action.ADMINISTER, subject);
    return done(shards.of(subject).delete(subject), notFound(subject))
        .thenApply(nextId -> DeleteSubjectResponse.newBuilder().setNextId(nextId).build());
  }

  /** Waits for a change. If the change had no effect, fails with {@code rejection}. */
  private static CompletableFuture<Long> done(
      CompletableFuture<Long> change, BrokerException rejection) {
    return change.thenCompose(id ->
        id == 0
            ? CompletableFuture.failedFuture(rejection)
            : CompletableFuture.completedFuture(id));
  }

  private CompletableFuture<SubjectDescription> describeVisible(
      Caller caller, DescribeSubjectRequest request) {
    Subject subject = new Subject(request.getSubject());
    if (!new VisibleSubjects(caller.visible()).contains(subject)) {
      caller.require(Action.FETCH, subject); // throws an error that names a sufficient permission
    }
    return describe(subject);
  }

  private CompletableFuture<SubjectDescription> describe(Subject subject) {
    Shard shard = shards.of(subject);
    return shard
        .reads()
        .describe(subject)
        .thenApply(known -> {
          if (known == null || known.state().isDeleted()) {
            throw notFound(subject);
          }
          return description(shard, known);
        });
  }

  private CompletableFuture<ListSubjectsResponse> list(Caller caller, ListSubjectsRequest request) {
    return shards.withLayout(layout -> listOnce(caller, request));
  }

  private CompletableFuture<ListSubjectsResponse> listOnce(
      Caller caller, ListSubjectsRequest request) {
    Stream<? extends Shard> awaited =
        request.getPageToken().isEmpty() ? shards.all().stream() : Stream.of();
    return CompletableFuture.allOf(
            awaited.map(SubjectAdmin::caughtUp).toArray(CompletableFuture[]::new))
        .thenCompose(done ->
            request.getOneLevel()
                ? new SubjectLevel(part -> listAll(caller, part), request).read()
                : listAll(caller, request));
  }

  /**
   * Waits until all acknowledged writes are applied. Without a quorum, falls back to the replica's
   * current state.
   */
  private static CompletableFuture<Void> caughtUp(Shard shard) {
    return shard
        .reads()
        .readBarrier()
        .exceptionallyCompose(failure ->
            BrokerException.reasonOf(failure) == Reason.NO_QUORUM
                ? CompletableFuture.completedFuture(null)
                : CompletableFuture.failedFuture(failure));
  }

  private CompletableFuture<ListSubjectsResponse> listAll(
      Caller caller, ListSubjectsRequest request) {
    int pageSize = pageSize(request.getPageSize());
    String after = nameIn(request.getPageToken());
    List<CompletableFuture<List<KnownSubject>>> parts = new ArrayList<>();
    VisibleSubjects visible = new VisibleSubjects(caller.visible());
    for (String prefix : visible.prefixesWithin(request.getPrefix())) {
      for (Shard shard : shards.all()) {
        parts.add(visible.read(shard, prefix, after, pageSize));
      }
    }
    return CompletableFuture.allOf(parts.toArray(CompletableFuture[]::new))
        .thenApply(
            done -> page(parts.stream().flatMap(part -> part.join().stream()).toList(), pageSize));
  }

  private ListSubjectsResponse page(List<KnownSubject> found, int pageSize) {
    // Deduplicate, because a replica that has not yet applied a split lists the subjects of both
    // resulting shards.
    Set<KnownSubject> distinct = new TreeSet<>(BY_NAME);
    distinct.addAll(found);
    List<KnownSubject> page = distinct.stream().limit(pageSize).toList();
    ListSubjectsResponse.Builder response = ListSubjectsResponse.newBuilder();
    for (KnownSubject known : page) {
      if (!known.state().isDeleted()) {
        response.addSubjects(description(shards.of(known.subject()), known));
      }
    }
    if (page.size() == pageSize) {
      response.setNextPageToken(token(page.get(pageSize - 1).subject().name()));
    }
    return response.build();
  }

  static int pageSize(int wanted) {
    if (wanted < 0 || wanted > MAX_PAGE_SIZE) {
      throw new BrokerException(
          Reason.PAGE_INVALID,
          "page_size is "
              + wanted
              + "; it must be between 1 and "
              + MAX_PAGE_SIZE
              + " (0 means 100)",
          Map.of(ErrorStatus.FIELD, "page_size"));
    }
    return wanted == 0 ? DEFAULT_PAGE_SIZE : wanted;
  }

  static String token(String lastName) {
    return Base64.getUrlEncoder()
        .withoutPadding()
        .encodeToString(lastName.getBytes(StandardCharsets.UTF_8));
  }

  static String nameIn(String token) {
    try {
      return new String(Base64.getUrlDecoder().decode(token), StandardCharsets.UTF_8);
    } catch (IllegalArgumentException e) {
      throw tokenInvalid();
    }
  }

  static BrokerException tokenInvalid() {
    return new BrokerException(
        Reason.PAGE_INVALID,
        "page_token is invalid; copy next_page_token from the previous response, or leave"
            + " it empty",
        Map.of(ErrorStatus.FIELD, "page_token"));
  }

  private static SubjectDescription description(Shard shard, KnownSubject known) {
    SubjectState state = known.state();
    return SubjectDescription.newBuilder()
        .setSubject(known.subject().name())
        .setShard(shard.number())
        .setLastId(state.lastId())
        .setFirstId(state.firstId())
        .setMessages(state.kept().messages())
        .setStoredMessages(state.stored().messages())
        .setStoredBytes(state.stored().bytes())
        .setArchivedId(state.archivedId())
        .setArchivedMessages(state.archived().messages())
        .setArchivedBytes(state.archived().bytes())
        .setCreatedAtMillis(state.createdAtMillis())
        .setSettings(SettingsFormat.toProto(known.settings()))
        .build();
  }

  private static BrokerException notFound(Subject subject) {
    return new BrokerException(
        Reason.SUBJECT_NOT_FOUND,
        "subject \"%s\" does not exist: it was never created, and nothing was published to it"
            .formatted(subject));
  }
}
