package org.raftbroker.engine.queue;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static java.util.concurrent.CompletableFuture.failedFuture;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.function.ToLongFunction;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.raftbroker.engine.queue.dispatch.GroupErrors;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.group.Step;
import org.raftbroker.group.StepResult;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Layout;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Share;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.GroupStatus;
import org.raftbroker.proto.SettleRequest;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.admin.DeadLetter;
import org.raftbroker.proto.admin.GroupDescription;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.GroupStart;
import org.raftbroker.proto.admin.HeldMessage;
import org.raftbroker.proto.admin.Position;
import org.raftbroker.proto.admin.Retry;
import org.raftbroker.proto.admin.SubjectId;
import org.raftbroker.proto.admin.WorkerDescription;
import org.raftbroker.proto.peer.BacklogCounts;
import org.raftbroker.proto.peer.GetGroupQuery;
import org.raftbroker.proto.peer.GroupRequest;
import org.raftbroker.proto.peer.GroupResponse;
import org.raftbroker.proto.peer.GroupState;
import org.raftbroker.proto.peer.ListGroupsQuery;
import org.raftbroker.proto.peer.PageQuery;
import org.raftbroker.proto.peer.PrefixQuery;
import org.raftbroker.proto.peer.SettleStatus;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.time.BackgroundTask;
import org.raftbroker.time.FairLimiter;

/**
 * Manages the cluster's groups. A change goes to shard 0 first, and is then copied to the other
 * shards. If a node dies in between, the leader of each shard repairs its copy. Thread-safe and
 * non-blocking. Futures fail with a {@link BrokerException}.
 */
