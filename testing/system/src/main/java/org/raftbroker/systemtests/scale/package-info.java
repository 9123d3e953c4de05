/** The measurements of {@code ./dev scale} and their evaluation. Has no side effects. */
@NullMarked
package org.raftbroker.systemtests.scale;

import org.jspecify.annotations.NullMarked;
