/** What tenants use, and whether their quotas allow more. */
@NullMarked
package org.raftbroker.engine.quota;

import org.jspecify.annotations.NullMarked;
