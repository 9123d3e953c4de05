package org.raftbroker.systemtests.workers;

import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.client.Delivery;
import org.raftbroker.client.MessageHandler;
import org.raftbroker.client.Worker;
import org.raftbroker.client.WorkerListener;
import org.raftbroker.client.WorkerOptions;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.Settlement;
import org.raftbroker.systemtests.cluster.ClientAccess;

/**
 * A worker in a process that can be killed. It writes each event to a file before continuing, so
 * that the file is complete. The process exits when stdin is closed.
 */
public final class WorkerProcess implements AutoCloseable {
  /** The body of a message that always fails. */
  public static final String POISON = "poison";

  private static final int CONCURRENCY = 8;

  private final int number;
  private final Path file;
  private final Process process;
  private long killedNanos;

  /**
   * Starts the process.
   *
   * @param jdbcUrl the database that {@link ExactlyOnce} writes to; empty for a handler that does
   *     nothing
   */
  public WorkerProcess(int number, Path directory, String group, String jdbcUrl, List<String> nodes)
      throws IOException {
    this(number, directory, group, jdbcUrl, new ClientAccess(nodes, null));
  }

  /** Starts the process for a cluster that may require TLS. */
  public WorkerProcess(
      int number, Path directory, String group, String jdbcUrl, ClientAccess access)
      throws IOException {
    this.number = number;
    this.file = Files.createFile(directory.resolve("worker-" + number + ".events"));
    this.process =
        new ProcessBuilder(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-Xmx96m",
                "-XX:+UseSerialGC",
                "-XX:TieredStopAtLevel=1",
                "-cp",
                System.getProperty("java.class.path"),
                WorkerProcess.class.getName(),
                Integer.toString(number),
                file.toString(),
                group,
                jdbcUrl,
                access.toArgument())
            .redirectErrorStream(true)
            .redirectOutput(directory.resolve("worker-" + number + ".log").toFile())
            .start();
  }

  /** Kills the process with SIGKILL. */
  @Override
  public void close() {
    if (killedNanos == 0) {
      process.destroyForcibly().onExit().join();
      killedNanos = System.nanoTime();
    }
  }

  /** Returns the recorded events. Call after the process has been killed. */
  public List<WorkEvent> events() throws IOException {
    String text = Files.readString(file);
    return Stream.concat(
            text.substring(0, text.lastIndexOf('\n') + 1).lines().map(WorkEvent::parse),
            Stream.of(new WorkEvent(killedNanos, number, WorkEvent.Kind.KILLED, "", 0, 0)))
        .toList();
  }

  public static void main(String[] args) throws IOException, InterruptedException {
    MessageHandler effect = args[3].isEmpty() ? delivery -> {} : new ExactlyOnce(args[3]);
    try (FileOutputStream file = new FileOutputStream(args[1], true);
        BrokerClient broker = ClientAccess.parse(args[4]).connect()) {
      Recorder recorder = new Recorder(Integer.parseInt(args[0]), file, effect);
      try (Worker worker =
          broker.consume(
              WorkerOptions.of(args[2]).withConcurrency(CONCURRENCY).listenedToBy(recorder),
              recorder)) {
        System.in.transferTo(OutputStream.nullOutputStream());
        worker.drain();
      }
    }
  }

  private record Recorder(int worker, OutputStream file, MessageHandler effect)
      implements MessageHandler, WorkerListener {
    @Override
    public void handle(Delivery delivery) throws Exception {
      write(WorkEvent.Kind.BEGAN, delivery.lease());
      if (delivery.message().getBody().toStringUtf8().equals(POISON)) {
        throw new IllegalArgumentException(POISON);
      }
      effect.handle(delivery);
      write(WorkEvent.Kind.SUCCEEDED, delivery.lease());
    }

    @Override
    public void failed(Delivery delivery, Throwable failure) {
      System.err.println(delivery + ": " + failure);
      write(WorkEvent.Kind.FAILED, delivery.lease());
    }

    @Override
    public void settled(
        Settlement settlement, @Nullable BrokerClientException rejection, boolean repeated) {
      if (rejection == null && settlement.getAction() == Settlement.Action.ACK) {
        write(WorkEvent.Kind.SETTLED, settlement.getLease());
      }
    }

    private void write(WorkEvent.Kind kind, Lease lease) {
      try {
        file.write(
            new WorkEvent(
                    System.nanoTime(),
                    worker,
                    kind,
                    lease.getSubject(),
                    lease.getId(),
                    lease.getAttempt())
                .line()
                .getBytes(StandardCharsets.UTF_8));
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }
  }
}
