package org.raftbroker.systemtests.load;

import java.time.Duration;
import java.util.concurrent.CompletionException;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.systemtests.history.Attempt;
import org.raftbroker.systemtests.history.History;
import org.raftbroker.systemtests.history.Publish;

/**
 * Publishes one message at a time with the Java library, and goes on after a timeout. Runs on its
 * own thread, and closes its client.
 */
record LibraryPublisher(
    String name,
    String subject,
    BrokerClient client,
    Payloads payloads,
    Pacer pace,
    History history,
    Progress progress)
    implements Runnable {
  /**
   * Shorter than many outages, so that the library gives up on messages that a node still holds.
   */
  static final Duration TIMEOUT = Duration.ofMillis(1_500);

  @Override
  public void run() {
    try (client) {
      for (long n = 1; !progress.isStopping(); n++) {
        pace.await();
        publish(history.publish(subject, payloads.next(), name + "/" + n).inOrderOf(name));
      }
    }
  }

  private void publish(Publish publish) {
    Attempt attempt = publish.attempt(System.nanoTime());
    try {
      attempt.acknowledged(client.publish(subject, publish.body()).join(), System.nanoTime());
      progress.acknowledged();
    } catch (CompletionException e) {
      if (!(e.getCause() instanceof BrokerClientException failure)) {
        throw e;
      }
      if (failure.isOutage()) {
        attempt.unknown(failure.code().name(), System.nanoTime());
      } else {
        attempt.rejected(failure.code().name(), System.nanoTime());
      }
    }
  }
}
