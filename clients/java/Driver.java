import com.google.protobuf.ByteString;
import io.grpc.TlsChannelCredentials;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.client.ClientEvent;
import org.raftbroker.client.Delivery;
import org.raftbroker.client.Groups;
import org.raftbroker.client.Publisher;
import org.raftbroker.client.ReadOptions;
import org.raftbroker.client.ReceivedMessage;
import org.raftbroker.client.Retention;
import org.raftbroker.client.StartAt;
import org.raftbroker.client.Subscription;
import org.raftbroker.client.SubscriptionListener;
import org.raftbroker.client.SubscriptionOptions;
import org.raftbroker.client.WorkerListener;
import org.raftbroker.client.WorkerOptions;
import org.raftbroker.proto.GroupStatus;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.GroupStart;
import org.raftbroker.proto.admin.RetentionPolicy;
import org.raftbroker.proto.admin.SubjectDescription;
import org.raftbroker.proto.admin.SubjectSettings;

/** Exposes the client to the system tests. Their ClientDriver class defines the commands. */
final class Driver {
  private final ThreadLocal<Map<String, String>> trace = ThreadLocal.withInitial(Map::of);
  private final AtomicBoolean released = new AtomicBoolean();
  private final Semaphore freed = new Semaphore(0);
  private List<ReceivedMessage> received;
  private BrokerClient client;
  private Thread subscriber;
  private Publisher tracked;

  public static void main(String[] args) throws Exception {
    Driver driver = new Driver();
    for (Scanner lines = new Scanner(System.in); lines.hasNextLine(); ) {
      try {
        Object answer = driver.run(lines.nextLine().split(" ", -1));
        say("answer", answer instanceof CompletableFuture<?> future ? future.join() : answer);
      } catch (CompletionException | BrokerClientException | IllegalArgumentException e) {
        fail("answer", e instanceof CompletionException ? e.getCause() : e);
      }
    }
  }

  private Object run(String... words) throws Exception {
    switch (words[0]) {
      case "connect" -> connect(words[1], Long.parseLong(words[2]), words[3]);
      case "close" -> client.close();
      case "trace" -> trace.set(Map.of("traceparent", words[1]));
      case "subscribe" -> {
        subscriber = new Thread(() -> subscribe(words[1], Long.parseLong(words[2])));
        subscriber.start();
      }
      case "consume" ->
          consume(words[1], Integer.parseInt(words[2]), millis(words[3]), millis(words[4]));
      case "forget" -> forget(words[1], Integer.parseInt(words[2]), words[3]);
      case "track" -> track(words[1], words[2], Integer.parseInt(words[3]));
      case "fire" -> {
        for (int body = 1; body <= Integer.parseInt(words[2]); body++) {
          client.publish(words[1], ByteString.copyFromUtf8("" + body));
        }
      }
      case "start" -> {
        ByteString body = ByteString.copyFrom(new byte[Integer.parseInt(words[3])]);
        for (int i = 0; i < Integer.parseInt(words[2]); i++) {
          client
              .publish(words[1], body)
              .whenComplete((id, e) -> say("finished", words[1], e == null));
        }
      }
      case "ungroup" -> client.groups().delete(words[1]).join();
      case "unsubscribe" -> {
        subscriber.interrupt();
        subscriber.join();
      }
      default -> {
        return call(words[1], words);
      }
    }
    return "ok";
  }

