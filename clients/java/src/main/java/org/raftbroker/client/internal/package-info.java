/** The publisher's state machine. It is public only for the simulator, and not part of the API. */
@NullMarked
package org.raftbroker.client.internal;

import org.jspecify.annotations.NullMarked;
