package org.raftbroker.cli.messages;

import java.util.concurrent.Callable;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Servers;
import org.raftbroker.client.RetryPolicy;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.FetchRequest;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParentCommand;

/** Prints a subject's last message. */
@Command(name = "last", description = "Prints the last message of a subject.")
public final class LastCommand implements Callable<Integer> {
  @ParentCommand CommandContext parent;

  @Parameters(paramLabel = "SUBJECT", description = "The message's subject.")
  String subject;

  @Option(names = "--raw", description = "Write only the raw body, without a trailing newline.")
  boolean raw;

  @Override
  public Integer call() throws InterruptedException {
    // Unlike the library's method, the call itself says why there is no message.
    FetchRequest request = FetchRequest.newBuilder().setSubject(subject).setLast(true).build();
    var last =
        parent.servers().client().call(BrokerGrpc.getFetchMethod(), request, RetryPolicy.ALWAYS);
    parent.print(Servers.response(last), raw, false, false);
    return ExitCode.OK;
  }
}