  private Object call(String subject, String... words) throws InterruptedException {
    return switch (words[0]) {
      case "publish" ->
          client.publish(
              PublishRequest.newBuilder()
                  .setSubject(subject)
                  .setBody(ByteString.copyFromUtf8(words[2]))
                  .setIdempotencyKey(words[3])
                  .setExpirationSeconds(Integer.parseInt(words[4]) / 1000)
                  .build());
      case "cancel" -> client.publish(subject, ByteString.EMPTY).cancel(true);
      case "stream" -> stream(subject, Integer.parseInt(words[2]));
      case "pipe" -> pipe(subject, words[2]);
      case "awkward" -> awkward(subject);
      case "fetch" ->
          client
              .fetch(subject, Long.parseLong(words[2]))
              .thenApply(found -> text(found) + " " + found.getHeadersOrDefault("traceparent", ""));
      case "broadcast" ->
          client.broadcast(subject, ByteString.copyFromUtf8(words[2])).join().getReached();
      case "reserve" -> client.reserve(subject, Integer.parseInt(words[2]));
      case "create" -> text(client.subjects().create(subject, keeping(words[2])).join());
      case "update" -> text(client.subjects().update(subject, keeping(words[2])).join());
      case "describe" -> text(client.subjects().describe(subject).join());
      case "list" -> join(",", client.subjects().list(subject).map(SubjectDescription::getSubject));
      case "purge" -> client.subjects().purge(subject, Long.parseLong(words[2]));
      case "delete" -> client.subjects().delete(subject);
      case "append" -> append(subject, words[2], words[3], words[4]);
      case "mix" -> mix(subject, Integer.parseInt(words[2]), Integer.parseInt(words[3]));
      case "read" -> read(subject, Long.parseLong(words[2]));
      case "last" -> client.last(subject).join().map(Driver::text).orElse("none");
      case "head" -> client.head(subject).join().lastId();
      case "skim" -> skim(subject);
      case "conditional" ->
          conditional(subject, Long.parseLong(words[2]), Long.parseLong(words[3]));
      case "resume" -> resume(subject);
      case "group" ->
          client
              .groups()
              .create(subject, GroupSettings.newBuilder().addSubjects(words[2]).build())
              .join()
              .getName();
      case "backlog" -> client.groups().describe(subject).join().getBacklog();
      case "receive" ->
          receive(subject, Integer.parseInt(words[2]), millis(words[3]), millis(words[4]));
      case "settle" -> settle(received.get(Integer.parseInt(words[1])), words[2]);
      case "inspect" -> inspect(subject, words[2]);
      case "repair" -> repair(subject, words[2]);
      case "retain" -> retain(subject);
      default -> throw new UnsupportedOperationException(words[0]);
    };
  }

  private void connect(String addresses, long millis, String secrets) throws IOException {
    trace.remove();
    BrokerClient.Builder builder =
        BrokerClient.builder(addresses.split(","))
            .timeout(Duration.ofMillis(millis))
            .inject(headers -> headers.putAll(trace.get()))
            .observe(Driver::observe);
    if (!secrets.isEmpty()) {
      if (Files.exists(Path.of(secrets, "token"))) {
        builder.token(() -> read(Path.of(secrets, "token")));
      }
      builder.reloadingCredentials(() ->
          TlsChannelCredentials.newBuilder()
              .trustManager(new File(secrets, "ca.crt"))
              .keyManager(new File(secrets, "tls.crt"), new File(secrets, "tls.key"))
              .build());
    }
    client = builder.build();
    tracked = client.publisher();
  }

  private void track(String subject, String tag, int padding) throws InterruptedException {
    tracked
        .publish(subject, ByteString.copyFromUtf8(tag + " ".repeat(padding)))
        .whenComplete((id, e) ->
            say(
                "tracked",
                subject,
                tag,
                e == null
                    ? "stored"
                    : (((BrokerClientException) e).isOutage() ? "unknown " : "rejected ")
                        + e.getMessage()));
  }

  private String stream(String subject, int count) throws InterruptedException {
    List<CompletableFuture<Long>> ids = new ArrayList<>();
    try (Publisher publisher = client.publisher()) {
      for (int body = 1; body <= count; body++) {
        ids.add(publisher.publish(subject, ByteString.copyFromUtf8("" + body)));
      }
      return join(",", ids.stream().map(CompletableFuture::join));
    }
  }

