/**
 * {@code brokerctl}, the command-line tool. Each command has a class, in the subpackage for its
 * feature. It only uses the public API and no server internals.
 */
@NullMarked
package org.raftbroker.cli;

import org.jspecify.annotations.NullMarked;
