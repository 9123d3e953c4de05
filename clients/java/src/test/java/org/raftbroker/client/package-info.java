/** Client tests, using fake nodes with injected failures. */
@NullMarked
package org.raftbroker.client;

import org.jspecify.annotations.NullMarked;
