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
 * A JUnit extension that runs one empty node, {@code broker-server --dev}, on free ports. All tests
 * in a JVM share the node, so each test should use its own subjects and groups. The node exits with
 * the JVM, even if the JVM is killed.
 *
 * <p>The executable is looked up in {@code $RAFTBROKER_HOME/bin}, or else in {@code $PATH}. The
 * node's address is stored in the system property {@code raftbroker.addresses}, which the Spring
 * Boot starter reads.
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

  /**
   * A shell script that stops the server when stdin is closed, which happens after all of this
   * JVM's shutdown hooks have run.
   */
  private static final String UNTIL_END_OF_INPUT =
      "exec 3<&0; (read -r _ <&3; kill $$) >/dev/null 2>&1 & exec \"$@\"";

  // The shared node. It is static because, like Spring's cached contexts, it outlives JUnit's
  // contexts.
  private static @Nullable Node node;

  /** A running node. The process is referenced so that its stdin stays open. */
  private record Node(Process process, CompletableFuture<String> address) {}

  /** Creates the extension. Called by JUnit. */
  public DevBroker() {}

  @Override
  public void beforeAll(ExtensionContext context) {
    System.setProperty("raftbroker.addresses", address());
  }

  @Override
  public void preConstructTestInstance(TestInstanceFactoryContext test, ExtensionContext context) {
    beforeAll(context); // with the per-class lifecycle, this callback runs first
  }

  /**
   * Returns the node's {@code host:port}. The first call starts the node and waits until it is
   * ready.
   *
   * @throws IllegalStateException if the node fails to start; the exception message contains the
   *     node's output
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
          "cannot start broker-server; RAFTBROKER_HOME must point to an unpacked release: " + why,
          e);
    } catch (IOException e) {
      throw new IllegalStateException("cannot start sh, which runs broker-server", e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IllegalStateException("interrupted while starting broker-server", e);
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
    // Remove the variables meant for the application under test, which the node would reject as
    // invalid settings.
    builder.environment().keySet().removeIf(name -> name.startsWith("BROKER_"));
    Node started = new Node(builder.start(), new CompletableFuture<>());
    Thread reader = new Thread(() -> read(started), "raftbroker-dev-output");
    reader.setDaemon(true);
    reader.start();
    return started;
  }

  /** Extracts the address from the node's output and forwards the node's log. */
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
      started.address.completeExceptionally(new IOException("the process exited:" + untilReady));
    } catch (IOException e) {
      started.address.completeExceptionally(e);
    }
  }
}
