package org.raftbroker.spring;

import org.raftbroker.client.ClientEvent;

/** Records client metrics. Hides Micrometer's meters, which are an optional dependency. */
interface Meters {
  void record(ClientEvent event);
}
