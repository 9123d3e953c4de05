/** The commands for consumer groups and dead letters. */
@NullMarked
package org.raftbroker.cli.groups;

import org.jspecify.annotations.NullMarked;
