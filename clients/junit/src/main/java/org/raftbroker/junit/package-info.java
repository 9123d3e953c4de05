/** An extension for JUnit 5 or later that runs a real node for tests. */
@NullMarked
package org.raftbroker.junit;

import org.jspecify.annotations.NullMarked;