  private long pipe(String subject, String body) throws InterruptedException {
    try (Publisher publisher = client.publisher()) {
      return publisher.publish(subject, ByteString.copyFromUtf8(body)).join();
    }
  }

  private void forget(String subject, int count, String ending) throws InterruptedException {
    Publisher publisher = client.publisher();
    for (int i = 0; i < count; i++) {
      publisher.publish(subject, ByteString.EMPTY);
    }
    switch (ending) {
      case "flush" -> publisher.flush();
      case "close" -> publisher.close();
      default -> client.close();
    }
  }

  private String awkward(String subject) {
    String half = "" + Character.MIN_SURROGATE;
    var valid = PublishRequest.newBuilder().setSubject(subject);
    for (var message :
        List.of(valid.clone().setIdempotencyKey(half), valid.putHeaders("h", half))) {
      try {
        return "accepted " + client.publish(message.build()).join();
      } catch (IllegalArgumentException refused) {
        System.err.println(refused.getMessage());
      }
    }
    var text = ByteString.copyFromUtf8("abcd");
    client.publish(valid.setBody(text).putHeaders("h", "v").build()).join();
    return "ok";
  }

  private Object append(String subject, String texts, String key, String lastId) {
    try {
      return startAppend(subject, texts, key, lastId).join();
    } catch (CompletionException e) {
      if (e.getCause() instanceof BrokerClientException failure && failure.lastId().isPresent()) {
        return "conflict " + failure.lastId().orElseThrow();
      }
      throw e;
    }
  }

  private CompletableFuture<Long> startAppend(
      String subject, String texts, String key, String lastId) {
    if (key.isEmpty() && !texts.contains("=")) {
      List<ByteString> bodies =
          Stream.of(texts.split(",", -1)).map(ByteString::copyFromUtf8).toList();
      return lastId.isEmpty()
          ? client.append(subject, bodies)
          : client.append(subject, Long.parseLong(lastId), bodies);
    }
    var request = PublishRequest.newBuilder().setIdempotencyKey(key);
    if (!lastId.isEmpty()) {
      request.setExpectedLastId(Long.parseLong(lastId));
    }
    var append = request.getAppendBuilder().setSubject(subject);
    for (String text : texts.split(",", -1)) {
      String[] parts = text.split("=", -1);
      var message = append.addMessagesBuilder().setBody(ByteString.copyFromUtf8(parts[0]));
      if (parts.length > 1) {
        message.putHeaders("h", parts[1]);
      }
    }
    return client.publish(request.build());
  }

  private long mix(String subject, int rounds, int size) {
    List<CompletableFuture<Long>> calls = new ArrayList<>();
    for (int first = 1; first < rounds * (size + 1); first += size + 1) {
      List<ByteString> bodies =
          IntStream.rangeClosed(first, first + size)
              .mapToObj(body -> ByteString.copyFromUtf8("" + body))
              .toList();
      calls.add(client.append(subject, bodies.subList(0, size)));
      calls.add(client.publish(subject, bodies.get(size)));
    }
    return calls.stream().map(CompletableFuture::join).toList().get(calls.size() - 2);
  }

  private String conditional(String subject, long lastId, long millis) throws InterruptedException {
    PublishRequest request =
        PublishRequest.newBuilder()
            .setSubject(subject)
            .setExpectedLastId(lastId)
            .setDeliverAfterMillis(millis)
            .build();
    MessageResponse message = client.fetch(subject, client.publish(request).join()).join();
    try (Publisher publisher = client.publisher()) {
      Throwable refusal = publisher.publish(request).handle((id, failure) -> failure).join();
      long delay = message.getDeliverAtMillis() - message.getPublishedAtMillis();
      return delay + " " + ((BrokerClientException) refusal).lastId().orElseThrow();
    }
  }

  private String read(String subject, long from) throws InterruptedException {
    try (Stream<MessageResponse> messages =
        from == 0 ? client.read(subject) : client.read(subject, StartAt.id(from))) {
      return join(",", messages.map(MessageResponse::getId));
    }
  }

