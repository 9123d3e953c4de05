package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.Collection;
import java.util.function.Function;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotReplyProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteReplyProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteRequestProto;
import org.apache.ratis.proto.RaftProtos.StartLeaderElectionReplyProto;
import org.apache.ratis.proto.RaftProtos.StartLeaderElectionRequestProto;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.rpc.RpcFactory;
import org.apache.ratis.rpc.RpcType;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerRpc;
import org.apache.ratis.server.ServerFactory;
import org.apache.ratis.server.leader.FollowerInfo;
import org.apache.ratis.server.leader.LeaderState;
import org.apache.ratis.server.leader.LogAppender;
import org.apache.ratis.thirdparty.com.google.protobuf.MessageLite;
import org.raftbroker.raft.rpc.RpcServer;

/**
 * The transport for inbound and outbound Ratis RPCs. For log replication, each follower has its own
 * {@link LogSender}; all other calls are rare. Thread-safe; blocks.
 */
final class RaftTransport implements RaftServerRpc {
  /** The response timeout, which is longer than the election timeout. */
  private static final long TIMEOUT_MILLIS = 5_000;

  private final Settings settings;
  private final RpcServer port;

  /**
   * @param responses creates the request handler for a Ratis server
   */
  record Settings(
      InetSocketAddress address,
      PeerCalls calls,
      Function<RaftServer, RpcServer.Responses> responses) {
    Parameters toParameters() {
      Parameters parameters = new Parameters();
      parameters.put(Settings.class.getName(), this, Settings.class);
      return parameters;
    }
  }

  /** The RPC type of this transport, which Ratis instantiates by class name. */
  static final class Type implements RpcType {
    @Override
    public String name() {
      return getClass().getName();
    }

    @Override
    public RpcFactory newFactory(Parameters parameters) {
      return new Factory(this, parameters.getNonNull(Settings.class.getName(), Settings.class));
    }
  }

  private record Factory(RpcType getRpcType, Settings settings) implements ServerFactory {
    @Override
    public RaftServerRpc newRaftServerRpc(RaftServer server) {
      return new RaftTransport(settings, server);
    }

    @Override
    public LogAppender newLogAppender(
        RaftServer.Division server, LeaderState leader, FollowerInfo follower) {
      return new LogSender(server, leader, follower, settings.calls);
    }
  }

  private RaftTransport(Settings settings, RaftServer raft) {
    this.settings = settings;
    this.port =
        new RpcServer(
            settings.address,
            settings.calls.credentials(),
            RaftSettings.MAX_REQUEST_BYTES,
            settings.responses.apply(raft));
  }

  @Override
  public RpcType getRpcType() {
    return new Type();
  }

  @Override
  public void start() throws IOException {
    try {
      port.start();
    } catch (IOException e) {
      throw new IOException(
          String.format(
              "cannot listen on %s for Raft (%s); stop the process that uses the address,"
                  + " or change this member's raft address or listen.raft",
              settings.address, e.getMessage()),
          e);
    }
  }

  @Override
  public void close() throws IOException {
    port.close();
  }

  @Override
  public InetSocketAddress getInetSocketAddress() {
    return settings.address;
  }

  @Override
  public void addRaftPeers(Collection<RaftPeer> peers) {
    settings.calls.addVoters(peers);
  }

  @Override
  public RequestVoteReplyProto requestVote(RequestVoteRequestProto request) throws IOException {
    return RequestVoteReplyProto.parseFrom(
        ask(request.getServerRequest(), RaftMethod.VOTE, request));
  }

  @Override
  public StartLeaderElectionReplyProto startLeaderElection(StartLeaderElectionRequestProto request)
      throws IOException {
    return StartLeaderElectionReplyProto.parseFrom(
        ask(request.getServerRequest(), RaftMethod.TIMEOUT_NOW, request));
  }

  private byte[] ask(RaftRpcRequestProto header, RaftMethod method, MessageLite request)
      throws IOException {
    RaftPeerId peer = RaftPeerId.valueOf(header.getReplyId());
    return settings.calls.ask(peer, method, request.toByteArray(), TIMEOUT_MILLIS);
  }

  @Override
  public AppendEntriesReplyProto appendEntries(AppendEntriesRequestProto request) {
    throw new UnsupportedOperationException("this RPC is sent by LogSender");
  }

  @Override
  public InstallSnapshotReplyProto installSnapshot(InstallSnapshotRequestProto request) {
    throw new UnsupportedOperationException("this RPC is sent by LogSender");
  }

  @Override
  public void handleException(RaftPeerId peer, Exception failure, boolean reconnect) {
    throw new UnsupportedOperationException("this RPC is sent by LogSender");
  }
}
