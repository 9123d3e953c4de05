/** Log formatting classes, referenced by {@code logback.xml}. Depends only on logback. */
@NullMarked
package org.raftbroker.server.logging;

import org.jspecify.annotations.NullMarked;
