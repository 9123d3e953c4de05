package org.raftbroker.systemtests.limits;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.MessageLite;
import io.grpc.MethodDescriptor;
import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import java.util.zip.GZIPOutputStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.Publisher;
import org.raftbroker.client.RetryPolicy;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishStreamRequest;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.support.OwnCluster;

/**
 * Tests that a node keeps serving other clients while one client opens more calls than fit in
 * memory. Regression test: calls were limited only per connection, and the node ran out of memory.
 */
@Tag("system")
@Tag("slow")
class UnfinishedCallsTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(60);
  private static final ByteString LARGEST_BODY = ByteString.copyFrom(new byte[4 << 20]);
  private static final PublishRequest LARGE =
      PublishRequest.newBuilder().setSubject("large").setBody(LARGEST_BODY).build();

  // Types and flags of HTTP/2 frames.
  private static final int DATA = 0;
  private static final int HEADERS = 1;
  private static final int RST_STREAM = 3;
  private static final int SETTINGS = 4;
  private static final int PING = 6;
  private static final int WINDOW_UPDATE = 8;
  private static final int UNKNOWN = 99;
  private static final int END_STREAM = 1;
  private static final int END_HEADERS = 4;

  @RegisterExtension final OwnCluster own = new OwnCluster();

  private final List<Socket> greedy = new ArrayList<>();
  private LocalCluster cluster;

  @BeforeEach
  void start(@TempDir Path directory) {
    cluster = own.start(new ClusterSpec(1, 1, ""), directory);
  }

  @AfterEach
  void disconnect() throws IOException {
    for (Socket connection : greedy) {
      connection.close();
    }
  }

  /** Each offending connection holds less memory than the well-behaved client's single publish. */
  @Test
  void callsThatNeverSendARequestDoNotAffectOtherClients() throws IOException {
    cluster.client(1).publish("watched", "before");
    Iterator<MessageResponse> subscription =
        cluster
            .client(1)
            .broker(TIMEOUT.multipliedBy(2))
            .subscribe(SubscribeRequest.newBuilder().setSubject("watched").setFromId(1).build());
    assertThat(subscription.next().getId()).isEqualTo(1);

    for (int i = 0; i < 300; i++) {
      connect(BrokerGrpc.getPublishMethod(), 500).awaitRead();
    }

    assertOthersAreServed();
    cluster.client(1).publish("watched", "after");
    assertThat(subscription.next().getId()).isEqualTo(2);
  }

  @Test
  void bufferedByteDoesNotRetainTheWholeReadBuffer() throws IOException {
    Connection connection = connect(BrokerGrpc.getPublishMethod(), 100);

    for (int i = 0; i < 15_000; i++) {
      // The gRPC prefix 1, 0, 1, 1, 1 declares a message of 65,793 bytes.
      connection.send(i % 100, new byte[] {(byte) (i / 100 == 1 ? 0 : 1)});
      for (int padding = 0; padding < 4; padding++) {
        connection.write(UNKNOWN, 0, 0, new byte[16_000]);
      }
    }
    connection.awaitRead();

    assertThat(cluster.node(1).residentBytes()).isLessThan(768L << 20);
    assertOthersAreServed();
  }

  @Test
  void cancelsLargeIncompleteRequests() throws IOException {
    Connection connection = connect(BrokerGrpc.getPublishStreamMethod(), 24);
    for (int call = 0; call < 24; call++) {
      connection.send(call, new byte[] {0, 0, 64, 0, 0}); // announces 4 MiB
    }
    connection.awaitFrames(WINDOW_UPDATE, 24, 1); // stalled uploads make way for the next
    for (int call = 0; call < 24; call++) {
      for (int i = 0; i < 200; i++) {
        connection.send(call, new byte[16_000]);
      }
    }

    connection.awaitCancelled(10);
    assertOthersAreServed();
  }

  @Test
  void compressedRequestsAreNotAllInflatedSimultaneously() throws IOException {
    Connection connection = connect(BrokerGrpc.getBroadcastMethod(), 80);
    byte[] request = compressed(LARGE);

    // Deliver all requests in one event loop iteration. Completed calls used to retain their
    // requests until the iteration ended.
    cluster.node(1).pause();
    for (int call = 0; call < 80; call++) {
      connection.write(DATA, END_STREAM, 2 * call + 1, request);
    }
    cluster.node(1).resume();

    connection.awaitRead();
    assertOthersAreServed();
  }

  @Test
  void cancelsPublishStreamsWithUnreadResponses() throws IOException {
    Connection connection = connect(BrokerGrpc.getPublishStreamMethod(), 12);
    // With more errors or no valid message in a frame, the node would throttle this client, and a
    // busy machine would not reach the memory limit before the timeout.
    byte[] invalid =
        compressed(
            PublishStreamRequest.newBuilder()
                .addAllMessages(Collections.nCopies(1_000, PublishRequest.getDefaultInstance()))
                .addMessages(PublishRequest.newBuilder().setSubject("valid"))
                .build());

    for (int i = 0; i < 15 * 12; i++) {
      connection.send(i % 12, invalid);
    }

    connection.awaitCancelled(6);
    assertOthersAreServed();
  }

  /** The decompressed frames would exceed the heap. */
  @Test
  void waitingStreamFramesStayCompressed() throws IOException {
    Connection connection = connect(BrokerGrpc.getPublishStreamMethod(), 60);
    // The noise keeps the node from throttling the frames as compression bombs.
    byte[] noise = new byte[45_000];
    new Random(1).nextBytes(noise);
    ByteString body = ByteString.copyFrom(noise).concat(LARGEST_BODY.substring(noise.length));
    byte[] request =
        compressed(
            PublishStreamRequest.newBuilder()
                .addMessages(PublishRequest.newBuilder().setSubject("flood").setBody(body))
                .build());

    for (int call = 0; call < 60; call++) {
      for (int from = 0; from < request.length; from += 16_000) {
        connection.send(
            call, Arrays.copyOfRange(request, from, Math.min(request.length, from + 16_000)));
      }
    }

    connection.readResponses(60, 1);
    assertOthersAreServed();
  }

  /**
   * Regression test: all wildcard subscriptions read their own copy of a new message at the same
   * time.
   */
  @Test
  void deliversALargeMessageToManyWildcardSubscribers() throws IOException {
    Connection connection = subscribe("wide.>", 150);

    var _ =
        cluster.client(1).broker(TIMEOUT).publish(LARGE.toBuilder().setSubject("wide.1").build());

    connection.readResponses(150, LARGEST_BODY.size());
    assertOthersAreServed();
  }

  /**
   * Regression test: broadcast copies that exceeded the connection's share of response memory were
   * dropped, although the client was reading.
   */
  @Test
  void deliversBroadcastToManySubscribersOnOneConnection() throws IOException {
    Connection connection = subscribe("wide", 800);

    var _ =
        cluster
            .client(1)
            .broker(TIMEOUT)
            .broadcast(
                PublishRequest.newBuilder()
                    .setSubject("wide")
                    .setBody(LARGEST_BODY.substring(0, 60_000))
                    .build());

    connection.readResponses(800, 60_000);
  }

  private Connection subscribe(String subject, int calls) throws IOException {
    Connection connection = connect(BrokerGrpc.getSubscribeMethod(), calls);
    byte[] request = compressed(SubscribeRequest.newBuilder().setSubject(subject).build());
    for (int call = 0; call < calls; call++) {
      connection.write(DATA, END_STREAM, 2 * call + 1, request);
    }
    connection.awaitFrames(HEADERS, calls, 1);
    return connection;
  }

  @Test
  void completedRequestsReleaseTheirBudget() throws Exception {
    String address = "127.0.0.1:" + cluster.node(1).place().grpcPort();
    try (BrokerClient client = BrokerClient.builder(address).retryFor(Duration.ZERO).build();
        Publisher publisher = client.publisher()) {
      for (int i = 0; i < 16; i++) {
        publisher.publish(LARGE).get(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        client
            .call(BrokerGrpc.getPublishMethod(), LARGE, RetryPolicy.ALWAYS)
            .get(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
      }
    }

    assertThat(cluster.lastLogLines()).doesNotContain("open calls exceed");
  }

  private void assertOthersAreServed() {
    try (NodeClient other = cluster.newClient(1)) {
      assertThat(other.broker(TIMEOUT).publish(LARGE).getId()).isEqualTo(1);
    }
    assertThat(cluster.node(1).isRunning()).isTrue();
  }

  private Connection connect(MethodDescriptor<?, ?> method, int calls) throws IOException {
    // Connect from a different address than the other clients.
    Socket socket =
        new Socket(
            InetAddress.getLoopbackAddress(),
            cluster.node(1).place().grpcPort(),
            InetAddress.getByAddress(new byte[] {127, 0, 0, 2}),
            0);
    greedy.add(socket);
    socket.setSoTimeout(20_000); // before keepalive would cancel the calls
    Connection connection =
        new Connection(
            new DataInputStream(new BufferedInputStream(socket.getInputStream())),
            new DataOutputStream(new BufferedOutputStream(socket.getOutputStream())));
    connection.begin(method, calls);
    return connection;
  }

  private static byte[] compressed(MessageLite request) throws IOException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    try (GZIPOutputStream gzip = new GZIPOutputStream(bytes)) {
      request.writeTo(gzip);
    }
    return ByteBuffer.allocate(5 + bytes.size())
        .put((byte) 1)
        .putInt(bytes.size())
        .put(bytes.toByteArray())
        .array();
  }

  /**
   * A raw HTTP/2 connection that reads no responses, so its calls stay open. Calls are numbered
   * from 0.
   */
  private record Connection(DataInputStream in, DataOutputStream out) {
    void begin(MethodDescriptor<?, ?> method, int calls) throws IOException {
      out.writeBytes("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
      write(SETTINGS, 0, 0, new byte[] {0, 4, 0, 0, 0, 0}); // a window of 0 bytes
      String headers =
          header(":method", "POST")
              + header(":path", "/" + method.getFullMethodName())
              + header("content-type", "application/grpc")
              + header("grpc-encoding", "gzip")
              + header("te", "trailers");
      for (int call = 0; call < calls; call++) {
        write(HEADERS, END_HEADERS, 2 * call + 1, headers.getBytes(US_ASCII));
      }
    }

    private static String header(String name, String value) {
      return "\0" + (char) name.length() + name + (char) value.length() + value;
    }

    void send(int call, byte[] data) throws IOException {
      write(DATA, 0, 2 * call + 1, data);
    }

    void write(int type, int flags, int stream, byte[] payload) throws IOException {
      out.writeInt(payload.length << 8 | type);
      out.writeByte(flags);
      out.writeInt(stream);
      out.write(payload);
    }

    /** Waits until the node has read everything sent so far, by waiting for a ping response. */
    void awaitRead() throws IOException {
      write(PING, 0, 0, new byte[8]);
      await(PING, new byte[8]);
    }

    void awaitCancelled(int calls) throws IOException {
      for (int i = 0; i < calls; i++) {
        await(RST_STREAM, new byte[4]); // NO_ERROR, because the trailers have the status
      }
    }

    /** Opens the flow-control windows, and reads at least this many bytes on each call. */
    void readResponses(int calls, int bytes) throws IOException {
      write(SETTINGS, 0, 0, new byte[] {0, 4, 1, 0, 0, 0}); // 16 MiB
      write(WINDOW_UPDATE, 0, 0, new byte[] {64, 0, 0, 0}); // 1 GiB
      awaitFrames(DATA, calls, bytes);
    }

    void awaitFrames(int type, int calls, int bytes) throws IOException {
      out.flush();
      int[] received = new int[calls];
      while (Arrays.stream(received).anyMatch(count -> count < bytes)) {
        int lengthAndType = in.readInt();
        in.skipNBytes(1); // flags
        int stream = in.readInt();
        in.skipNBytes(lengthAndType >>> 8);
        if ((lengthAndType & 0xff) == type) {
          received[stream / 2] += lengthAndType >>> 8;
        }
      }
    }

    private void await(int type, byte[] payload) throws IOException {
      out.flush();
      boolean found = false;
      while (!found) {
        int lengthAndType = in.readInt();
        in.skipNBytes(5); // flags and stream
        found =
            Arrays.equals(in.readNBytes(lengthAndType >>> 8), payload)
                && (lengthAndType & 0xff) == type;
      }
    }
  }
}
