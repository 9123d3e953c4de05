/** The commands for certificates, API keys, permissions and tenants. */
@NullMarked
package org.raftbroker.cli.security;

import org.jspecify.annotations.NullMarked;
