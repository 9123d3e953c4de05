package org.raftbroker.junit;

import java.io.BufferedReader;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.TestInstanceFactoryContext;
import org.junit.jupiter.api.extension.TestInstancePreConstructCallback;

/**
 * Runs one empty node, {@code broker-server --dev}, on free ports. All tests of a JVM share it, so
 * each should use its own subjects and groups. It ends with the JVM, even if that is killed.
 *
 * <p>The program is in {@code $RAFTBROKER_HOME/bin}, or else in {@code $PATH}. The node's address
 * becomes the system property {@code raftbroker.addresses}, which the starter for Spring Boot
 * reads.
 *
 * <pre>{@code
 * @ExtendWith(DevBroker.class)
 * class BillingTest {
 *   BrokerClient client = BrokerClient.connect(DevBroker.address());
 * }
 * }</pre>
 */
public final class DevBroker implements BeforeAllCallback, TestInstancePreConstructCallback {
  private static final String READY = "RaftBroker is ready at ";
  private static final int START_SECONDS = 120;

  /** Stops the program when its input ends, which is after all shutdown hooks of this JVM. */
  private static final String UNTIL_END_OF_INPUT =
      "exec 3<&0; (read -r _ <&3; kill $$) >/dev/null 2>&1 & exec \"$@\"";

  // Static, because the node outlives JUnit's contexts, as the cached contexts of Spring do.
  private static @Nullable Node node;

  /** It keeps the process reachable, because its input must stay open. */
  private record Node(Process process, CompletableFuture<String> address) {}

  /** JUnit calls this. */
  public DevBroker() {}

  @Override
  public void beforeAll(ExtensionContext context) {
    System.setProperty("raftbroker.addresses", address());
  }

  @Override
  public void preConstructTestInstance(TestInstanceFactoryContext test, ExtensionContext context) {
    beforeAll(context); // with one instance for each class, this comes first
  }

  /**
   * Returns the node's {@code host:port}. The first call starts it, and waits until it is ready.
   *
   * @throws IllegalStateException if it does not start; the message has its output
   */
  public static synchronized String address() {
    try {
      if (node == null) {
        node = start();
      }
      return node.address.orTimeout(START_SECONDS, TimeUnit.SECONDS).get();
    } catch (ExecutionException e) {
      String why =
          e.getCause() instanceof TimeoutException
              ? "it is not ready after " + START_SECONDS + " s"
              : String.valueOf(e.getCause());
      throw new IllegalStateException(
          "cannot start broker-server; RAFTBROKER_HOME must name an unpacked release: " + why, e);
    } catch (IOException e) {
      throw new IllegalStateException("cannot start sh, which runs broker-server", e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IllegalStateException("interrupted while broker-server started", e);
    }
  }

  private static Node start() throws IOException {
    String home = System.getenv().getOrDefault("RAFTBROKER_HOME", "");
    String program =
        home.isEmpty() ? "broker-server" : Path.of(home, "bin", "broker-server").toString();
    ProcessBuilder builder =
        new ProcessBuilder(
                "sh", "-c", UNTIL_END_OF_INPUT, "sh", program, "--dev", "--port=0", "--http-port=0")
            .redirectErrorStream(true);
    // They are meant for the program under test, and the node would refuse them as settings.
    builder.environment().keySet().removeIf(name -> name.startsWith("BROKER_"));
    Node started = new Node(builder.start(), new CompletableFuture<>());
    Thread reader = new Thread(() -> read(started), "raftbroker-dev-output");
    reader.setDaemon(true);
    reader.start();
    return started;
  }

  /** Finds the address in the output, and passes the node's log on. */
  private static void read(Node started) {
    StringBuilder untilReady = new StringBuilder();
    try (BufferedReader output = started.process.inputReader(StandardCharsets.UTF_8)) {
      for (String line = output.readLine(); line != null; line = output.readLine()) {
        if (line.startsWith(READY)) {
          started.address.complete(line.substring(READY.length()));
        } else if (!started.address.isDone()) {
          untilReady.append('\n').append(line);
        } else if (line.contains(" WARN ") || line.contains(" ERROR ")) {
          System.err.println("broker-server: " + line);
        }
      }
      started.address.completeExceptionally(new IOException("it has ended:" + untilReady));
    } catch (IOException e) {
      started.address.completeExceptionally(e);
    }
  }
}
