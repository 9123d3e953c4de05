/** Backups in a directory or an S3 bucket. brokerctl writes them; nodes restore from them. */
@NullMarked
package org.raftbroker.backup;

import org.jspecify.annotations.NullMarked;
