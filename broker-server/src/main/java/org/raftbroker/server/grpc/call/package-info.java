/**
 * The processing that all calls share: authentication, decoding, validation, limits, auditing and
 * error mapping.
 */
@NullMarked
package org.raftbroker.server.grpc.call;

import org.jspecify.annotations.NullMarked;
