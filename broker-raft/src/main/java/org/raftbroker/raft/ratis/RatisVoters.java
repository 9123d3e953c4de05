package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.apache.ratis.client.impl.ClientProtoUtils;
import org.apache.ratis.proto.RaftProtos.CommitInfoProto;
import org.apache.ratis.proto.RaftProtos.GroupInfoReplyProto;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.protocol.SetConfigurationRequest.Mode;
import org.apache.ratis.rpc.CallId;
import org.apache.ratis.util.ProtoUtils;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.replica.RaftMembership;
import org.raftbroker.proto.cluster.HealthReport;
import org.raftbroker.proto.cluster.HealthRequest;
import org.raftbroker.raft.control.Voters;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Implements {@link Voters} with Ratis configuration requests.
 *
 * @param likely supplies the members to try first, because they probably have a replica
 */
record RatisVoters(
    RaftGroupHandle local,
    PeerCalls calls,
    Supplier<List<String>> likely,
    AtomicReference<String> lastLeader)
    implements Voters {
  private static final Logger log = LoggerFactory.getLogger(RatisVoters.class);

  /**
   * The timeout for a membership change. The leader responds when the new voter has caught up.
   * After a timeout, the change continues in the background, and the caller must check its result
   * later.
   */
  private static final long CHANGE_MILLIS = 30_000;

  private static final long QUESTION_MILLIS = 2_000;

  private static final ClientId CLIENT = ClientId.randomId();

  @Override
  public @Nullable RaftMembership describe() {
    String leader = Objects.requireNonNullElse(local.leaderId(), lastLeader.get());
    Set<RaftPeer> inOrder = new LinkedHashSet<>(calls.peers(List.of(leader)));
    inOrder.addAll(calls.peers(likely.get()));
    inOrder.addAll(calls.peers(calls.addresses().raftAddresses().keySet()));
    for (RaftPeer peer : inOrder) {
      try {
        return describe(peer.getId());
      } catch (IOException e) {
        log.atDebug()
            .setCause(e)
            .addKeyValue("peer", peer)
            .log("no response; trying the next member");
      }
    }
    return null;
  }

  private RaftMembership describe(RaftPeerId leader) throws IOException {
    byte[] request = ProtoUtils.toRaftGroupIdProtoBuilder(local.id).build().toByteArray();
    GroupInfoReplyProto info =
        GroupInfoReplyProto.parseFrom(
            calls.ask(leader, RaftMethod.DESCRIBE, request, QUESTION_MILLIS));
    List<RaftPeer> voters = ProtoUtils.toRaftPeers(info.getConf().getPeersList());
    calls.addVoters(voters);
    lastLeader.set(leader.toString());
    List<String> voterIds = voters.stream().map(voter -> voter.getId().toString()).toList();
    return new RaftMembership(
        leader.toString(),
        voterIds,
        info.getConf().getOldPeersCount() > 0,
        info.getRole().getLeaderInfo().getFollowerInfoList().stream()
            .map(follower -> follower.getId().getId().toStringUtf8())
            .filter(id -> !voterIds.contains(id))
            .toList(),
        info.getCommitInfosList().stream()
            .filter(of -> of.getServer().getId().equals(leader.toByteString()))
            .mapToLong(CommitInfoProto::getCommitIndex)
            .findFirst()
            .orElseThrow(() -> new IOException(leader + " did not report its commit index")));
  }

  @Override
  public OptionalLong replicaBytes(String memberId) {
    byte[] request = HealthRequest.newBuilder().setShard(local.shard).build().toByteArray();
    try {
      byte[] response =
          calls.ask(RaftPeerId.valueOf(memberId), RaftMethod.HEALTH, request, QUESTION_MILLIS);
      return OptionalLong.of(HealthReport.parseFrom(response).getReplicaBytes());
    } catch (IOException e) {
      log.atDebug().setCause(e).addKeyValue("peer", memberId).log("no replica size reported");
      return OptionalLong.empty();
    }
  }

  @Override
  public Map<String, String> addresses(List<String> memberIds) {
    return calls.peers(memberIds).stream()
        .collect(Collectors.toMap(peer -> peer.getId().toString(), RaftPeer::getAddress));
  }

  @Override
  public void add(RaftMembership group, String memberId) throws IOException {
    change(group, Mode.ADD, List.of(memberId));
  }

  @Override
  public void retain(RaftMembership group, List<String> memberIds) throws IOException {
    change(group, Mode.COMPARE_AND_SET, memberIds);
  }

  private void change(RaftMembership group, Mode mode, List<String> memberIds) throws IOException {
    RaftPeerId leader = RaftPeerId.valueOf(group.leaderId());
    var arguments =
        SetConfigurationRequest.Arguments.newBuilder()
            .setServersInCurrentConf(calls.peers(group.voters()))
            .setServersInNewConf(calls.peers(memberIds))
            .setMode(mode)
            .build();
    var request =
        new SetConfigurationRequest(CLIENT, leader, local.id, CallId.getAndIncrement(), arguments);
    calls.ask(
        leader,
        RaftMethod.CONFIGURE,
        ClientProtoUtils.toSetConfigurationRequestProto(request).toByteArray(),
        CHANGE_MILLIS);
  }
}
