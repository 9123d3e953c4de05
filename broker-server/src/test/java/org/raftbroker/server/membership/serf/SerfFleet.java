package org.raftbroker.server.membership.serf;

import java.io.IOException;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.address.AddressBook;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.config.Address;
import org.raftbroker.config.Secret;
import org.raftbroker.server.membership.Fleet;
import org.raftbroker.server.membership.Membership;
import org.raftbroker.server.membership.Presence;
import org.raftbroker.time.SystemScheduler;

/** Members on this machine, each with its own real Serf agent. */
final class SerfFleet implements Fleet {
  static final String CLUSTER = "fleet";

  private final Path logs;
  private final Map<String, SerfAgent> agentById = new HashMap<>();
  private final List<Membership> started = new ArrayList<>();
  private @Nullable SerfAgent contact;
  private int made;

  SerfFleet(Path logs) {
    this.logs = logs;
  }

  @Override
  public Member member(String id) {
    made++;
    return new Member(
        id,
        new Address("127.0.0.1", 40_000 + made),
        new Address("127.0.0.1", 41_000 + made),
        new Address("127.0.0.1", 42_000 + made));
  }

  /** Returns the agent of a member. Each member always has the same agent. */
  SerfAgent agent(String id) {
    return agentById.computeIfAbsent(id, name -> new SerfAgent(name, logs));
  }

  void startAgent(String id) {
    SerfAgent agent = agent(id);
    if (!agent.isRunning()) {
      agent.start(contact);
      contact = contact == null ? agent : contact;
    }
  }

  @Override
  public Membership start(Member member) throws IOException {
    startAgent(member.id());
    Membership membership = membership(member, SerfAgent.AUTH_KEY);
    started.add(membership);
    membership.start(SystemScheduler.create("membership", 1));
    return membership;
  }

  Membership membership(Member member, String authKey) {
    return membership(member, member.id(), authKey);
  }

  Membership membership(Member member, String agentOwner, String authKey) {
    return new Membership(
        new AddressBook(member, List.of(), System::nanoTime),
        Presence.UNSEEN,
        InstantSource.system(),
        List.of(
            new SerfSource(
                member, CLUSTER, new SerfConfig(agent(agentOwner).rpc(), new Secret(authKey)))));
  }

  @Override
  public Victim startVictim(Member member) throws IOException {
    Membership membership = start(member);
    return () -> {
      // Kill the agent, because Serf monitors agents rather than brokers.
      agent(member.id()).kill();
      membership.close();
    };
  }

  @Override
  public void close() throws IOException {
    started.forEach(Membership::close);
    agentById.values().forEach(SerfAgent::kill);
  }
}
