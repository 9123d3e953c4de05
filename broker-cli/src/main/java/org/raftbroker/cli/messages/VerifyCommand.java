package org.raftbroker.cli.messages;

import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.Json;
import org.raftbroker.cli.framework.Servers;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.client.MessageStream;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.DescribeSubjectRequest;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParentCommand;

/** Verifies a whole subject on each given server. */
@Command(
    name = "verify",
    description = {
      "Verifies that none of a subject's messages are missing or corrupt.",
      "Reads the subject from the earliest message to its head on each --server."
          + " Every message references its predecessor and carries a running CRC-32C."
          + " Servers with the same last ID must have the same checksum. Expired and removed"
          + " messages do not count as missing."
    })
public final class VerifyCommand implements Callable<Integer> {
  /** The error reasons for messages that are legitimately absent. */
  private static final Set<String> GONE = Set.of("MESSAGE_EXPIRED", "MESSAGE_REMOVED");

  @ParentCommand CommandContext parent;

  @Parameters(paramLabel = "SUBJECT", description = "The subject to check.")
  String subject;

  /**
   * The verification result for one server; {@code problem} is null if the subject is complete and
   * unaltered.
   */
  private record Verdict(String server, ChecksumChain chain, @Nullable String problem) {}

  @Override
  public Integer call() throws InterruptedException {
    boolean valid = true;
    Servers servers = parent.servers();
    Verdict reference = null;
    for (String server : servers.addresses()) {
      Verdict verdict = compare(reference, read(servers, server));
      print(verdict);
      valid &= verdict.problem == null;
      reference = reference == null ? verdict : reference;
    }
    return valid ? ExitCode.OK : ExitCode.REJECTED;
  }

  private Verdict read(Servers servers, String server) throws InterruptedException {
    ChecksumChain chain = new ChecksumChain();
    SubscribeRequest request =
        SubscribeRequest.newBuilder()
            .setSubject(subject)
            .setFromEarliest(true)
            .setProgress(true)
            .build();
    try (MessageStream stream = MessageStream.open(servers.client().channel(server), request)) {
      stream.awaitInPlace(servers.timeout());
      while (true) {
        MessageResponse frame = stream.take();
        if (frame.hasProgress()) {
          if (chain.lastId() == 0) {
            requireSubject(servers);
          }
          return new Verdict(server, chain, null);
        }
        if (frame.getId() == 0) {
          continue; // skip broadcasts, which are not stored in the subject
        }
        String problem = chain.add(frame, id -> gone(servers, server, id));
        if (problem != null) {
          return new Verdict(server, chain, problem);
        }
      }
    } catch (StatusRuntimeException e) {
      throw Failure.of(BrokerClientException.of(e, server));
    }
  }

  /** Fails if the subject does not exist, so that a misspelled name is not reported as verified. */
  private void requireSubject(Servers servers) throws InterruptedException {
    var _ =
        servers.ask(
            AdminGrpc.getDescribeSubjectMethod(),
            DescribeSubjectRequest.newBuilder().setSubject(subject).build());
  }

  private boolean gone(Servers servers, String server, long id) {
    try {
      FetchRequest request = FetchRequest.newBuilder().setSubject(subject).setId(id).build();
      BrokerGrpc.newBlockingStub(servers.client().channel(server))
          .withDeadlineAfter(servers.timeout())
          .fetch(request);
      return false;
    } catch (StatusRuntimeException e) {
      BrokerClientException failure = BrokerClientException.of(e, server);
      if (failure.code() == Status.Code.NOT_FOUND) {
        return GONE.contains(failure.reason());
      }
      throw Failure.of(failure);
    }
  }

  private static Verdict compare(@Nullable Verdict reference, Verdict verdict) {
    if (reference != null
        && verdict.problem == null
        && verdict.chain.lastId() == reference.chain.lastId()
        && verdict.chain.lastChecksum() != reference.chain.lastChecksum()) {
      return new Verdict(
          verdict.server,
          verdict.chain,
          "has the same last id but a different checksum than " + reference.server);
    }
    return verdict;
  }

  private void print(Verdict verdict) {
    String result = verdict.problem == null ? "verified; " : "BROKEN: " + verdict.problem + "; ";
    parent.print(
        subject + " at " + verdict.server + ": " + result + verdict.chain.text(), json(verdict));
    parent.terminal.flush();
  }

  private Map<String, Object> json(Verdict verdict) {
    Map<String, Object> json =
        Json.object(
            "subject", subject, "server", verdict.server, "verified", verdict.problem == null);
    if (verdict.problem != null) {
      json.put("problem", verdict.problem);
    }
    json.putAll(verdict.chain.json());
    return json;
  }
}
