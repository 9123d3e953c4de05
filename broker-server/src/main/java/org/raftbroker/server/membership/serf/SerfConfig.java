package org.raftbroker.server.membership.serf;

import org.raftbroker.config.Address;
import org.raftbroker.config.ConfigSection;
import org.raftbroker.config.Secret;

/**
 * The address of this node's Serf agent. YAML section {@code membership.serf}. Each node needs its
 * own agent, because the agent's tags carry the node's addresses.
 *
 * @param rpc the agent's {@code -rpc-addr}; default 127.0.0.1:7373
 * @param authKey the agent's {@code rpc_auth}; default none
 */
public record SerfConfig(Address rpc, Secret authKey) {
  private static final Address RPC = new Address("127.0.0.1", 7373);

  public static SerfConfig read(ConfigSection yaml) {
    return new SerfConfig(
        Address.read(yaml, "rpc", RPC.toString(), "host:port, such as 127.0.0.1:7373").orElse(RPC),
        new Secret(yaml.text("authKey", "")));
  }
}
