package org.raftbroker.server.membership.jgroups;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Objects;
import org.jgroups.JChannel;
import org.raftbroker.cluster.address.AddressBook;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.config.Address;
import org.raftbroker.localservers.PortBlock;
import org.raftbroker.server.membership.Fleet;
import org.raftbroker.server.membership.Membership;
import org.raftbroker.server.membership.Presence;
import org.raftbroker.time.SystemScheduler;
import org.raftbroker.tls.NodeCredentials;

/** Members that gossip on this machine. The first started member is the contact for all. */
final class GossipFleet implements Fleet {
  static final String CLUSTER = "fleet";

  private final PortBlock ports = PortBlock.reserve();
  private final IdentityHashMap<Membership, JGroupsSource> started = new IdentityHashMap<>();
  private final List<Process> processes = new ArrayList<>();
  private final List<Address> contacts = new ArrayList<>();
  private int made;

  @Override
  public Member member(String id) {
    made++;
    int port = ports.port(made);
    return new Member(
        id,
        new Address("127.0.0.1", port + 20_000),
        new Address("127.0.0.1", port + 21_000),
        new Address("127.0.0.1", port + 22_000),
        new Address("127.0.0.1", port),
        "");
  }

  @Override
  public Membership start(Member member) throws IOException {
    if (contacts.isEmpty()) {
      contacts.add(Objects.requireNonNull(member.gossip()));
    }
    return start(member, CLUSTER);
  }

  /** Sets the discovery contact to a member that has not been started yet. */
  void contactIs(Member member) {
    contacts.add(Objects.requireNonNull(member.gossip()));
  }

  /** Starts a member that listens on every interface, and advertises its own address. */
  Membership startEverywhere(Member member) throws IOException {
    Address gossip = Objects.requireNonNull(member.gossip());
    if (contacts.isEmpty()) {
      contacts.add(gossip);
    }
    Address everywhere = new Address("0.0.0.0", gossip.port());
    return start(member, source(member, everywhere, contacts, CLUSTER));
  }

  Membership start(Member member, String cluster) throws IOException {
    Address gossip = Objects.requireNonNull(member.gossip());
    return start(member, source(member, gossip, contacts, cluster));
  }

  private Membership start(Member member, JGroupsSource source) throws IOException {
    Membership membership = membership(member, source);
    started.put(membership, source);
    membership.start(SystemScheduler.create("membership", 1));
    return membership;
  }

  /** Returns the channel of a member, for tests that break its connections. */
  JChannel channel(Membership membership) {
    return Objects.requireNonNull(Objects.requireNonNull(started.get(membership)).channel());
  }

  static Membership membership(Member member, JGroupsSource source) {
    return new Membership(
        new AddressBook(member, List.of(), System::nanoTime),
        Presence.UNSEEN,
        InstantSource.system(),
        List.of(source));
  }

  static JGroupsSource source(Member member, Address bind, List<Address> contacts, String cluster) {
    return new JGroupsSource(
        member,
        bind,
        new NodeCredentials(cluster, member.id(), null),
        new JGroupsConfig(contacts, Duration.ofSeconds(3)),
        List::of);
  }

  /** Starts the member in a separate process, so that the test can kill it abruptly. */
  @Override
  public Victim startVictim(Member member) throws IOException {
    Process process =
        new ProcessBuilder(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-Xmx64m",
                "-XX:TieredStopAtLevel=1",
                "-cp",
                System.getProperty("java.class.path"),
                GossipProcess.class.getName(),
                member.id(),
                member.grpc().toString(),
                member.raft().toString(),
                member.http().toString(),
                String.valueOf(member.gossip()),
                member.disk(),
                contacts.get(0).toString())
            .redirectError(ProcessBuilder.Redirect.INHERIT)
            .start();
    processes.add(process);
    BufferedReader out =
        new BufferedReader(new InputStreamReader(process.getInputStream(), StandardCharsets.UTF_8));
    for (String line = out.readLine(); !GossipProcess.STARTED.equals(line); line = out.readLine()) {
      if (line == null) {
        throw new IOException("the process of " + member.id() + " ended");
      }
    }
    return process::destroyForcibly;
  }

  @Override
  public void close() throws IOException {
    processes.forEach(Process::destroyForcibly);
    for (Membership membership : started.keySet()) {
      membership.close();
    }
    ports.close();
  }
}
