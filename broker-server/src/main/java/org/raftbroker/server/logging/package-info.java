/** Formats the log, and writes it without blocking. {@code logback.xml} refers to these classes. */
@NullMarked
package org.raftbroker.server.logging;

import org.jspecify.annotations.NullMarked;
