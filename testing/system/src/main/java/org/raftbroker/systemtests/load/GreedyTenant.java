package org.raftbroker.systemtests.load;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.protobuf.ByteString;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.Writer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.BrokerClientException;

/**
 * A publisher that ignores its quota. It has its own JVM, so that its garbage collection and its
 * threads do not delay the client that is measured. The process exits when stdin is closed. Not
 * thread-safe.
 */
public final class GreedyTenant implements AutoCloseable {
  private final Writer orders;
  private final BufferedReader reports;

  /** Starts the process. */
  public GreedyTenant(String node, String subject) throws IOException {
    Process process =
        new ProcessBuilder(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-Xmx512m",
                "-cp",
                System.getProperty("java.class.path"),
                GreedyTenant.class.getName(),
                node,
                subject)
            .redirectError(ProcessBuilder.Redirect.INHERIT)
            .start();
    orders = process.outputWriter(UTF_8);
    reports = process.inputReader(UTF_8);
  }

  /** Tells the process to publish for the given time, and returns immediately. */
  public void begin(int perSecond, int seconds) throws IOException {
    orders.write(perSecond + " " + seconds + "\n");
    orders.flush();
  }

  /** Waits until publishing has finished, and returns how many messages the node accepted. */
  public long awaitAccepted() throws IOException {
    String report = reports.readLine();
    if (report == null) {
      throw new IOException("the greedy tenant's process has ended; it has printed why");
    }
    return Long.parseLong(report);
  }

  @Override
  public void close() throws IOException {
    orders.close();
  }

  /** Executes the commands on standard input. */
  public static void main(String[] args) throws IOException {
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    try (BrokerClient patient = BrokerClient.connect(args[0])) {
      patient.publish(args[1], ByteString.EMPTY).join(); // a new JVM may need seconds to connect
      // Without retries, the node gets exactly the requested rate, and no turn spills into the
      // next.
      BrokerClient client = patient.withRetryFor(Duration.ZERO);
      for (String order = in.readLine(); order != null; order = in.readLine()) {
        String[] words = order.split(" ", -1);
        List<CompletableFuture<Boolean>> accepted = new ArrayList<>();
        EvenPublishes.send(
            client,
            args[1],
            Integer.parseInt(words[0]),
            Integer.parseInt(words[1]),
            publish ->
                accepted.add(
                    publish.thenApply(nanos -> true).exceptionally(GreedyTenant::refused)));
        System.out.println(accepted.stream().filter(CompletableFuture::join).count());
      }
    }
  }

  /** Returns false for a quota error, and throws any other failure. */
  private static boolean refused(Throwable failure) {
    if (failure.getCause() instanceof BrokerClientException refusal
        && refusal.reason().equals("QUOTA_EXCEEDED")) {
      return false;
    }
    throw new CompletionException(failure);
  }
}
