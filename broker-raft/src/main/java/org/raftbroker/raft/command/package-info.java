/**
 * The content of the Raft log: commands, the submissions that deduplicate them, entries, and their
 * encoding. No I/O.
 */
@NullMarked
package org.raftbroker.raft.command;

import org.jspecify.annotations.NullMarked;
