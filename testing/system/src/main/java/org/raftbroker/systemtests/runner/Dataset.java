package org.raftbroker.systemtests.runner;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.Publisher;

/**
 * Messages with reproducible random bodies, distributed round-robin over subjects with a common
 * prefix.
 */
record Dataset(String prefix, int subjects, int messages, int bodyBytes) {
  /** The time allowed for a background task to process a whole dataset. */
  static final Duration TIMEOUT = Duration.ofMinutes(15);

  String subject(int message) {
    return prefix + message % subjects;
  }

  ByteString body(int message) {
    byte[] body = new byte[bodyBytes];
    new SplittableRandom(message).nextBytes(body);
    return ByteString.copyFrom(body);
  }

  /** Publishes all messages as fast as the cluster accepts them. Throws if a publish fails. */
  void publish(BrokerClient client) throws InterruptedException {
    List<CompletableFuture<Long>> ids = new ArrayList<>();
    try (Publisher publisher = client.publisher()) {
      for (int i = 0; i < messages; i++) {
        ids.add(publisher.publish(subject(i), body(i)));
      }
    }
    ids.forEach(CompletableFuture::join);
  }
}
