/** The commands that run a local development cluster. */
@NullMarked
package org.raftbroker.cli.dev;

import org.jspecify.annotations.NullMarked;
