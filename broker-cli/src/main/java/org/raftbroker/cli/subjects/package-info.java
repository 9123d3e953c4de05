/** The commands that manage subjects and retention policies. */
@NullMarked
package org.raftbroker.cli.subjects;

import org.jspecify.annotations.NullMarked;
