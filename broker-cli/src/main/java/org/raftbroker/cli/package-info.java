/**
 * {@code brokerctl}, the command-line tool. Each command has a class, in the subpackage for its
 * feature. The tool uses only the public API, not server internals.
 */
@NullMarked
package org.raftbroker.cli;

import org.jspecify.annotations.NullMarked;
