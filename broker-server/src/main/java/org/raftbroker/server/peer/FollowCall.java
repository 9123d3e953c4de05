package org.raftbroker.server.peer;

import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.Status;
import io.netty.util.concurrent.EventExecutor;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.subscription.Delivery;
import org.raftbroker.engine.subscription.Outbound;
import org.raftbroker.engine.subscription.Subscription;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.peer.FollowRequest;
import org.raftbroker.proto.peer.FollowResponse;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.Shards;
import org.raftbroker.time.Scheduler;
import org.raftbroker.time.SystemScheduler;

/**
 * Streams the messages of a shard's subjects from this node's replica to a peer. Each subject has
 * its own subscription; all subscriptions share the call. The call ends when the replica stops
 * serving. Confined to its event loop.
 */
final class FollowCall extends ServerCall.Listener<FollowRequest> {
  static final long KEEPALIVE_MILLIS = 2_000;

  /**
   * Maximum number of message bytes buffered because of the peer's flow control. The buffer
   * sustains throughput on a busy stream.
   */
  private static final int MAX_UNSENT_BYTES = 256 * 1024;

  private static final int FRAME_BYTES = 64 * 1024;

  private final ServerCall<FollowRequest, FollowResponse> call;
  private final EventExecutor loop;
  private final Shards shards;
  private final Delivery delivery;
  private final Map<Long, SubjectFeed> followedByKey = new LinkedHashMap<>();
  private @Nullable Shard shard;
  private Scheduler.@Nullable Timer signs;
  private boolean closed;

  FollowCall(
      ServerCall<FollowRequest, FollowResponse> call,
      EventExecutor loop,
      Shards shards,
      Delivery delivery) {
    this.call = call;
    this.loop = loop;
    this.shards = shards;
    this.delivery = delivery;
  }

  void start() {
    call.setOnReadyThreshold(MAX_UNSENT_BYTES);
    call.sendHeaders(new Metadata());
    call.request(1);
    Duration period = Duration.ofMillis(KEEPALIVE_MILLIS);
    signs = new SystemScheduler(loop).every(period, period, this::sendHeartbeat);
  }

  private void sendHeartbeat() {
    Shard followed = shard;
    if (closed || followed == null) {
      return;
    }
    if (!followed.status().servesLocally()) {
      end(Status.UNAVAILABLE.withDescription("this node's replica is no longer serving"));
    } else if (followed.status().hasLeaderContact() && call.isReady()) {
      call.sendMessage(FollowResponse.getDefaultInstance());
    }
  }

  @Override
  public void onMessage(FollowRequest request) {
    if (closed) {
      return;
    }
    if (request.hasSubject()) {
      follow(request);
    } else {
      SubjectFeed stopped = followedByKey.remove(request.getKey());
      if (stopped != null) {
        stopped.cancel();
      }
    }
    call.request(1);
  }

  private void follow(FollowRequest request) {
    SubjectFeed followed = new SubjectFeed(request.getKey());
    followedByKey.put(request.getKey(), followed);
    try {
      shard = shards.get(request.getShard());
      var _ =
          delivery
              .follow(
                  new Subject(request.getSubject().getSubject()),
                  request.getSubject().getFromId(),
                  followed)
              .whenComplete(
                  (placed, failure) -> loop.execute(() -> onPlaced(followed, placed, failure)));
    } catch (BrokerException rejection) {
      end(Status.INVALID_ARGUMENT.withDescription(rejection.getMessage()));
    }
  }

  private void onPlaced(
      SubjectFeed followed, @Nullable Subscription placed, @Nullable Throwable failure) {
    if (placed == null) {
      end(Status.UNAVAILABLE.withDescription(String.valueOf(failure)));
      return;
    }
    followed.subscription = placed;
    if (closed || followedByKey.get(followed.key) != followed) {
      placed.cancel();
    } else {
      placed.onReady();
    }
  }

  @Override
  public void onReady() {
    // Iterate over a copy, because sending may end the call and change the map.
    for (SubjectFeed followed : List.copyOf(followedByKey.values())) {
      if (followed.subscription != null) {
        followed.subscription.onReady();
      }
    }
  }

  @Override
  public void onHalfClose() {
    end(Status.OK);
  }

  @Override
  public void onCancel() {
    closed = true;
    cancelAll();
  }

  /**
   * Also cleans up on completion, because a failed write can close the call without going through
   * {@link #end}.
   */
  @Override
  public void onComplete() {
    onCancel();
  }

  private void end(Status status) {
    if (!closed) {
      closed = true;
      cancelAll();
      call.close(status, new Metadata());
    }
  }

  private void cancelAll() {
    if (signs != null) {
      signs.cancel();
    }
    List<SubjectFeed> all = List.copyOf(followedByKey.values());
    followedByKey.clear();
    all.forEach(SubjectFeed::cancel);
  }

  /** Streams one subject's messages to the peer. */
  private final class SubjectFeed implements Outbound {
    private final long key;
    private final List<StoredMessage> unsent = new ArrayList<>();
    private long unsentBytes;
    private @Nullable Subscription subscription;

    SubjectFeed(long key) {
      this.key = key;
    }

    void cancel() {
      if (subscription != null) {
        subscription.cancel();
      }
    }

    @Override
    public Executor executor() {
      return loop;
    }

    @Override
    public String client() {
      return "another node";
    }

    @Override
    public boolean isReady() {
      return !closed && call.isReady();
    }

    @Override
    public boolean hasRoomFor(StoredMessage message) {
      return true; // peers are trusted to read, so no memory is reserved
    }

    @Override
    public void send(StoredMessage message) {
      unsent.add(message);
      unsentBytes += message.frame().length;
      if (unsentBytes >= FRAME_BYTES) {
        flush();
      }
    }

    @Override
    public void flush() {
      if (!unsent.isEmpty() && !closed) {
        FollowResponse.Builder frame = FollowResponse.newBuilder().setKey(key);
        unsent.forEach(message -> frame.addMessages(ReplicaFormat.frame(message)));
        call.sendMessage(frame.build());
      }
      unsent.clear();
      unsentBytes = 0;
    }

    @Override
    public boolean sendBroadcast(byte[] frame) {
      throw new IllegalStateException("broadcasts cannot be forwarded over a peer subscription");
    }

    @Override
    public void sendProgress(long headId, boolean isCaughtUp) {
      flush();
      if (!closed) {
        call.sendMessage(FollowResponse.newBuilder().setKey(key).setHead(headId).build());
      }
    }

    @Override
    public void complete() {
      throw new IllegalStateException("a peer subscription has no end");
    }

    @Override
    public void end(BrokerException reason) {
      FollowCall.this.end(Status.UNAVAILABLE.withDescription(reason.getMessage()));
    }
  }
}
