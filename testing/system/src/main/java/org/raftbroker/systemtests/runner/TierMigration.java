package org.raftbroker.systemtests.runner;

import com.google.protobuf.ByteString;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntFunction;
import java.util.zip.CRC32C;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.proto.MessageResponse;

/**
 * Enables the database tier on an embedded cluster under load, and reads everything back from
 * Cassandra.
 */
record TierMigration(Testbed testbed) {
  private static final int SUBJECTS = 16;
  private static final int BODY_BYTES = 16 << 10;
  private static final int PUBLISHES_PER_SECOND = 100;
  private static final int CONCURRENT_FETCHES = 32;

  void run(int mebibytes) throws Exception {
    Report report = testbed.report;
    BrokerClient client = testbed.client();
    Dataset old = new Dataset("old.", SUBJECTS, mebibytes * ((1 << 20) / BODY_BYTES), BODY_BYTES);
    old.publish(client);
    report.print("published %s MiB in %s messages".formatted(mebibytes, old.messages()));

    Producer load =
        testbed.own(
            new Producer(
                client,
                "new",
                1,
                PUBLISHES_PER_SECOND,
                0,
                Integer::toString,
                (subject, id, body) -> {}));
    testbed.enableDatabases();
    report.print("all nodes have restarted");
    testbed.awaitEvicted(old.prefix());
    load.stop();
    int added = Math.toIntExact(load.awaitAcknowledged()); // throws if a publish has failed
    testbed.awaitEvicted("new.");
    report.print("all messages are evicted; %s publishes meanwhile, none failed".formatted(added));

    Keyspace keyspace = Keyspace.connect(testbed);
    long readsBefore = keyspace.messageReads();
    for (int n = 0; n < SUBJECTS; n++) {
      int first = n;
      verify(old.subject(first), old.messages() / SUBJECTS, i -> old.body(first + i * SUBJECTS));
    }
    verify("new.0", added, i -> ByteString.copyFromUtf8(Integer.toString(i)));
    long reads = keyspace.messageReads() - readsBefore;
    int fetched = old.messages() + added;
    report.print(
        "fetched %s messages with the right body and checksum; Cassandra counted %s reads"
            .formatted(fetched, reads));
    report.require(reads >= fetched, "some messages were not read from Cassandra");
    report.print(testbed.brokerctl().run("storage", "check"));
  }

  /** Fetches a subject's messages, and throws at the first wrong body or checksum. */
  private void verify(String subject, int messages, IntFunction<ByteString> bodies) {
    Deque<CompletableFuture<MessageResponse>> inFlight = new ArrayDeque<>();
    int checksum = 0;
    for (int id = 1; id <= messages; id++) {
      while (inFlight.size() < CONCURRENT_FETCHES && id + inFlight.size() <= messages) {
        inFlight.add(testbed.client().fetch(subject, (long) id + inFlight.size()));
      }
      ByteString body = bodies.apply(id - 1);
      checksum = checksum(checksum, id, body);
      MessageResponse message = inFlight.remove().join();
      if (message.getChecksum() != checksum || !message.getBody().equals(body)) {
        throw new IllegalStateException(
            "message %s of %s has a wrong body or checksum".formatted(id, subject));
      }
    }
  }

  private static int checksum(int previous, long id, ByteString body) {
    CRC32C crc = new CRC32C();
    crc.update(ByteBuffer.allocate(Integer.BYTES + Long.BYTES).putInt(previous).putLong(id).flip());
    crc.update(body.asReadOnlyByteBuffer());
    return (int) crc.getValue();
  }
}
