package org.raftbroker.client;

import io.grpc.Status;
import io.grpc.Status.Code;
import java.lang.System.Logger.Level;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.ConsumeRequest;
import org.raftbroker.proto.ConsumeResponse;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.SettleResult;
import org.raftbroker.proto.Settlement;

/**
 * Passes the messages of a group to a handler, and settles them. Messages of one subject are
 * processed one after the other, unless the group is unordered. If its node fails, the worker keeps
 * its messages and searches for another node, without a time limit. Thread-safe.
 *
 * <p>Its threads are daemons: call {@link #await} to keep the program running.
 */
public final class Worker implements AutoCloseable {
  private static final String METHOD = "Consume";
  private static final Set<Code> FATAL =
      Set.of(Code.INVALID_ARGUMENT, Code.NOT_FOUND, Code.PERMISSION_DENIED, Code.UNAUTHENTICATED);
  private static final Duration TICK = Duration.ofMillis(500);
  private static final Duration FOR_EVER = Duration.ofDays(36_500);
  private static final int MAX_HOST_CHARS = 100;

  /** How long a settlement waits for those of other handlers, to share a frame with them. */
  private static final Duration LINGER = Duration.ofMillis(1);

  private final Nodes nodes;
  private final ScheduledExecutorService timer;
  private final Times times;
  private final WorkerOptions options;
  private final MessageHandler handler;
  private final Consumer<Worker> onEnd;
  private final String name = processName();
  private final long session = new SecureRandom().nextLong() | 1;
  private final Thread shutdownHook = new Thread(this::close, "raftbroker-drain");
  private final ExecutorService threads = Executors.newCachedThreadPool(new Daemons("handler"));
  private final Notifications notifications = new Notifications("listener");
  private final CountDownLatch opened = new CountDownLatch(1);
  private final CountDownLatch ended = new CountDownLatch(1);
  private volatile @Nullable BrokerClientException failure;

  // Guarded by this.
  private final Batches batches = new Batches();
  private @Nullable ConsumeCall call;
  private @Nullable Search search;
  private int reconnects;
  private int handling;
  private boolean threadDue;
  private boolean flushDue;
  private boolean draining;
  private long drainDeadlineNanos;

  Worker(
      Nodes nodes,
      ScheduledExecutorService timer,
      Times times,
      WorkerOptions options,
      MessageHandler handler,
      Consumer<Worker> onEnd) {
    this.nodes = nodes;
    this.timer = timer;
    this.times = times;
    this.options = options;
    this.handler = handler;
    this.onEnd = onEnd;
  }

  /** Waits until a node has accepted the worker. */
  void open() throws InterruptedException {
    if (options.shutdownHook()) {
      Runtime.getRuntime().addShutdownHook(shutdownHook);
    }
    later(this::connect, Duration.ZERO);
    later(this::tick, TICK);
    try {
      opened.await();
    } catch (InterruptedException e) {
      abort();
      throw e;
    }
    throwFailure();
  }

  /**
   * Starts no further message, and returns at once; a handler may call it. The worker ends when the
   * running handlers have finished and their settlements have results. After {@link
   * WorkerOptions#drainTimeout}, it interrupts the handlers and leaves their leases to expire.
   */
  public synchronized void drain() {
    if (draining) {
      return;
    }
    draining = true;
    drainDeadlineNanos = System.nanoTime() + options.drainTimeout().toNanos();
    batches.drain();
    if (call != null) {
      call.drain();
    }
    flush();
  }

  /**
   * Waits until the worker has ended.
   *
   * @throws BrokerClientException unless it has drained: a node has refused it (such as with {@code
   *     GROUP_NOT_FOUND} after a deletion), draining took too long ({@code DEADLINE_EXCEEDED}), or
   *     closing it was interrupted ({@code CANCELLED})
   */
  public void await() throws InterruptedException {
    awaitEnd();
    throwFailure();
  }

  /**
   * Drains and waits for the end; {@link #await} reports how that went. An interrupt ends the
   * worker at once. A handler must call {@link #drain} instead, because it would wait for itself.
   */
  @Override
  public void close() {
    drain();
    try {
      awaitEnd();
    } catch (InterruptedException e) {
      abort();
      Thread.currentThread().interrupt();
    }
  }

