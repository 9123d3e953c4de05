/**
 * The parts that all commands share: global options, connections, errors, value converters and
 * output.
 */
@NullMarked
package org.raftbroker.cli.framework;

import org.jspecify.annotations.NullMarked;
