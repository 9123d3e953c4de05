package org.raftbroker.raft;

import org.raftbroker.raft.read.ReplicaClients;
import org.raftbroker.raft.write.Forwarder;

/** Access to other nodes, for the write path and for the read path. Thread-safe; never blocks. */
public interface Peers extends Forwarder, ReplicaClients {}
