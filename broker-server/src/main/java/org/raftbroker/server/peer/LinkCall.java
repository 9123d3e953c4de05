package org.raftbroker.server.peer;

import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.Status;
import io.netty.util.concurrent.EventExecutor;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Consumer;
import org.raftbroker.engine.queue.dispatch.Dispatchers;
import org.raftbroker.engine.queue.dispatch.Link;
import org.raftbroker.engine.subscription.pattern.PatternReader;
import org.raftbroker.proto.peer.LinkRequest;
import org.raftbroker.proto.peer.LinkResponse;

/** The receiving end of a peer's {@link LinkStream}. Confined to the event loop. */
final class LinkCall extends ServerCall.Listener<LinkRequest> {
  private final ServerCall<LinkRequest, LinkResponse> call;
  private final EventExecutor loop;
  private final Dispatchers dispatchers;
  private final PatternReader matches;
  private final Consumer<LinkCall> onEnd;
  private final Map<Long, Link> links = new HashMap<>();
  private boolean closed;

  LinkCall(
      ServerCall<LinkRequest, LinkResponse> call,
      EventExecutor loop,
      Dispatchers dispatchers,
      PatternReader matches,
      Consumer<LinkCall> onEnd) {
    this.call = call;
    this.loop = loop;
    this.dispatchers = dispatchers;
    this.matches = matches;
    this.onEnd = onEnd;
  }

  void start() {
    call.sendHeaders(new Metadata());
    call.request(1);
  }

  @Override
  public void onMessage(LinkRequest request) {
    if (closed) {
      return;
    }
    long key = request.getKey();
    Link link = request.hasClose() ? links.remove(key) : links.get(key);
    if (request.hasAttach()) {
      links.put(
          key,
          dispatchers.attach(
              request.getAttach(),
              frame -> send(LinkResponse.newBuilder().setKey(key).setDispatch(frame))));
    } else if (request.hasMatch()) {
      var _ =
          matches
              .read(request.getMatch())
              .thenAccept(
                  response -> send(LinkResponse.newBuilder().setKey(key).setMatch(response)));
    } else if (link != null && request.hasDispatch()) {
      link.send(request.getDispatch());
    } else if (link != null) {
      link.close();
    }
    call.request(1);
  }

  /** Sends a frame to the peer. Thread-safe. */
  private void send(LinkResponse.Builder frame) {
    loop.execute(() -> {
      if (!closed) {
        call.sendMessage(frame.build());
      }
    });
  }

  @Override
  public void onHalfClose() {
    end(Status.OK);
  }

  /** Ends the stream. Thread-safe. */
  void end(Status status) {
    loop.execute(() -> {
      if (!closed) {
        onCancel();
        call.close(status, new Metadata());
      }
    });
  }

  @Override
  public void onCancel() {
    closed = true;
    links.values().forEach(Link::close);
    links.clear();
    onEnd.accept(this);
  }

  @Override
  public void onComplete() {
    onCancel();
  }
}
