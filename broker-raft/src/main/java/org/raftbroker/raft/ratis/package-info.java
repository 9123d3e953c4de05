/**
 * Implements shards as Ratis groups: the log, the state machine that applies it, snapshots, and the
 * safety-critical settings. No other package of {@code org.raftbroker} imports Ratis; {@code
 * docs/design/ratis.md} lists what it overrides.
 */
@NullMarked
package org.raftbroker.raft.ratis;

import org.jspecify.annotations.NullMarked;
