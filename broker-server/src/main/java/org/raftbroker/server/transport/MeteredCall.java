package org.raftbroker.server.transport;

import static org.raftbroker.server.transport.InboundFlow.PREFIX_BYTES;

import io.grpc.Context;
import io.grpc.ServerStreamTracer;
import io.netty.handler.codec.http2.Http2Stream;
import java.util.ArrayDeque;
import java.util.Objects;
import java.util.Queue;
import org.jspecify.annotations.Nullable;

/**
 * Tracks the memory usage of one call for the {@link CallBudget}: buffered requests, objects
 * retained by the handler, and unread responses that have no reservation in the {@link
 * ResponseBudget}. Confined to the call's event loop.
 */
public final class MeteredCall {
  private static final Context.Key<Tracer> CURRENT = Context.key("raftbroker-metered-call");

  // Estimated sizes of the gRPC, Netty and handler objects.
  static final long CALL_BYTES = 4 << 10;
  private static final long FRAME_BYTES = 256;
  private static final long SHARD_BYTES = 2 << 10;

  private final MeteredConnection connection;
  private final Http2Stream stream;
  private final CallBudget budget;
  private final InboundFlow inbound;
  private final Buffer requests = new Buffer();
  private final Buffer responses = new Buffer();
  private MeteredConnection.Share share;
  private ResponseBudget.@Nullable Reservation reservation;
  private boolean isStream;
  private boolean countsResponses;
  private long windowUpdates;
  private long headerBytes;
  private long queuedBytes;
  private long retainedBytes;
  private long shardBytes;
  private long bytes;
  private boolean ended;

  /** Mirrors a queue of frames inside gRPC or Netty, by their offsets in the stream. */
  private static final class Buffer {
    final Queue<Long> frameEnds = new ArrayDeque<>(1);
    long start;
    long end;

    void add(long length) {
      end += length;
      frameEnds.add(end);
    }

    void removeUpTo(long offset) {
      start = Math.min(offset, end);
      while (!frameEnds.isEmpty() && frameEnds.element() <= start) {
        frameEnds.remove();
      }
    }

    long bytes() {
      return end - start + frameEnds.size() * FRAME_BYTES;
    }
  }

  MeteredCall(MeteredConnection connection, Http2Stream stream, CallBudget budget) {
    this.budget = budget;
    this.inbound = new InboundFlow(this, connection, budget);
    this.connection = connection;
    this.stream = stream;
    this.share = connection.share(MeteredConnection.UNAUTHENTICATED);
  }

  /** Returns the meter of the call that is being started. */
  public static MeteredCall current() {
    return Objects.requireNonNull(CURRENT.get().call, "the server has no call budget");
  }

  /**
   * Charges the call to its authenticated client. That client also becomes the connection's owner,
   * unless there already is an owner.
   */
  public void chargeToClient(String client) {
    countsResponses = true;
    chargeTo(client);
  }

  /** Charges the call to another node, which is trusted to read its responses. */
  public void chargeToPeer(String id) {
    connection.markPeer();
    inbound.trust();
    chargeTo("peer:" + id);
  }

  private void chargeTo(String client) {
    if (!ended) {
      connection.authenticate(client);
      share.count(-bytes);
      bytes = 0;
      share = connection.share(client);
      recount();
    }
  }

  /** Returns the client that the call is charged to. */
  public String client() {
    return share.client();
  }

  /** Sets how many bytes of decoded requests and pending results the handler retains. */
  public void setRetained(long retained) {
    retainedBytes = retained;
    recount();
  }

  /** Charges the call for the per-shard state that pattern subscriptions and workers retain. */
  public void spanShards(int shards) {
    shardBytes = (shards - 1) * SHARD_BYTES;
    recount();
  }

  /** Sets how many bytes of requests gRPC has delivered but the handler has not received. */
  public void setQueued(long queued) {
    queuedBytes = queued;
    recount();
  }

  /** Returns the call's reservation. It shrinks as the client reads, and closes with the call. */
  public ResponseBudget.Reservation reservation() {
    if (reservation == null) {
      reservation =
          share.openReservation(
              cause -> connection.loop().execute(() -> connection.reset(this, cause)));
      if (ended) {
        reservation.close();
      }
    }
    return reservation;
  }

