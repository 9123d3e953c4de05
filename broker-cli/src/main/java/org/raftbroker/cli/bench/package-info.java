/** The command-line interface of the load generator. */
@NullMarked
package org.raftbroker.cli.bench;

import org.jspecify.annotations.NullMarked;
