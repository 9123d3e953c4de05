package org.raftbroker.systemtests.comparison;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.awaitility.Awaitility;
import org.raftbroker.localservers.PortBlock;

/**
 * Kafka with one topic and one partition; subjects are used as record keys. Each server is both
 * broker and controller, with the heap size and the garbage collector of Kafka's own launcher.
 */
final class KafkaServers implements Servers {
  private static final String VERSION = "4.4.0";
  private static final Path LIBRARIES = Programs.path("target/kafka-" + VERSION);
  private static final String TOPIC = "comparison";
  private static final Duration START_TIMEOUT = Duration.ofMinutes(2);

  private final PortBlock ports = PortBlock.reserve();
  private final ServerProcesses processes;
  private final List<KafkaProducer<String, byte[]>> producers = new ArrayList<>();

  KafkaServers(Path directory, List<String> prefix) throws IOException, InterruptedException {
    processes = new ServerProcesses(prefix);
    String cluster = Uuid.randomUuid().toString();
    for (int n = 0; n < COUNT; n++) {
      Path config =
          Files.writeString(directory.resolve("n" + n + ".properties"), config(n, directory));
      Path log = directory.resolve("n" + n + ".log");
      Process format =
          new ProcessBuilder(
                  java("kafka.tools.StorageTool", "format", "-t", cluster, "-c", config.toString()))
              .redirectErrorStream(true)
              .redirectOutput(log.toFile())
              .start();
      if (format.waitFor() != 0) {
        throw new IllegalStateException("Kafka cannot format its disk:\n" + Files.readString(log));
      }
      processes.start(log, java("kafka.Kafka", config.toString()));
    }
    try (Admin admin = Admin.create(Map.of("bootstrap.servers", servers()))) {
      Awaitility.await("Kafka has all its servers; its logs are in " + directory)
          .atMost(START_TIMEOUT)
          .ignoreExceptions()
          .until(() -> admin.describeCluster().nodes().get().size() == COUNT);
      admin
          .createTopics(List.of(new NewTopic(TOPIC, 1, (short) COUNT)))
          .all()
          .toCompletionStage()
          .toCompletableFuture()
          .orTimeout(START_TIMEOUT.toSeconds(), TimeUnit.SECONDS)
          .join();
    }
  }

  /**
   * Installs Kafka if necessary, and returns the missing prerequisite; empty if Kafka is installed.
   */
  static Optional<String> prepare() throws InterruptedException {
    List<String> command =
        List.of(
            "mvn",
            "-q",
            "-B",
            "-ntp",
            "-f",
            Programs.path("kafka/pom.xml").toString(),
            "-Dkafka.version=" + VERSION,
            "-Dkafka.directory=" + LIBRARIES,
            "package");
    return Programs.install(LIBRARIES, Map.of(), command)
        ? Optional.empty()
        : Optional.of("Maven, to install it");
  }

  private static List<String> java(String... arguments) {
    List<String> command = new ArrayList<>();
    command.add(Programs.serverJava());
    command.addAll(
        List.of(
            "-Xms1g",
            "-Xmx1g",
            "-XX:+UseG1GC",
            "-XX:MaxGCPauseMillis=20",
            "-XX:InitiatingHeapOccupancyPercent=35",
            "-cp",
            LIBRARIES + "/*"));
    command.addAll(List.of(arguments));
    return command;
  }

  private String config(int server, Path directory) {
    String voters =
        IntStream.range(0, COUNT)
            .mapToObj(n -> n + "@127.0.0.1:" + controllerPort(n))
            .collect(Collectors.joining(","));
    return """
    process.roles=broker,controller
    node.id=%d
    controller.quorum.voters=%s
    listeners=PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d
    controller.listener.names=CONTROLLER
    log.dirs=%s
    min.insync.replicas=2
    """
        .formatted(
            server, voters, port(server), controllerPort(server), directory.resolve("n" + server));
  }

  private int port(int server) {
    return ports.port(1 + server);
  }

  private int controllerPort(int server) {
    return ports.port(1 + COUNT + server);
  }

  private String servers() {
    return IntStream.range(0, COUNT)
        .mapToObj(n -> "127.0.0.1:" + port(n))
        .collect(Collectors.joining(","));
  }

  @Override
  public String version() {
    return VERSION;
  }

  @Override
  public List<Long> pids() {
    return processes.pids();
  }

  @Override
  public Publishing publisher() {
    KafkaProducer<String, byte[]> producer =
        new KafkaProducer<>(
            // Disable the client's default 5 ms batching delay.
            Map.of("bootstrap.servers", servers(), "linger.ms", 0),
            new StringSerializer(),
            new ByteArraySerializer());
    producers.add(producer);
    return (subject, body, key) -> send(producer, subject, body);
  }

  private static CompletableFuture<?> send(
      KafkaProducer<String, byte[]> producer, String subject, byte[] body) {
    CompletableFuture<Long> offset = new CompletableFuture<>();
    var unused =
        producer.send(
            new ProducerRecord<>(TOPIC, subject, body),
            (stored, failure) -> {
              if (failure == null) {
                offset.complete(stored.offset());
              } else {
                offset.completeExceptionally(failure);
              }
            });
    return offset;
  }

  /**
   * Returns a publisher. The client always sends to the partition leader, regardless of its
   * bootstrap server.
   */
  @Override
  public Publishing caller(int server) {
    return publisher();
  }

  @Override
  public Subscriber subscribe(int server, String subject, Runnable onMessage) {
    KafkaConsumer<String, byte[]> consumer =
        new KafkaConsumer<>(
            Map.of("bootstrap.servers", servers()),
            new StringDeserializer(),
            new ByteArrayDeserializer());
    List<TopicPartition> partition = List.of(new TopicPartition(TOPIC, 0));
    consumer.assign(partition);
    consumer.seekToEnd(partition);
    // resolves the end offset now, not at the first read
    long unused = consumer.position(partition.get(0));
    new Thread(() -> read(consumer, subject, onMessage)).start();
    return consumer::wakeup;
  }

  private static void read(
      KafkaConsumer<String, byte[]> consumer, String subject, Runnable onMessage) {
    try (consumer) {
      while (true) {
        for (ConsumerRecord<String, byte[]> message : consumer.poll(START_TIMEOUT)) {
          if (message.key().equals(subject)) {
            onMessage.run();
          }
        }
      }
    } catch (WakeupException closed) {
      // The subscriber was closed.
    }
  }

  @Override
  public void close() {
    producers.forEach(KafkaProducer::close);
    processes.close();
    ports.close();
  }
}
