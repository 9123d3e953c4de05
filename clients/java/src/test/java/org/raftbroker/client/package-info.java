/** Tests of the client, with nodes that fail on request. */
@NullMarked
package org.raftbroker.client;

import org.jspecify.annotations.NullMarked;
