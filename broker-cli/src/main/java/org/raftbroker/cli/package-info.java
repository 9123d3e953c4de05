/**
 * {@code brokerctl}, the command-line tool. Each command has a class. {@code Servers} (which nodes
 * to use, through the Java client) and {@code Failure} (the error and the exit code) are shared. It
 * only uses the public API and no server internals.
 */
@NullMarked
package org.raftbroker.cli;

import org.jspecify.annotations.NullMarked;
