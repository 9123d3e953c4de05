package org.raftbroker.storage;

/**
 * Reads this replica's applied state. Thread-safe; each call sees a consistent state that is at
 * least as new as the last entry whose {@code onApplied} began before the call. May access the
 * disk, except where noted. Code that reads only one kind of data should depend on the matching
 * superinterface.
 *
 * <p>Every method throws {@link StoreException} if the disk fails or a checksum does not match;
 * nothing partial is returned.
 *
 * <p>After a split, listings omit the {@linkplain SplitState foreign} subjects, except for the
 * backlog and the journal. The results of point lookups for foreign subjects are undefined.
 */
public interface ShardReader extends MessageReader, GroupReader, TierReader, JournalReader {}
