/** The commands that publish, read and verify messages. */
@NullMarked
package org.raftbroker.cli.messages;

import org.jspecify.annotations.NullMarked;
