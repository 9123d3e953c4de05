/** Authenticates callers, and applies the current policy to their calls and their open streams. */
@NullMarked
package org.raftbroker.server.access;

import org.jspecify.annotations.NullMarked;
