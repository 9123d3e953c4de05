/**
 * The core types shared by all other packages: subjects, new and stored messages, and error
 * reasons. Depends only on the JDK, {@code ByteString} and the message wire format, not on storage,
 * Raft or transport.
 */
@NullMarked
package org.raftbroker.message;

import org.jspecify.annotations.NullMarked;
