/** Loading, renewal and verification of certificates, and their mapping to node identities. */
@NullMarked
package org.raftbroker.tls;

import org.jspecify.annotations.NullMarked;