  /**
   * Returns the memory that unread responses would use after sending another response of this size.
   */
  public long unreadBytesAfter(long size) {
    return unreadBytes() + PREFIX_BYTES + size + FRAME_BYTES;
  }

  private long unreadBytes() {
    if (!ended) {
      // Infer the bytes sent from the consumed flow-control window, because Netty does not expose a
      // stream's outbound queue.
      responses.removeUpTo(windowUpdates + connection.windowDecrease(stream));
    }
    return responses.bytes();
  }

  MeteredConnection.Share share() {
    return share;
  }

  public InboundFlow inbound() {
    return inbound;
  }

  boolean isStream() {
    return isStream;
  }

  /** Returns whether the handler has received a request, which may thus have taken effect. */
  boolean hasRequest() {
    return requests.start > 0;
  }

  Http2Stream stream() {
    return stream;
  }

  long bytes() {
    return bytes;
  }

  /** Counts headers that are kept until the call ends. */
  public void countHeaders(long length) {
    headerBytes += length;
    recount();
  }

  void onData(int length) {
    requests.add(length);
    recount();
  }

  void onWindowUpdate(int increment) {
    windowUpdates += increment;
  }

  private void onResponse(long length) {
    responses.add(PREFIX_BYTES + length);
    if (!ended && Math.max(unreadBytes(), coveredBytes()) > ResponseBudget.UNRESERVED_BYTES) {
      connection.watchResponses(this);
      recount();
    }
  }

  /**
   * Releases the memory charged for responses already written to the socket. Returns true if the
   * remaining unread responses are small enough to need no reservation.
   */
  boolean releaseWritten() {
    long unread = unreadBytes();
    if (reservation != null) {
      reservation.shrinkTo(unread);
    }
    recount();
    return unread <= ResponseBudget.UNRESERVED_BYTES;
  }

  private long coveredBytes() {
    return reservation == null ? ResponseBudget.UNRESERVED_BYTES : reservation.capacity();
  }

  void end() {
    ended = true;
    inbound.releaseMemory();
    budget.countStreams(isStream ? -1 : 0);
    if (reservation != null) {
      reservation.close();
    }
    recount();
  }

  private void recount() {
    // A unary request is counted until its call ends, first at its encoded size and then at its
    // decoded size.
    long delivered =
        isStream ? queuedBytes + retainedBytes : Math.max(requests.start, retainedBytes);
    long unreserved = Math.max(0, responses.bytes() - coveredBytes());
    long now =
        ended
            ? 0
            : CALL_BYTES + shardBytes + headerBytes + requests.bytes() + delivered + unreserved;
    share.count(now - bytes);
    bytes = now;
  }

  /** Reports the message boundaries, which only gRPC knows. */
  static final class Tracer extends ServerStreamTracer {
    private @Nullable MeteredCall call;

    @Override
    public Context filterContext(Context context) {
      return context.withValue(CURRENT, this);
    }

    @Override
    public void serverCallStarted(ServerCallInfo<?, ?> info) {
      call = MeteredConnection.of(info.getAttributes()).newestCall();
      call.isStream = !info.getMethodDescriptor().getType().clientSendsOneMessage();
      call.budget.countStreams(call.isStream ? 1 : 0);
    }

    @Override
    public void inboundMessageRead(int number, long wireBytes, long uncompressedBytes) {
      if (call != null) {
        call.requests.removeUpTo(call.requests.start + PREFIX_BYTES + wireBytes);
        call.recount();
      }
    }

    @Override
    public void outboundMessageSent(int number, long wireBytes, long uncompressedBytes) {
      MeteredCall sender = call;
      if (sender == null || !sender.countsResponses) {
        return;
      }
      if (sender.connection.loop().inEventLoop()) {
        sender.onResponse(wireBytes);
      } else {
        // the health service responds from other threads
        sender.connection.loop().execute(() -> sender.onResponse(wireBytes));
      }
    }
  }
}
