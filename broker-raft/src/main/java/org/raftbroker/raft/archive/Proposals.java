package org.raftbroker.raft.archive;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.command.Command;

/** Proposes an archiver's commands to a shard's Raft log. All methods block. */
record Proposals(ReplicatedShard shard, Waiter waiter) {
  /**
   * The commit timeout, far longer than a normal commit. When it expires, another leader may have
   * taken over.
   */
  private static final Duration TIMEOUT = Duration.ofSeconds(10);

  /** Returns once this replica has applied the command, or throws {@link NotProposedException}. */
  void propose(Command command) throws InterruptedException {
    proposeAll(List.of(command));
  }

  /** Works like {@link #propose} for commands that may share log entries. */
  void proposeAll(List<? extends Command> commands) throws InterruptedException {
    try {
      waiter.await(
          CompletableFuture.allOf(
              commands.stream().map(shard.writer()::propose).toArray(CompletableFuture[]::new)),
          TIMEOUT);
    } catch (ExecutionException e) {
      throw new NotProposedException(e.getCause());
    } catch (TimeoutException e) {
      throw new NotProposedException(e);
    }
  }

  /**
   * Indicates that a proposal failed. The command may still be applied; if so, the next leader
   * detects it.
   */
  static final class NotProposedException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    NotProposedException(@Nullable Throwable cause) {
      super("the shard's Raft log rejected an archiver command", cause);
    }
  }
}
