package org.raftbroker.server.peer;

import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.Status;
import io.netty.util.concurrent.EventExecutor;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.subscription.Feeds.Feed;
import org.raftbroker.engine.subscription.Feeds.Receiver;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.peer.FollowRequest;
import org.raftbroker.proto.peer.FollowResponse;
import org.raftbroker.proto.peer.FollowSubject;
import org.raftbroker.proto.peer.PeerGrpc;
import org.raftbroker.raft.consensus.ReplicaDirectory;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Streams messages for one shard's subjects from a replica on another node. All subjects share one
 * stream, so thousands of subjects use no more connection resources than a single subject. If the
 * stream ends, or its heartbeats time out, all subjects resume on the next replica, each from its
 * next ID. No message is lost or delivered twice.
 *
 * <p>No backpressure is needed, because received messages are kept only in the subjects' bounded
 * tail caches.
 *
 * <p>Thread-safe. State is guarded by this. Receivers are called outside of the lock, on event
 * loops.
 */
final class ShardFeed {
  private static final Logger log = LoggerFactory.getLogger(ShardFeed.class);

  /**
   * How long the feed waits for a frame from the replica before failing over: three heartbeat
   * intervals.
   */
  private static final long MAX_SILENCE_NANOS =
      TimeUnit.MILLISECONDS.toNanos(3 * FollowCall.KEEPALIVE_MILLIS);

  private static final long FIRST_PAUSE_MILLIS = 20;
  private static final long MAX_PAUSE_MILLIS = 1_000;

  /** Maximum number of frames requested ahead of the frame that is being processed. */
  private static final int FRAMES_AHEAD = 4;

  private final int shard;
  private final ReplicaDirectory directory;
  private final PeerConnections peers;
  private final EventExecutor timer;

  private final Map<Long, SubjectFeed> followedByKey = new LinkedHashMap<>();
  private @Nullable Stream stream;
  private boolean pausing;
  private boolean closed;
  private long pauseMillis = FIRST_PAUSE_MILLIS;
  private long lastKey;
  private int turn;

  ShardFeed(int shard, ReplicaDirectory directory, PeerConnections peers, EventExecutor timer) {
    this.shard = shard;
    this.directory = directory;
    this.peers = peers;
    this.timer = timer;
    // Derive the starting replica from the node ID, to spread the load across replicas.
    this.turn = peers.selfId().hashCode() + shard;
  }

  Feed follow(Subject subject, long fromId, Receiver follower) {
    SubjectFeed followed;
    synchronized (this) {
      followed = new SubjectFeed(++lastKey, subject, fromId, follower);
      followedByKey.put(followed.key, followed);
      if (stream != null) {
        stream.add(followed);
      } else {
        openUnlessPausing();
      }
    }
    return followed;
  }

  /** Fails over if the replica has not sent a heartbeat in time. Call about once per second. */
  void check() {
    Stream silent;
    synchronized (this) {
      if (stream == null || System.nanoTime() - stream.lastContactNanos < MAX_SILENCE_NANOS) {
        return;
      }
      silent = stream;
      leave(silent, "no heartbeat for " + TimeUnit.NANOSECONDS.toMillis(MAX_SILENCE_NANOS) + " ms");
    }
    silent.call.cancel("no heartbeat from the replica", null);
  }

  /** Ends the stream. Nothing is delivered afterwards. */
  synchronized void close() {
    closed = true;
    followedByKey.clear();
    endStream();
  }

  private void endStream() {
    Stream ended = stream;
    stream = null;
    if (ended != null) {
      ended.call.cancel("no subjects left to follow", null);
    }
  }

  // -- Methods called with the lock held

  private void openUnlessPausing() {
    if (pausing || closed || followedByKey.isEmpty()) {
      return;
    }
    List<String> others =
        directory.replicas(shard).stream().filter(id -> !id.equals(peers.selfId())).toList();
    ClientCall<FollowRequest, FollowResponse> call = null;
    String member = "";
    if (!others.isEmpty()) {
      member = others.get(Math.floorMod(turn, others.size()));
      call = peers.call(member, PeerGrpc.getFollowMethod());
    }
    if (call == null) {
      pause();
      return;
    }
    Stream opened = new Stream(member, call);
    // Assign before start(), because a call that fails immediately closes before start() returns.
    stream = opened;
    call.start(opened, new Metadata());
    call.request(FRAMES_AHEAD);
    for (SubjectFeed followed : followedByKey.values()) {
      if (stream == opened) {
        opened.add(followed);
      }
    }
  }