  private void awaitEnd() throws InterruptedException {
    ended.await();
    notifications.flush(times.timeout());
  }

  /** Ends at once, as if the process had died. */
  private void abort() {
    var closed = Status.CANCELLED.withDescription("the worker was closed without draining");
    end(BrokerClientException.of(closed.asRuntimeException(), nodes.current()));
  }

  synchronized boolean holds(Lease lease) {
    return !hasEnded() && batches.holds(lease);
  }

  synchronized void extend(Settlement extension) {
    batches.extend(extension);
    flushSoon();
  }

  private synchronized void connect() {
    if (hasEnded()) {
      return;
    }
    String node = nodes.current();
    ConsumeRequest.Builder first = ConsumeRequest.newBuilder().setDrain(draining);
    first
        .getWorkerBuilder()
        .setGroup(options.group())
        .setName(name)
        .setConcurrency(options.concurrency())
        .setSession(session)
        .setReconnects(reconnects++)
        .addAllHeld(batches.resume());
    ConsumeCall next = new ConsumeCall(node, nodes.channel(node), search().share(0));
    next.start(
        first.build(), this::onFrame, (from, why) -> later(() -> onEnd(from, why), Duration.ZERO));
    call = next;
    flush();
  }

  private Search search() {
    if (search == null) {
      search = new Search(nodes, opened.getCount() > 0 ? times : times.resumingFor(FOR_EVER));
    }
    return search;
  }

  private void onFrame(ConsumeCall from, ConsumeResponse frame) {
    List<Runnable> reports = new ArrayList<>(frame.getResultsCount() + 1);
    synchronized (this) {
      if (from != call) {
        return;
      }
      from.heard(times.timeout());
      search = null;
      frame.getBatchesList().forEach(batches::add);
      frame.getLostList().forEach(batches::lose);
      for (SettleResult result : frame.getResultsList()) {
        Batches.Unanswered sent = batches.answer(result);
        if (sent != null) {
          boolean repeated = sent.sends > 1;
          BrokerClientException refusal = refusal(result, from.node());
          reports.add(() -> options.listener().settled(sent.settlement, refusal, repeated));
        }
      }
      if (batches.hasUnsent()) {
        flushSoon();
      }
      addThreadIfNeeded();
    }
    int count = frame.getBatchesList().stream().mapToInt(batch -> batch.getMessagesCount()).sum();
    nodes.report(ClientEvent.frame(METHOD, from.node(), count));
    if (frame.hasStatus()) {
      reports.add(() -> options.listener().status(frame.getStatus()));
    }
    if (!reports.isEmpty()) {
      notifications.post(() -> reports.forEach(Worker::notifyListener));
    }
    opened.countDown();
  }

  private @Nullable BrokerClientException refusal(SettleResult result, String node) {
    if (!result.hasError()) {
      return null;
    }
    BrokerClientException refusal = BrokerClientException.of(result.getError(), node);
    nodes.report(ClientEvent.broken("Settle", refusal));
    return refusal;
  }

  private synchronized void onEnd(ConsumeCall from, BrokerClientException why) {
    if (from != call) {
      return;
    }
    call = null;
    if (from.hasLeft() && why.code() == Code.OK) {
      end(null);
      return;
    }
    nodes.report(ClientEvent.broken(METHOD, why));
    if (FATAL.contains(why.code())) {
      end(why);
    } else if (draining && batches.isEmpty()) {
      end(null);
    } else {
      later(this::connect, search().next(why));
    }
  }

  private synchronized void tick() {
    if (hasEnded()) {
      return;
    }
    later(this::tick, TICK);
    ConsumeCall current = call;
    if (draining && System.nanoTime() - drainDeadlineNanos >= 0) {
      String text = "the worker has not drained in time; its messages may be delivered again";
      BrokerClientException late = BrokerClientException.timeout(text, nodes.current());
      nodes.report(ClientEvent.broken(METHOD, late));
      end(late);
    } else if (current != null && current.isSilent()) {
      current.cancel();
      String node = current.node();
      onEnd(current, BrokerClientException.timeout("no answer from " + node + " in time", node));
    }
  }

