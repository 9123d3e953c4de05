/** What tenants use, and whether their quotas allow more. */
@NullMarked
package org.raftbroker.server.quota;

import org.jspecify.annotations.NullMarked;