  private void pause() {
    pausing = true;
    turn++;
    try {
      var _ =
          timer.schedule(
              () -> {
                synchronized (this) {
                  pausing = false;
                  if (stream == null) {
                    openUnlessPausing();
                  }
                }
              },
              pauseMillis,
              TimeUnit.MILLISECONDS);
    } catch (RejectedExecutionException e) {
      closed = true; // the event loops have shut down, and so have all subscriptions
    }
    pauseMillis = Math.min(2 * pauseMillis, MAX_PAUSE_MILLIS);
  }

  // -- Handlers for events from the replica

  private synchronized void leave(Stream ended, String why) {
    if (stream != ended) {
      return; // already failed over
    }
    stream = null;
    if (!closed && !followedByKey.isEmpty()) {
      pause();
    }
    log.atInfo()
        .addKeyValue("shard", shard)
        .addKeyValue("replica", ended.member)
        .addKeyValue("why", why)
        .log("stopped following a replica");
  }

  private void onFrame(Stream from, FollowResponse frame) {
    SubjectFeed followed;
    List<StoredMessage> messages = List.of();
    synchronized (this) {
      if (stream != from) {
        return;
      }
      from.lastContactNanos = System.nanoTime();
      pauseMillis = FIRST_PAUSE_MILLIS;
      followed = followedByKey.get(frame.getKey());
      if (followed != null && frame.getMessagesCount() > 0) {
        messages = followed.take(frame);
      } else if (followed != null) {
        followed.nextId = Math.max(followed.nextId, frame.getHead() + 1);
      }
    }
    if (followed == null) {
      return; // a heartbeat, or the subject is no longer followed
    }
    if (!messages.isEmpty()) {
      followed.follower.onMessages(messages);
    } else if (frame.getMessagesCount() == 0) {
      followed.follower.onHead(frame.getHead());
    }
  }

  /** A followed subject and its next expected message ID. */
  private final class SubjectFeed implements Feed {
    private final long key;
    private final Subject subject;
    private final Receiver follower;

    // Guarded by the ShardFeed.
    private long nextId;

    SubjectFeed(long key, Subject subject, long nextId, Receiver follower) {
      this.key = key;
      this.subject = subject;
      this.nextId = nextId;
      this.follower = follower;
    }

    private List<StoredMessage> take(FollowResponse frame) {
      List<StoredMessage> messages = new ArrayList<>(frame.getMessagesCount());
      for (StoredMessage message : ReplicaFormat.messages(subject, frame.getMessagesList())) {
        if (message.id() >= nextId) {
          messages.add(message);
          nextId = message.id() + 1;
        }
      }
      return messages;
    }

    @Override
    public void stop() {
      synchronized (ShardFeed.this) {
        if (followedByKey.remove(key) == null) {
          return;
        }
        if (followedByKey.isEmpty()) {
          endStream();
        } else if (stream != null) {
          stream.call.sendMessage(
              FollowRequest.newBuilder().setShard(shard).setKey(key).setStop(true).build());
        }
      }
    }
  }

  /** The call to one replica. Requests are sent under the lock, which keeps them in order. */
  private final class Stream extends ClientCall.Listener<FollowResponse> {
    private final String member;
    private final ClientCall<FollowRequest, FollowResponse> call;

    // Guarded by the ShardFeed.
    private long lastContactNanos = System.nanoTime();

    Stream(String member, ClientCall<FollowRequest, FollowResponse> call) {
      this.member = member;
      this.call = call;
    }

    void add(SubjectFeed followed) {
      call.sendMessage(
          FollowRequest.newBuilder()
              .setShard(shard)
              .setKey(followed.key)
              .setSubject(
                  FollowSubject.newBuilder()
                      .setSubject(followed.subject.name())
                      .setFromId(followed.nextId))
              .build());
    }

    @Override
    public void onMessage(FollowResponse frame) {
      onFrame(this, frame);
      call.request(1);
    }

    @Override
    public void onClose(Status status, Metadata trailers) {
      leave(this, status.getCode() + " " + status.getDescription());
    }
  }
}
