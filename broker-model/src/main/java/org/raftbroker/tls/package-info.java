/** Certificates: how they are read, renewed and checked, and which node they name. */
@NullMarked
package org.raftbroker.tls;

import org.jspecify.annotations.NullMarked;