  /**
   * Wakes one thread at a time, and that thread wakes the next one if messages still wait. Fast
   * handlers therefore need few threads, whatever the concurrency.
   */
  private void addThreadIfNeeded() {
    if (!threadDue && canStart()) {
      threadDue = true;
      threads.execute(this::work);
    }
  }

  private boolean canStart() {
    return call != null
        && call.hasAnswered()
        && handling < options.concurrency()
        && batches.hasWaiting();
  }

  private void work() {
    for (Delivery delivery = next(null); delivery != null; ) {
      delivery = next(handle(delivery));
    }
  }

  private Settlement handle(Delivery delivery) {
    try {
      handler.handle(delivery);
      return delivery.outcome(null);
    } catch (Throwable e) {
      notifyListener(() -> options.listener().failed(delivery, e));
      return delivery.outcome(e);
    } finally {
      var unused = Thread.interrupted(); // a handler's interrupt must not fail the next message
    }
  }

  /** Settles this thread's previous message, if it had one, and returns its next one. */
  private synchronized @Nullable Delivery next(@Nullable Settlement previous) {
    if (previous == null) {
      threadDue = false;
    } else {
      handling--;
      batches.finish(previous);
    }
    Delivery delivery = null;
    if (canStart()) {
      handling++;
      delivery = new Delivery(batches.start(), this);
      addThreadIfNeeded();
    }
    if (handling == 0) {
      flush();
    } else if (previous != null) {
      flushSoon();
    }
    return delivery;
  }

  private void flushSoon() {
    if (!flushDue) {
      flushDue = true;
      later(this::flushAfterLinger, LINGER);
    }
  }

  private synchronized void flushAfterLinger() {
    flushDue = false;
    flush();
  }

  /** Sends the unsent settlements, and leaves if they are the last ones. */
  private void flush() {
    ConsumeCall current = call;
    if (current == null) {
      if (draining && batches.isEmpty()) {
        end(null);
      }
    } else if (!current.hasLeft()) {
      current.send(batches.takeUnsent());
      if (draining && handling == 0) {
        current.leave();
      }
    }
  }

  private synchronized void end(@Nullable BrokerClientException why) {
    if (hasEnded()) {
      return;
    }
    if (call != null) {
      call.cancel();
      call = null;
    }
    failure = why;
    threads.shutdownNow();
    onEnd.accept(this);
    try {
      Runtime.getRuntime().removeShutdownHook(shutdownHook);
    } catch (IllegalStateException shuttingDown) {
      // The hook already runs, and ends with the worker.
    }
    ended.countDown();
    opened.countDown();
  }

  private boolean hasEnded() {
    return ended.getCount() == 0;
  }

  private void throwFailure() {
    BrokerClientException why = failure;
    if (why != null) {
      throw why;
    }
  }

  /** Runs a task on the client's thread. If it throws, the worker ends with that exception. */
  private void later(Runnable task, Duration pause) {
    Runnable guarded =
        () -> {
          try {
            task.run();
          } catch (RuntimeException e) {
            end(e instanceof BrokerClientException known ? known : BrokerClientException.of(e, ""));
          }
        };
    try {
      var unused = timer.schedule(guarded, pause.toNanos(), TimeUnit.NANOSECONDS);
    } catch (RejectedExecutionException clientIsClosed) {
      abort();
    }
  }

  private static void notifyListener(Runnable report) {
    try {
      report.run();
    } catch (RuntimeException e) {
      System.getLogger(Worker.class.getName()).log(Level.ERROR, "the listener failed", e);
    }
  }

  /** Returns host and process; empty if the host has no name, so that the node uses its address. */
  private static String processName() {
    try {
      String host = InetAddress.getLocalHost().getHostName();
      return host.substring(0, Math.min(host.length(), MAX_HOST_CHARS))
          + ":"
          + ProcessHandle.current().pid();
    } catch (UnknownHostException e) {
      return "";
    }
  }
}