  private String skim(String subject) throws InterruptedException {
    List<Object> seen = new ArrayList<>();
    ReadOptions options = ReadOptions.from(StartAt.id(1)).skippingRemoved();
    try (var messages = client.read(subject, options.withOnEnd(id -> seen.add("end " + id)))) {
      messages.forEach(message -> seen.add(message.getId()));
    }
    return join(",", seen.stream());
  }

  private String resume(String pattern) throws InterruptedException {
    MessageResponse first = first(pattern, StartAt.earliest());
    MessageResponse second = first(pattern, StartAt.position(first.getPosition()));
    return first.getSubject() + " " + second.getSubject();
  }

  private MessageResponse first(String subject, StartAt start) throws InterruptedException {
    try (Subscription messages = client.subscribe(subject, start)) {
      return messages.next();
    }
  }

  private String receive(String group, int max, Duration wait, Duration lease)
      throws InterruptedException {
    received = client.receive(group, max, wait, lease);
    return join(
        ",", received.stream().map(m -> text(m.message()) + " " + m.attempt() + m.lastFailure()));
  }

  private static String settle(ReceivedMessage message, String action) {
    (switch (action) {
          case "ack" -> message.ack();
          case "retry" -> message.retry(Duration.ofMillis(1), "later");
          case "release" -> message.release(Duration.ZERO);
          case "extend" -> message.extend(Duration.ofMinutes(1));
          default -> message.deadLetter("hopeless");
        })
        .join();
    return "ok";
  }

  private String inspect(String group, String subject) {
    Groups groups = client.groups();
    return String.join(
        " ",
        "" + groups.list().anyMatch(found -> found.getName().equals(group)),
        "" + groups.workers(group).join().stream().mapToLong(found -> found.getInFlight()).sum(),
        join(",", groups.retries(group).map(found -> found.getLastFailure())),
        join(",", groups.positions(subject).join().stream().map(found -> found.getNextId())));
  }

  private String repair(String group, String subject) {
    Groups groups = client.groups();
    var attempts = GroupSettings.newBuilder().setMaxAttempts(7).build();
    var now = GroupStart.newBuilder().setNow(true).build();
    List<Object> results = new ArrayList<>();
    results.add(groups.pause(group).join().getSettings().getPaused());
    results.add(groups.update(group, attempts).join().getSettings().getMaxAttempts());
    results.add(join(",", groups.deadLetters(group).map(found -> found.getId())));
    results.add(groups.readDeadLetter(group, subject, 1).join().getBody().toStringUtf8());
    results.add(groups.resendDeadLetter(group, subject, 1).join());
    groups.dropDeadLetter(group, subject, 2).join();
    groups.seek(group, now).join();
    groups.seek(group, subject, 2).join();
    results.add(groups.resume(group).join().getSettings().getPaused());
    return join(" ", results.stream());
  }

  private String retain(String pattern) {
    Retention retention = client.retention();
    var policy = RetentionPolicy.newBuilder().setSubjects(pattern).setLimits(keeping("1")).build();
    long removed = retention.dryRun(policy).join().getRemovedMessages();
    int before = retention.list().join().size();
    retention.set(policy).join();
    int added = retention.list().join().size() - before;
    retention.delete(pattern).join();
    return removed + " " + added + " " + (retention.list().join().size() - before);
  }

  private void consume(String group, int concurrency, Duration drain, Duration handler)
      throws InterruptedException {
    WorkerListener listener =
        new WorkerListener() {
          @Override
          public void status(GroupStatus status) {
            say("idle", status.getIdleBecauseValue());
          }
        };
    var options = WorkerOptions.of(group).withConcurrency(concurrency).listenedToBy(listener);
    client
        .consume(
            options.withDrainTimeout(drain).withHandlerTimeout(handler),
            delivery -> handle(group, delivery))
        .await();
  }

