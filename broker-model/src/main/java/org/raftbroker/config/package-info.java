/**
 * How a configuration record reads its section. Does not depend on YAML or the environment, which
 * are behind {@link org.raftbroker.config.ConfigSection}.
 */
@NullMarked
package org.raftbroker.config;

import org.jspecify.annotations.NullMarked;
