/**
 * Runs tests outside Maven, whose reactor makes each module wait for the tests of its dependencies.
 */
@NullMarked
package org.raftbroker.testlauncher;

import org.jspecify.annotations.NullMarked;