  private void handle(String group, Delivery delivery) throws InterruptedException {
    MessageResponse message = delivery.message();
    say(
        "handling",
        message.getSubject(),
        message.getId(),
        delivery.attempt(),
        delivery.lastFailure());
    switch (message.getBody().toStringUtf8()) {
      case "fail" -> {
        if (delivery.attempt() == 2) {
          throw new StackOverflowError("boom");
        }
        throw new IllegalStateException("boom");
      }
      case "choose" -> {
        if (delivery.attempt() > 1) {
          delivery.deadLetter("hopeless");
        } else if (released.getAndSet(true)) {
          delivery.retry(Duration.ofMillis(1), "later");
        } else {
          delivery.release(Duration.ZERO);
        }
      }
      case "hold" -> first(group, StartAt.earliest());
      case "close" -> {
        new Thread(client::close).start();
        first(group, StartAt.earliest());
      }
      case "hang" -> {
        if (delivery.attempt() == 1) {
          Thread.sleep(Long.MAX_VALUE); // until the worker interrupts the handler
        }
      }
      case "stuck" -> {
        try {
          Thread.sleep(Long.MAX_VALUE); // until the worker interrupts the handler
        } catch (InterruptedException e) {
          say("stopped", delivery.isLost());
        }
        freed.acquireUninterruptibly();
      }
      case "forever" -> new Semaphore(0).acquireUninterruptibly();
      case "forward" -> {
        trace.set(message.getHeadersMap());
        client.publish(group, ByteString.copyFromUtf8("forwarded")).join();
      }
      case "free" -> freed.release();
      default -> {}
    }
  }

  private void subscribe(String subject, long from) {
    StartAt start = from == 0 ? StartAt.newMessages() : StartAt.id(from);
    SubscriptionOptions options = SubscriptionOptions.of(subject).startingAt(start).withProgress();
    SubscriptionListener listener =
        new SubscriptionListener() {
          @Override
          public void caughtUp() {
            say("caught-up", subject);
          }

          @Override
          public void rolledBack(String subscribed, Instant recoveryPoint) {
            if (subject.startsWith("handled.")) {
              say("rollback", subscribed, recoveryPoint.toEpochMilli());
            } else {
              SubscriptionListener.super.rolledBack(subscribed, recoveryPoint);
            }
          }
        };
    try (Subscription frames = client.subscribe(options.listenedToBy(listener))) {
      while (true) {
        MessageResponse frame = frames.next();
        say(
            frame.hasProgress()
                ? "progress " + frame.getProgress().getHeadId()
                : "received " + text(frame));
      }
    } catch (BrokerClientException e) {
      fail("ended", e);
    } catch (InterruptedException unsubscribed) {
      Thread.currentThread().interrupt();
    }
  }

  private static void observe(ClientEvent e) {
    say("event", e.method(), e.node(), e.count(), !e.duration().isZero(), e.failure() == null);
  }

  private static Duration millis(String text) {
    return Duration.ofMillis(Long.parseLong(text));
  }

  private static SubjectSettings keeping(String messages) {
    return SubjectSettings.newBuilder().setMaxMessages(Long.parseLong(messages)).build();
  }

  private static String text(SubjectDescription subject) {
    return subject.getLastId() + " " + subject.getSettings().getMaxMessages();
  }

  private static String text(MessageResponse message) {
    return message.getId() + " " + message.getBody().toStringUtf8();
  }

  private static String read(Path file) {
    try {
      return Files.readString(file);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static void fail(String what, Throwable why) {
    say(what, "error", why instanceof BrokerClientException e ? e.reason() : "", why.getMessage());
  }

  private static void say(Object... words) {
    System.out.println(join(" ", Stream.of(words)));
  }

  private static String join(String separator, Stream<?> words) {
    return words.map(String::valueOf).collect(Collectors.joining(separator));
  }
}
