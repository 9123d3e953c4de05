/** Gives tests with JUnit 5 or newer a real node. */
@NullMarked
package org.raftbroker.junit;

import org.jspecify.annotations.NullMarked;
