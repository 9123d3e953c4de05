/** The commands that create, verify and prune backups. */
@NullMarked
package org.raftbroker.cli.backup;

import org.jspecify.annotations.NullMarked;