public record GroupService(
    LeaderRouter leaders, InstantSource clock, FairLimiter listings, FairLimiter changes) {

  /** The shard that holds the authoritative group definitions. */
  static final int SHARD = 0;

  private static final int MAX_ATTEMPTS = 20;
  private static final int REPAIR_PAGE = 1_000;
  private static final Duration REPAIR_PERIOD = Duration.ofSeconds(5);

  /**
   * Maximum number of concurrent listings and dead-letter reads. Each can use megabytes of heap and
   * transfer megabytes from the leader.
   */
  private static final int CONCURRENT_LISTINGS = 2;

  /**
   * Maximum number of concurrent group changes. Leaders apply one change at a time, so further
   * changes are queued on this node, where the peer RPC timeout does not apply.
   */
  private static final int CONCURRENT_CHANGES = 4;

  private static final int MAX_WAITING_PER_TENANT = 2_048;

  public GroupService(LeaderRouter leaders, InstantSource clock) {
    this(
        leaders,
        clock,
        new FairLimiter(leaders.scheduler(), CONCURRENT_LISTINGS, MAX_WAITING_PER_TENANT),
        new FairLimiter(leaders.scheduler(), CONCURRENT_CHANGES, MAX_WAITING_PER_TENANT));
  }

  /** Returns a group's definition from shard 0, or fails with {@link Reason#GROUP_NOT_FOUND}. */
  public CompletableFuture<Group> get(String name) {
    return find(SHARD, GroupDefinition.name(name))
        .thenApply(found -> found.orElseThrow(() -> GroupErrors.groupNotFound(name)));
  }

  private CompletableFuture<Optional<Group>> find(int shard, String name) {
    return leaders
        .ask(shard, getRequest(name, false))
        .thenApply(reply -> groupsIn(reply).findFirst());
  }

  /**
   * Creates a group with validated settings, unless it already exists with the same subjects and
   * ordering.
   */
  public CompletableFuture<Void> create(
      String name, GroupSettings settings, GroupStart start, Share share) {
    long id = newIdentity();
    Group created =
        new Group(
            name,
            GroupFormat.toLog(settings),
            id,
            id,
            id,
            clock.millis(),
            GroupDefinition.startMillis(start, clock.millis()),
            Progress.NONE);
    return changeInTurn(
        created,
        share,
        found -> {
          // Compare only the immutable settings, so that an application that creates its group on
          // every start neither reverts an operator's changes nor fails because of them.
          if (found.isPresent()
              && !GroupDefinition.isSameQueue(
                  GroupFormat.toApi(found.get().settings()), settings)) {
            throw new BrokerException(
                Reason.GROUP_EXISTS,
                ("group \"%s\" already exists with different subjects, ordering or fairness"
                        + " depth; delete it, or choose another name")
                    .formatted(name));
          }
          return Optional.of(found.orElse(created));
        });
  }

  public CompletableFuture<Void> update(Group group, GroupSettings given) {
    return change(
        group,
        before ->
            Optional.of(
                before.withSettings(
                    GroupFormat.toLog(
                        GroupDefinition.updated(GroupFormat.toApi(before.settings()), given)),
                    newIdentity())));
  }

  public CompletableFuture<Void> seek(Group group, GroupStart start) {
    long startMillis = GroupDefinition.startMillis(start, clock.millis());
    return change(group, before -> Optional.of(before.withSeek(startMillis, newIdentity())));
  }

  public CompletableFuture<Void> delete(Group group) {
    return change(group, before -> Optional.empty());
  }

  /**
   * Changes a group. Fails if the group has been deleted or recreated since the caller checked
   * permissions for it.
   */
  private CompletableFuture<Void> change(Group group, Function<Group, Optional<Group>> change) {
    return changeInTurn(
        group,
        Share.UNLIMITED,
        found ->
            change.apply(
                found
                    .filter(now -> now.id() == group.id())
                    .orElseThrow(() -> GroupErrors.groupNotFound(group.name()))));
  }

  private CompletableFuture<Void> change(
      String name, Share share, int attempts, UnaryOperator<Optional<Group>> change) {
    return find(SHARD, name)
        .thenCompose(before -> replace(SHARD, name, before, change.apply(before), share))
        .thenCompose(done ->
            done
                ? copyToAll(name)
                : again(attempts, () -> change(name, share, attempts - 1, change)));
  }

  private CompletableFuture<Void> changeInTurn(
      Group group, Share share, UnaryOperator<Optional<Group>> change) {
    return changes.compose(
        tenantOf(group), () -> change(group.name(), share, MAX_ATTEMPTS, change));
  }

  private CompletableFuture<Void> copyToAll(String name) {
    return CompletableFuture.allOf(
        IntStream.range(1, leaders.count())
            .mapToObj(shard -> copy(shard, name, MAX_ATTEMPTS))
            .toArray(CompletableFuture[]::new));
  }

  /**
   * Copies a group definition from shard 0 to another shard. Reads the target shard before shard 0,
   * so that a newer copy is never overwritten.
   */
  private CompletableFuture<Void> copy(int shard, String name, int attempts) {
    return find(shard, name)
        .thenCompose(copy ->
            find(SHARD, name)
                .thenCompose(original -> replace(shard, name, copy, original, Share.UNLIMITED)))
        .thenCompose(done ->
            done ? completedFuture(null) : again(attempts, () -> copy(shard, name, attempts - 1)));
  }

  /** Replaces a group. Returns false if a concurrent change won. */
  private CompletableFuture<Boolean> replace(
      int shard, String name, Optional<Group> before, Optional<Group> after, Share share) {
    long revision = Group.revisionOf(before.orElse(null));
    if (revision == Group.revisionOf(after.orElse(null))) {
      return completedFuture(true);
    }
    return leaders
        .ask(
            shard,
            GroupRequest.newBuilder()
                .addAllShare(share.patterns().stream().map(SubjectPattern::toString).toList())
                .setReplace(
                    CommandCodec.toProto(new ReplaceGroup(name, revision, after.orElse(null)))))
        .thenApply(GroupResponse::getApplied);
  }

  private static CompletableFuture<Void> again(
      int attempts, Supplier<CompletableFuture<Void>> attempt) {
    return attempts > 1
        ? attempt.get()
        : failedFuture(
            new BrokerException(
                Reason.CONFLICT,
                "the update repeatedly conflicted with concurrent changes to the"
                    + " group; retry later"));
  }

  private long newIdentity() {
    return leaders.scheduler().random().nextLong(1, Long.MAX_VALUE);
  }

  /**
   * Starts a task that reconciles a shard's group definitions with shard 0 whenever this node leads
   * the shard. The task runs until the scheduler is closed.
   */
  public void startRepairs(int shard) {
    if (shard != SHARD) {
      repairLater(leaders.scheduler().tasks().register("group-repair", shard), shard, "");
    }
  }

  private void repairLater(BackgroundTask task, int shard, String afterName) {
    var _ =
        leaders
            .scheduler()
            .after(REPAIR_PERIOD)
            .thenCompose(due ->
                task.track(() ->
                    shard < leaders.count()
                            && leaders
                                .selfId()
                                .equals(leaders.shards().get(shard).status().leaderId())
                        ? repair(shard, afterName)
                        : completedFuture("")))
            .whenComplete((lastName, failure) ->
                repairLater(task, shard, failure == null ? lastName : afterName));
  }

  /**
   * Repairs one page of group copies, and returns the group name after which the next page starts.
   */
  private CompletableFuture<String> repair(int shard, String afterName) {
    return page(shard, afterName, REPAIR_PAGE)
        .thenCombine(
            page(SHARD, afterName, REPAIR_PAGE),
            (copies, originals) ->
                Stream.of(copies, originals).map(reply -> groupsIn(reply).toList()).toList())
        .thenCompose(pages -> {
          Optional<String> end =
              pages.stream()
                  .filter(page -> page.size() == REPAIR_PAGE)
                  .map(page -> page.get(REPAIR_PAGE - 1).name())
                  .min(Comparator.naturalOrder());
          Map<Long, List<Group>> byRevision =
              pages.stream()
                  .flatMap(List::stream)
                  .filter(group -> end.isEmpty() || group.name().compareTo(end.get()) <= 0)
                  .collect(Collectors.groupingBy(Group::revision));
          CompletableFuture<Void> all = completedFuture(null);
          for (List<Group> same : byRevision.values()) {
            all =
                same.size() == 2
                    ? all
                    : all.thenCompose(done -> copy(shard, same.get(0).name(), MAX_ATTEMPTS));
          }
          return all.thenApply(done -> end.orElse(""));
        });
  }

  private CompletableFuture<GroupResponse> page(int shard, String afterName, int limit) {
    return leaders.ask(shard, listRequest(afterName, limit));
  }

  private static Stream<Group> groupsIn(GroupResponse reply) {
    return reply.getGroupsList().stream().map(state -> Group.of(state.getGroup()));
  }

  /** Describes a group. If {@code measure} is set, first finds the group's oldest message. */
  public CompletableFuture<GroupDescription> describe(String name, boolean measure) {
    return askAll(() -> getRequest(name, measure))
        .thenApply(replies ->
            descriptions(replies).stream()
                .findFirst()
                .orElseThrow(() -> GroupErrors.groupNotFound(name)));
  }

  /** Describes groups in name order. Concurrent callers are served round-robin. */
  public CompletableFuture<List<GroupDescription>> list(
      String caller, String afterName, int limit) {
    return listing(
        "caller " + caller,
        layout -> {
          Map<Long, GroupDescription.Builder> sums = new LinkedHashMap<>();
          return askInTurn(
                  layout,
                  listRequest(afterName, limit),
                  (shard, response) -> addDescriptions(sums, shard, response))
              .thenApply(
                  done -> sums.values().stream().map(GroupDescription.Builder::build).toList());
        });
  }

  private static List<GroupDescription> descriptions(List<GroupResponse> replies) {
    Map<Long, GroupDescription.Builder> sums = new LinkedHashMap<>();
    for (int shard = 0; shard < replies.size(); shard++) {
      addDescriptions(sums, shard, replies.get(shard));
    }
    return sums.values().stream().map(GroupDescription.Builder::build).toList();
  }

  /**
   * Adds one shard's counts to the group descriptions, which are keyed by group ID. Must be called
   * for shard 0 first.
   */
  private static void addDescriptions(
      Map<Long, GroupDescription.Builder> sums, int shard, GroupResponse response) {
    for (GroupState part : response.getGroupsList()) {
      Group group = Group.of(part.getGroup());
      if (shard == SHARD) {
        sums.put(
            group.id(),
            GroupDescription.newBuilder()
                .setName(group.name())
                .setSettings(GroupFormat.toApi(group.settings()))
                .setCreatedAtMillis(group.createdAtMillis()));
      }
      GroupDescription.Builder sum = sums.get(group.id());
      if (sum == null) {
        continue;
      }
      Progress progress = group.progress();
      if (part.getOldest().getAgeMillis() > sum.getOldestAgeMillis()) {
        sum.setOldestAgeMillis(part.getOldest().getAgeMillis())
            .setOldestSubject(part.getOldest().getSubject());
      }
      addCounts(sum, part, progress.backlog());
      sum.setBacklog(sum.getBacklog() + progress.backlog())
          .setSettled(sum.getSettled() + progress.settled())
          .setRemoved(sum.getRemoved() + progress.removed())
          .setStoppedSubjects(sum.getStoppedSubjects() + progress.stoppedSubjects())
          .setDeadLetters(sum.getDeadLetters() + progress.deadLetters())
          .setSearching(sum.getSearching() || progress.isSearching() || part.getPruning())
          .setStuckHandlers(Math.max(sum.getStuckHandlers(), part.getStuckHandlers()))
          .setWorkers(Math.max(sum.getWorkers(), part.getWorkers()));
    }
  }

  /** Returns how many of a shard's messages are ready or in flight. */
  public static long dueMessages(GroupState part) {
    GroupDescription.Builder counts = GroupDescription.newBuilder();
    addCounts(counts, part, part.getGroup().getBacklog());
    return counts.getReady() + counts.getInFlight();
  }

  /**
   * Divides a shard's backlog by state. The counts are capped, because the census is older than the
   * backlog.
   */
  private static void addCounts(GroupDescription.Builder sum, GroupState part, long backlog) {
    BacklogCounts counts = part.getCounts();
    // A new leader finds the durable leases of earlier leaders only in the store.
    long inFlight =
        part.getInFlight()
            + within(
                counts.getDurableInFlight() - part.getDurableInFlight(),
                backlog - part.getInFlight());
    long retrying = within(counts.getRetrying(), backlog - inFlight);
    long delayed = within(counts.getDelayed(), backlog - inFlight - retrying);
    long rest = Math.max(0, backlog - inFlight - retrying - delayed);
    long blocked = within(counts.getBlocked(), rest);
    if (part.getLimitedBy() != GroupStatus.Limit.LIMIT_UNSPECIFIED) {
      sum.setLimitedBy(part.getLimitedBy().name());
    } else if (counts.getAtSubjectLimit() && rest > 0) {
      sum.setLimitedBy(GroupStatus.Limit.SUBJECT_IN_FLIGHT.name());
    }
    sum.setInFlight(sum.getInFlight() + inFlight)
        .setRetrying(sum.getRetrying() + retrying)
        .setDelayed(sum.getDelayed() + delayed)
        .setBlocked(sum.getBlocked() + blocked)
        .setReady(sum.getReady() + rest - blocked)
        // A 1.1 leader reports no counts, so its delayed and blocked messages appear to be ready.
        .setEstimated(sum.getEstimated() || counts.getEstimated() || !part.hasCounts());
  }

  private static long within(long count, long max) {
    return Math.max(0, Math.min(count, max));
  }

  /** Applies validated settlements, and returns their statuses in the same order. */
  public CompletableFuture<List<SettleStatus>> settle(Group group, List<Settlement> settlements) {
    Layout layout = leaders.shards().layout();
    Function<Settlement, Integer> shardOf =
        one -> LeaderRouter.shardOf(one.getLease().getSubject(), layout);
    Map<Integer, CompletableFuture<Iterator<SettleStatus>>> statuses = new HashMap<>();
    settlements.stream()
        .collect(Collectors.groupingBy(shardOf))
        .forEach((shard, own) ->
            statuses.put(shard, settle(group, own, shard, layout).thenApply(List::iterator)));
    return CompletableFuture.allOf(statuses.values().toArray(CompletableFuture[]::new))
        .thenApply(done ->
            settlements.stream()
                .map(one -> Objects.requireNonNull(statuses.get(shardOf.apply(one))).join().next())
                .toList());
  }

  private CompletableFuture<List<SettleStatus>> settle(
      Group group, List<Settlement> own, int shard, Layout layout) {
    return leaders
        .ask(
            shard,
            layout,
            about(group).setSettle(SettleRequest.newBuilder().addAllSettlements(own)))
        .thenApply(GroupResponse::getSettleStatusesList)
        .exceptionallyCompose(failure ->
            leaders.shards().layout().equals(layout) ? failedFuture(failure) : settle(group, own));
  }

  /** Applies an administrative change (seek, drop or resend) to one of the group's subjects. */
  public CompletableFuture<StepResult> apply(Group group, Step step) {
    return leaders
        .ask(step.subject(), about(group).setStep(CommandCodec.toProto(step)))
        .thenApply(reply -> new StepResult(reply.getApplied(), reply.getResentId()));
  }

  /** Returns dead letters without their content, sorted by subject (UTF-8 byte order) and ID. */
  public CompletableFuture<List<DeadLetter>> deadLetters(Group group, SubjectId after, int limit) {
    return mergedPage(
        group,
        about(group).setDeadLetters(page(after, limit)),
        response -> response.getDeadLettersList().stream().map(GroupFormat::toApi).toList(),
        bySubjectAndId(DeadLetter::getSubjectBytes, DeadLetter::getId),
        limit);
  }

  /** Returns the total size of dead letters in all shards, per subject prefix. */
  public CompletableFuture<Map<String, Long>> deadLetterBytes(List<String> prefixes) {
    if (prefixes.isEmpty()) {
      return completedFuture(Map.of());
    }
    return askAll(() ->
            GroupRequest.newBuilder()
                .setDeadLetterBytes(PrefixQuery.newBuilder().addAllPrefixes(prefixes)))
        .thenApply(responses ->
            responses.stream()
                .flatMap(response -> response.getDeadLetterBytesMap().entrySet().stream())
                .collect(Collectors.toMap(Map.Entry::getKey, Map.Entry::getValue, Long::sum)))
        // Tolerate leaders that run version 1.1, which cannot report dead-letter bytes.
        .exceptionallyCompose(failure ->
            BrokerException.reasonOf(failure) == Reason.MALFORMED_REQUEST
                ? completedFuture(Map.of())
                : failedFuture(failure));
  }

  /** Returns the messages that have a failed attempt, sorted like {@link #deadLetters}. */
  public CompletableFuture<List<Retry>> retries(Group group, SubjectId after, int limit) {
    return mergedPage(
        group,
        about(group).setRetries(page(after, limit)),
        GroupResponse::getRetriesList,
        bySubjectAndId(Retry::getSubjectBytes, Retry::getId),
        limit);
  }

  /** Merges the first page of items across all shards, with at most two pages in memory. */
  private <T> CompletableFuture<List<T>> mergedPage(
      Group group,
      GroupRequest.Builder request,
      Function<GroupResponse, List<T>> items,
      Comparator<T> order,
      int limit) {
    return listing(
        tenantOf(group),
        layout -> {
          List<T> page = new ArrayList<>();
          return askInTurn(
                  layout,
                  request,
                  (shard, response) -> {
                    page.addAll(items.apply(response));
                    page.sort(order);
                    page.subList(Math.min(limit, page.size()), page.size()).clear();
                  })
              .thenApply(done -> page);
        });
  }

  private <T> CompletableFuture<T> listing(
      String lane, Function<Layout, CompletableFuture<T>> read) {
    return listings.compose(lane, () -> leaders.shards().withLayout(read));
  }

  private String tenantOf(Group group) {
    return group.tenant(leaders.shards().get(SHARD).tenants());
  }

  /** Queries the shards sequentially, so that memory does not grow with the number of shards. */
  private CompletableFuture<Void> askInTurn(
      Layout layout, GroupRequest.Builder request, BiConsumer<Integer, GroupResponse> consumer) {
    CompletableFuture<Void> all = completedFuture(null);
    for (int i = 0; i < layout.count(); i++) {
      int shard = i;
      all =
          all.thenCompose(done -> leaders.ask(shard, layout, request))
              .thenAccept(response -> consumer.accept(shard, response));
    }
    return all;
  }

  private static PageQuery.Builder page(SubjectId after, int limit) {
    return PageQuery.newBuilder().setAfter(after).setLimit(limit);
  }

  private static <T> Comparator<T> bySubjectAndId(
      Function<T, ByteString> subject, ToLongFunction<T> id) {
    return Comparator.comparing(subject, ByteString.unsignedLexicographicalComparator())
        .thenComparingLong(id);
  }

  /** Describes a group's workers in name order, including their leases in all shards. */
  public CompletableFuture<List<WorkerDescription>> workers(Group group, int limit) {
    return listing(tenantOf(group), layout -> askAll(() -> about(group).setWorkers(true), layout))
        .thenApply(replies ->
            replies.stream()
                .flatMap(reply -> reply.getWorkersMap().entrySet().stream())
                .collect(
                    Collectors.toMap(Map.Entry::getKey, Map.Entry::getValue, GroupService::joined))
                .values()
                .stream()
                .sorted(Comparator.comparing(WorkerDescription::getName))
                .limit(limit)
                .toList());
  }

  private static WorkerDescription joined(WorkerDescription one, WorkerDescription other) {
    return one.toBuilder()
        .setConnected(one.getConnected() || other.getConnected())
        .setInFlight(one.getInFlight() + other.getInFlight())
        .setStuckHandlers(Math.max(one.getStuckHandlers(), other.getStuckHandlers()))
        .clearHeld()
        .addAllHeld(
            Stream.concat(one.getHeldList().stream(), other.getHeldList().stream())
                .sorted(Comparator.comparingLong(HeldMessage::getHeldMillis).reversed())
                .toList())
        .build();
  }

  /**
   * Returns each selected group's position in the given subject, ordered by group. Groups that do
   * not match the subject are omitted.
   */
  public CompletableFuture<List<Position>> positions(Subject subject, Predicate<Group> wanted) {
    return listings
        .compose(
            leaders.shards().get(SHARD).tenants().nameOf(subject),
            () -> leaders.ask(subject, GroupRequest.newBuilder().setPositions(subject.name())))
        .thenApply(reply -> {
          Set<String> names =
              groupsIn(reply).filter(wanted).map(Group::name).collect(Collectors.toSet());
          return reply.getPositionsList().stream()
              .filter(position -> names.contains(position.getGroup()))
              .sorted(Comparator.comparing(Position::getGroup))
              .toList();
        });
  }

  public CompletableFuture<Optional<DeadLetter>> deadLetter(Group group, Subject subject, long id) {
    return listings
        .compose(
            tenantOf(group),
            () ->
                leaders.ask(
                    subject,
                    about(group)
                        .setDeadLetter(
                            SubjectId.newBuilder().setSubject(subject.name()).setId(id))))
        .thenApply(
            reply -> reply.getDeadLettersList().stream().findFirst().map(GroupFormat::toApi));
  }

  private static GroupRequest.Builder getRequest(String name, boolean measure) {
    return GroupRequest.newBuilder()
        .setGroup(name)
        .setGet(GetGroupQuery.newBuilder().setMeasure(measure));
  }

  private static GroupRequest.Builder listRequest(String afterName, int limit) {
    return GroupRequest.newBuilder()
        .setList(ListGroupsQuery.newBuilder().setAfterName(afterName).setLimit(limit));
  }

  private static GroupRequest.Builder about(Group group) {
    return GroupRequest.newBuilder().setGroup(group.name()).setGroupId(group.id());
  }

  private CompletableFuture<List<GroupResponse>> askAll(Supplier<GroupRequest.Builder> request) {
    return leaders.shards().withLayout(layout -> askAll(request, layout));
  }

  private CompletableFuture<List<GroupResponse>> askAll(
      Supplier<GroupRequest.Builder> request, Layout layout) {
    List<CompletableFuture<GroupResponse>> replies =
        IntStream.range(0, layout.count())
            .mapToObj(shard -> leaders.ask(shard, layout, request.get()))
            .toList();
    return CompletableFuture.allOf(replies.toArray(CompletableFuture[]::new))
        .thenApply(done -> replies.stream().map(CompletableFuture::join).toList());
  }

  /** Returns the number of shards to which each worker is linked. */
  public int shardCount() {
    return leaders.shards().layout().count();
  }
}
