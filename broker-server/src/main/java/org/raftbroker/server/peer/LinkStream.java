package org.raftbroker.server.peer;

import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.Status;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.queue.dispatch.Dispatcher;
import org.raftbroker.engine.queue.dispatch.Link;
import org.raftbroker.engine.subscription.pattern.PatternReader;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.proto.peer.Attach;
import org.raftbroker.proto.peer.DispatchRequest;
import org.raftbroker.proto.peer.DispatchResponse;
import org.raftbroker.proto.peer.LinkRequest;
import org.raftbroker.proto.peer.LinkResponse;
import org.raftbroker.proto.peer.MatchRequest;
import org.raftbroker.proto.peer.MatchResponse;

/**
 * Multiplexes this node's links (worker sessions and pattern reads) to one peer over a single
 * stream. When the stream ends, all its links end. Thread-safe and non-blocking.
 */
public final class LinkStream {
  /**
   * The timeout for a remote pattern read. The peer waits 3 s for messages, and may then wait for
   * the archive.
   */
  private static final long MATCH_TIMEOUT_SECONDS = 7;

  private final String peer;
  private final @Nullable ClientCall<LinkRequest, LinkResponse> call;

  // Guarded by this.
  private final Map<Long, Consumer<LinkResponse>> receivers = new HashMap<>();
  private long lastKey;
  private @Nullable BrokerException ended;

  /**
   * @param call an unstarted call; null if the peer is unknown, in which case each link ends
   *     immediately
   */
  LinkStream(String peer, @Nullable ClientCall<LinkRequest, LinkResponse> call) {
    this.peer = peer;
    this.call = call;
  }

  LinkStream start() {
    if (call == null) {
      end("no route to the peer");
    } else {
      call.start(new Listener(), new Metadata());
      // Disable stream-level flow control, because each link has its own.
      call.request(Integer.MAX_VALUE);
    }
    return this;
  }

  synchronized boolean hasEnded() {
    return ended != null;
  }

  /** Connects a worker as {@link Dispatcher#attach} does. */
  public Link attach(Attach attach, Consumer<DispatchResponse> frames) {
    long key =
        open(
            LinkRequest.newBuilder().setAttach(attach),
            frame -> frames.accept(frame.getDispatch()));
    return new Link() {
      @Override
      public void send(DispatchRequest request) {
        LinkStream.this.send(LinkRequest.newBuilder().setKey(key).setDispatch(request));
      }

      @Override
      public void close() {
        forget(key);
        LinkStream.this.send(LinkRequest.newBuilder().setKey(key).setClose(true));
      }
    };
  }

  /**
   * Reads pattern matches from the peer, as {@link PatternReader#read} does; fails if the peer does
   * not respond in time.
   */
  public CompletableFuture<MatchResponse> match(MatchRequest query) {
    CompletableFuture<MatchResponse> response = new CompletableFuture<>();
    long key =
        open(
            LinkRequest.newBuilder().setMatch(query),
            frame ->
                response.complete(
                    frame.hasMatch()
                        ? frame.getMatch()
                        : MatchResponse.newBuilder()
                            .setRefusal(frame.getDispatch().getRefusal())
                            .build()));
    return response
        .orTimeout(MATCH_TIMEOUT_SECONDS, TimeUnit.SECONDS)
        .whenComplete((done, failure) -> forget(key));
  }

  private long open(LinkRequest.Builder first, Consumer<LinkResponse> receiver) {
    BrokerException rejection;
    synchronized (this) {
      rejection = ended;
      if (rejection == null) {
        receivers.put(++lastKey, receiver);
        send(first.setKey(lastKey));
        return first.getKey();
      }
    }
    receiver.accept(last(rejection));
    return 0;
  }

  private synchronized void send(LinkRequest.Builder request) {
    if (ended == null && call != null) {
      call.sendMessage(request.build());
    }
  }

  private synchronized void forget(long key) {
    receivers.remove(key);
  }

  private void end(String why) {
    BrokerException rejection =
        new BrokerException(
            Reason.REPLICA_UNAVAILABLE,
            "the connection to " + peer + " was closed: " + why + "; retry later");
    List<Consumer<LinkResponse>> open;
    synchronized (this) {
      ended = rejection;
      open = List.copyOf(receivers.values());
      receivers.clear();
    }
    open.forEach(receiver -> receiver.accept(last(rejection)));
  }

  private static LinkResponse last(BrokerException rejection) {
    return LinkResponse.newBuilder()
        .setDispatch(DispatchResponse.newBuilder().setRefusal(rejection.toProto()))
        .build();
  }

  private final class Listener extends ClientCall.Listener<LinkResponse> {
    @Override
    public void onMessage(LinkResponse frame) {
      Consumer<LinkResponse> receiver;
      synchronized (LinkStream.this) {
        receiver = receivers.get(frame.getKey());
      }
      if (receiver != null) {
        receiver.accept(frame);
      }
    }

    @Override
    public void onClose(Status status, Metadata trailers) {
      end(status.getCode() + " " + status.getDescription());
    }
  }
}
