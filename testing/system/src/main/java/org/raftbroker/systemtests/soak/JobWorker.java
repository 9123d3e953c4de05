package org.raftbroker.systemtests.soak;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Path;
import java.time.Duration;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.Worker;
import org.raftbroker.client.WorkerOptions;
import org.raftbroker.systemtests.cluster.ClientAccess;

/** A worker that marks jobs as done, in a process that exits when stdin is closed. */
public final class JobWorker {
  private static final int CONCURRENCY = 128;

  private JobWorker() {}

  public static Process start(Path board, ClientAccess access, Path log) throws IOException {
    return new ProcessBuilder(
            Path.of(System.getProperty("java.home"), "bin", "java").toString(),
            "-Xmx128m",
            "-XX:+UseSerialGC",
            "-XX:TieredStopAtLevel=1",
            "-cp",
            System.getProperty("java.class.path"),
            JobWorker.class.getName(),
            board.toString(),
            access.toArgument())
        .redirectErrorStream(true)
        .redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()))
        .start();
  }

  public static void main(String[] args) throws IOException, InterruptedException {
    JobBoard board = new JobBoard(Path.of(args[0]));
    try (BrokerClient broker = ClientAccess.parse(args[1]).connect();
        Worker worker =
            broker.consume(
                WorkerOptions.of(Jobs.GROUP).withConcurrency(CONCURRENCY),
                delivery -> {
                  if (board.isFailing()) {
                    // Retry explicitly instead of throwing, because the client would log every
                    // exception.
                    delivery.retry(Duration.ZERO, "the database is down");
                  } else {
                    board.markDone(Jobs.number(delivery.message().getBody()));
                  }
                })) {
      System.in.transferTo(OutputStream.nullOutputStream());
      worker.drain();
    }
  }
}
