/**
 * Reads configuration records from a YAML file and the environment. Reports all problems together,
 * each with its line, the allowed values and the fix. Depends on every configuration record, but
 * not on the components that use them.
 */
@NullMarked
package org.raftbroker.server.config;

import org.jspecify.annotations.NullMarked;
