import com.google.protobuf.ByteString;
import io.grpc.TlsChannelCredentials;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.client.ClientEvent;
import org.raftbroker.client.Publisher;
import org.raftbroker.client.StartAt;
import org.raftbroker.client.Subscription;
import org.raftbroker.client.SubscriptionOptions;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.admin.SubjectDescription;
import org.raftbroker.proto.admin.SubjectSettings;

/** Lets the tests use the client. Their class ClientDriver defines the commands. */
final class Driver {
  private final ThreadLocal<Map<String, String>> trace = ThreadLocal.withInitial(Map::of);
  private BrokerClient client;
  private Thread subscriber;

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
        subscriber = new Thread(() -> receive(words[1], Long.parseLong(words[2])));
        subscriber.start();
      }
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
      builder
          .token(() -> read(Path.of(secrets, "token")))
          .credentials(
              TlsChannelCredentials.newBuilder()
                  .trustManager(new File(secrets, "ca.crt"))
                  .keyManager(new File(secrets, "tls.crt"), new File(secrets, "tls.key"))
                  .build());
    }
    client = builder.build();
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

  private void receive(String subject, long from) {
    StartAt start = from == 0 ? StartAt.newMessages() : StartAt.id(from);
    try (Subscription frames =
        client.subscribe(SubscriptionOptions.of(subject).startingAt(start).withProgress())) {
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
