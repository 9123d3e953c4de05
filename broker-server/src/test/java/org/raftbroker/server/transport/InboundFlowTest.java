package org.raftbroker.server.transport;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.rpc.Status;
import io.netty.buffer.Unpooled;
import io.netty.channel.embedded.EmbeddedChannel;
import io.netty.handler.codec.http2.Http2ConnectionHandler;
import io.netty.handler.codec.http2.Http2ConnectionHandlerBuilder;
import io.netty.handler.codec.http2.Http2Exception;
import io.netty.handler.codec.http2.Http2FrameAdapter;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Uploads unary requests in virtual time, with memory for one upload at a time. */
final class InboundFlowTest {
  private static final int UPLOAD_BYTES = 128 << 10;
  private static final int MIN_BYTES_PER_SECOND = UPLOAD_BYTES / 32;

  private final EventLoops loops = new EventLoops(1);
  private final CallBudget budget =
      new CallBudget(
          loops, 4L * UPLOAD_BYTES, 1 << 20, UPLOAD_BYTES, cause -> Status.getDefaultInstance());
  private final Http2ConnectionHandler http2 =
      new Http2ConnectionHandlerBuilder().frameListener(new Http2FrameAdapter()).build();
  private final EmbeddedChannel channel = new EmbeddedChannel(http2);
  private final MeteredConnection connection = new MeteredConnection(channel, budget);
  private final List<String> events = new ArrayList<>();

  @BeforeEach
  void connect() {
    channel.freezeTime();
    connection.meterCalls(1);
  }

  @AfterEach
  void close() {
    channel.finishAndReleaseAll();
    loops.close(Duration.ofSeconds(5));
  }

  @Test
  void stalledUploadYieldsItsMemoryToTheNextUpload() throws Http2Exception {
    InboundFlow stalling = announce(1, UPLOAD_BYTES);
    announce(3, UPLOAD_BYTES);
    sendForASecond(stalling, MIN_BYTES_PER_SECOND, false);
    assertThat(events).containsExactly("read 1");

    sendForASecond(stalling, MIN_BYTES_PER_SECOND - 1, false);

    assertThat(events).containsExactly("read 1", "read 3");
  }

  @Test
  void completeRequestKeepsItsMemoryUntilItsCallEnds() throws Http2Exception {
    sendForASecond(announce(1, UPLOAD_BYTES), UPLOAD_BYTES, true);
    passASecond();
    assertThat(budget.uploads().weight()).isEqualTo(UPLOAD_BYTES);

    http2.connection().stream(1).close();

    assertThat(budget.uploads().weight()).isZero();
  }

  @Test
  void dataAfterTheRequestDoesNotCountAsProgress() throws Http2Exception {
    sendForASecond(announce(1, UPLOAD_BYTES), UPLOAD_BYTES + 1, false);

    assertThat(budget.uploads().weight()).isZero();
  }

  @Test
  void reservesNoMemoryForSmallOrOversizedRequests() throws Http2Exception {
    announce(1, InboundFlow.WINDOW_BYTES);
    announce(3, UPLOAD_BYTES + 1);

    assertThat(events).containsExactly("read 1", "oversized 3");
    assertThat(budget.uploads().weight()).isZero();
  }

  /** Starts a call, and sends the length prefix of its request. */
  private InboundFlow announce(int stream, int bytes) throws Http2Exception {
    http2.connection().remote().createStream(stream, false);
    InboundFlow flow = connection.newestCall().inbound();
    flow.connect(() -> events.add("read " + stream), () -> events.add("oversized " + stream));
    flow.request(1);
    flow.onData(Unpooled.buffer().writeByte(0).writeInt(bytes), false);
    return flow;
  }

  private void sendForASecond(InboundFlow flow, int bytes, boolean isLast) {
    flow.onData(Unpooled.wrappedBuffer(new byte[bytes]), isLast);
    passASecond();
  }

  private void passASecond() {
    channel.advanceTimeBy(1, TimeUnit.SECONDS);
    channel.runScheduledPendingTasks();
    channel.runPendingTasks();
  }
}
