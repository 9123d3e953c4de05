package org.raftbroker.raft.ratis;

import java.util.List;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.raftbroker.storage.Outcome;

/**
 * The outcomes of a log entry. They are passed through Ratis without serialization, because they
 * never leave the process.
 */
record Outcomes(List<Outcome> list) implements Message {
  @Override
  public ByteString getContent() {
    return ByteString.EMPTY;
  }
}
