/**
 * The vocabulary of all other packages: a subject, a message without an id, a message with one, and
 * why a request is refused. Depends on the JDK, {@code ByteString} and the wire form of a message;
 * on no stores, no Raft, no transport.
 */
@NullMarked
package org.raftbroker.message;

import org.jspecify.annotations.NullMarked;
