/**
 * The API through which config records read their values. YAML and environment variables are hidden
 * behind {@link org.raftbroker.config.ConfigSection}.
 */
@NullMarked
package org.raftbroker.config;

import org.jspecify.annotations.NullMarked;
