package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.net.SocketException;
import java.net.SocketTimeoutException;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.raftbroker.cluster.address.AddressBook;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.config.Address;
import org.raftbroker.proto.cluster.ListSnapshotRequest;
import org.raftbroker.proto.cluster.ReadSnapshotRequest;
import org.raftbroker.proto.cluster.SnapshotChunk;
import org.raftbroker.proto.cluster.SnapshotListing;
import org.raftbroker.raft.rpc.ConnectionPool;
import org.raftbroker.raft.rpc.RpcConnection;
import org.raftbroker.raft.transfer.SnapshotDownload;
import org.raftbroker.tls.NodeCredentials;

/** Calls to the Raft ports of other nodes. Thread-safe; blocks. */
record PeerCalls(
    AddressBook addresses, NodeCredentials credentials, Map<RaftPeerId, ConnectionPool> pools)
    implements SnapshotDownload.Sources {
  private static final long PING_MILLIS = 2_000;

  /** Long enough for a busy disk to take a snapshot or to verify an SST file. */
  private static final long SNAPSHOT_MILLIS = 120_000;

  ConnectionPool pool(RaftPeerId id) {
    return pools.computeIfAbsent(
        id, absent -> new ConnectionPool(id.toString(), () -> connect(id)));
  }

  private RpcConnection connect(RaftPeerId id) throws IOException {
    Address address = addresses.raftAddresses().get(id.toString());
    if (address == null) {
      throw new IOException("the address of " + id + " is unknown");
    }
    Address endpoint = addresses.endpoint(address);
    try {
      return RpcConnection.open(id.toString(), endpoint.toString(), credentials);
    } catch (SocketException | SocketTimeoutException e) {
      addresses.moveOnFrom(address, endpoint);
      throw new IOException(e.getMessage() + " (" + endpoint + ")", e);
    }
  }

  /** Makes an idempotent call. A rejection is thrown as an {@link IOException}. */
  byte[] ask(RaftPeerId id, RaftMethod method, byte[] request, long timeoutMillis)
      throws IOException {
    return pool(id).call(method.number, request, timeoutMillis);
  }

  @Override
  public SnapshotListing list(String memberId, ListSnapshotRequest request) throws IOException {
    return SnapshotListing.parseFrom(
        ask(
            RaftPeerId.valueOf(memberId),
            RaftMethod.LIST_SNAPSHOT,
            request.toByteArray(),
            SNAPSHOT_MILLIS));
  }

  @Override
  public SnapshotChunk read(String memberId, ReadSnapshotRequest request) throws IOException {
    return SnapshotChunk.parseFrom(
        ask(
            RaftPeerId.valueOf(memberId),
            RaftMethod.READ_SNAPSHOT,
            request.toByteArray(),
            SNAPSHOT_MILLIS));
  }

  /** Throws with the member's address unless its Raft port responds. */
  void ping(Member peer) throws IOException {
    try {
      ask(RaftPeerId.valueOf(peer.id()), RaftMethod.PING, new byte[0], PING_MILLIS);
    } catch (RpcConnection.RejectedException e) {
      // Versions before 1.3 do not know the method, but their rejection is a response too.
    } catch (IOException e) {
      throw new IOException(
          "the Raft port of %s is unreachable at %s: %s"
              .formatted(peer.id(), peer.raft(), e.getMessage()),
          e);
    }
  }

  /** Records the addresses in a Raft configuration. */
  void addVoters(Collection<RaftPeer> voters) {
    voters.forEach(voter -> addresses.addVoter(voter.getId().toString(), voter.getAddress()));
  }

  /** Returns the known peers with the given IDs, sorted by ID. */
  List<RaftPeer> peers(Collection<String> ids) {
    return addresses.raftAddresses().entrySet().stream()
        .filter(known -> ids.contains(known.getKey()))
        .map(known ->
            RaftPeer.newBuilder()
                .setId(known.getKey())
                .setAddress(known.getValue().toString())
                .build())
        .toList();
  }
}
