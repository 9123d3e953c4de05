package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.apache.ratis.client.impl.ClientProtoUtils;
import org.apache.ratis.proto.RaftProtos.CommitInfoProto;
import org.apache.ratis.proto.RaftProtos.GroupInfoReplyProto;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.rpc.CallId;
import org.apache.ratis.util.ProtoUtils;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Queries and changes the voters of a shard's Raft group through its local or remote leader, one
 * step at a time. A change based on a stale voter set is rejected, so concurrent changes from two
 * nodes never undo each other. Thread-safe; blocks.
 *
 * @param likely supplies the members to try first, because they probably have a replica
 */
record Voters(RaftGroupId group, PeerCalls calls, Supplier<List<String>> likely) {
  private static final Logger log = LoggerFactory.getLogger(Voters.class);

  /**
   * The timeout for a membership change. The leader responds when the new voter has caught up.
   * After a timeout, the change continues in the background, and the caller must check its result
   * later.
   */
  private static final long CHANGE_MILLIS = 30_000;

  private static final long QUESTION_MILLIS = 2_000;

  private static final ClientId CLIENT = ClientId.randomId();

  /**
   * A leader's description of its group.
   *
   * @param isChanging whether a membership change is in progress; {@code voters} is then the new
   *     configuration
   * @param committedIndex the commit index at the time of the response
   */
  record Known(RaftPeerId leader, List<RaftPeer> voters, boolean isChanging, long committedIndex) {
    boolean has(RaftPeerId id) {
      return voters.stream().anyMatch(voter -> voter.getId().equals(id));
    }
  }

  /**
   * Queries the members in turn, except {@code butNot}, until the leader responds. Returns null if
   * no leader responds. A response implies that a majority has confirmed the leadership.
   */
  @Nullable Known ask(@Nullable RaftPeerId butNot) {
    Set<RaftPeer> inOrder = new LinkedHashSet<>(calls.peers().of(likely.get()));
    inOrder.addAll(calls.peers().all());
    for (RaftPeer peer : inOrder) {
      if (!peer.getId().equals(butNot)) {
        try {
          return known(
              peer.getId(),
              GroupInfoReplyProto.parseFrom(
                  calls.ask(
                      peer.getId(),
                      RaftMethod.DESCRIBE,
                      ProtoUtils.toRaftGroupIdProtoBuilder(group).build(),
                      QUESTION_MILLIS)));
        } catch (IOException e) {
          log.atDebug()
              .setCause(e)
              .addKeyValue("peer", peer)
              .log("no response; trying the next member");
        }
      }
    }
    return null;
  }

  private static Known known(RaftPeerId leader, GroupInfoReplyProto info) throws IOException {
    return new Known(
        leader,
        ProtoUtils.toRaftPeers(info.getConf().getPeersList()),
        info.getConf().getOldPeersCount() > 0,
        info.getCommitInfosList().stream()
            .filter(of -> of.getServer().getId().equals(leader.toByteString()))
            .mapToLong(CommitInfoProto::getCommitIndex)
            .findFirst()
            .orElseThrow(() -> new IOException(leader + " did not report its commit index")));
  }

  /**
   * Adds a voter, waiting for it to catch up. Throws if the leader does not confirm the promotion.
   */
  void add(Known known, RaftPeer voter) throws IOException {
    change(
        known,
        SetConfigurationRequest.Arguments.newBuilder()
            .setServersInNewConf(List.of(voter))
            .setMode(SetConfigurationRequest.Mode.ADD)
            .build());
  }

  /**
   * Removes the voters that do not match {@code kept}. Fails if the membership has changed since
   * {@code known} was obtained, or if the result is unknown.
   */
  void keepOnly(Known known, Predicate<RaftPeerId> kept) throws IOException {
    change(
        known,
        SetConfigurationRequest.Arguments.newBuilder()
            .setServersInCurrentConf(known.voters)
            .setServersInNewConf(known.voters.stream().filter(v -> kept.test(v.getId())).toList())
            .setMode(SetConfigurationRequest.Mode.COMPARE_AND_SET)
            .build());
  }

  private void change(Known known, SetConfigurationRequest.Arguments wanted) throws IOException {
    SetConfigurationRequest request =
        new SetConfigurationRequest(CLIENT, known.leader, group, CallId.getAndIncrement(), wanted);
    calls.ask(
        known.leader,
        RaftMethod.CONFIGURE,
        ClientProtoUtils.toSetConfigurationRequestProto(request),
        CHANGE_MILLIS);
  }
}
