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
import org.raftbroker.proto.SettleResult;
import org.raftbroker.proto.Settlement;

/**
 * Passes a consumer group's messages to a handler and settles them. Messages of the same subject
 * are processed sequentially, unless the group is unordered. If its node fails, the worker keeps
 * its messages and tries other nodes indefinitely. It renews each message's lease until the handler
 * returns or exceeds {@link WorkerOptions#handlerTimeout}. Thread-safe.
 *
 * <p>The worker uses daemon threads, so call {@link #await} to keep the JVM running.
 */
public final class Worker implements AutoCloseable {
  private static final String METHOD = "Consume";
  private static final Set<Code> FATAL =
      Set.of(Code.INVALID_ARGUMENT, Code.NOT_FOUND, Code.PERMISSION_DENIED, Code.UNAUTHENTICATED);
  private static final Duration FOREVER = Duration.ofDays(36_500);
  private static final int MAX_HOST_CHARS = 100;

  /**
   * How long a settlement is delayed so that it can be batched with other handlers' settlements.
   */
  private static final Duration LINGER = Duration.ofMillis(1);

  /** Maximum reconnect delay while the worker holds leases on unfinished work. */
  private static final Duration URGENT_PAUSE = Duration.ofMillis(250);

  private final Nodes nodes;
  private final ScheduledExecutorService timer;
  private final Timeouts times;
  private final WorkerOptions options;
  private final MessageHandler handler;
  private final Consumer<Worker> onEnd;
  private final org.raftbroker.proto.Worker identity;
  private final Thread shutdownHook = new Thread(this::stop, "raftbroker-drain");
  private final ExecutorService threads = Executors.newCachedThreadPool(new Daemons("handler"));
  private final Notifications notifications = new Notifications("listener");
  private final CountDownLatch opened = new CountDownLatch(1);
  private final CountDownLatch ended = new CountDownLatch(1);
  private volatile @Nullable BrokerClientException failure;

  // Whether a caller has received the failure or is waiting for it.
  private volatile boolean isObserved;

  // Guarded by this.
  private final Batches batches;
  private @Nullable ConsumeCall call;
  private @Nullable Failover search;
  private int reconnects;
  private long tickNanos;
  private boolean threadDue;
  private boolean flushDue;
  private boolean draining;
  private long drainDeadlineNanos;

  Worker(
      Nodes nodes,
      ScheduledExecutorService timer,
      Timeouts times,
      WorkerOptions options,
      MessageHandler handler,
      Consumer<Worker> onEnd) {
    this.nodes = nodes;
    this.timer = timer;
    this.times = times;
    this.options = options;
    this.handler = handler;
    this.onEnd = onEnd;
    this.identity = identity(options.group(), options.concurrency());
    var warnings = new Warnings(options.group(), this::warn);
    this.batches =
        new Batches(
            options.concurrency(), options.handlerTimeout(), options.drainTimeout(), warnings);
  }

  /** Returns this process's worker identity, with a new session. */
  private static org.raftbroker.proto.Worker identity(String group, int concurrency) {
    return org.raftbroker.proto.Worker.newBuilder()
        .setGroup(group)
        .setName(processName())
        .setConcurrency(concurrency)
        .setSession(new SecureRandom().nextLong() | 1)
        .build();
  }

  /** Waits until a node has accepted the worker. */
  void open() throws InterruptedException {
    if (options.shutdownHook()) {
      Runtime.getRuntime().addShutdownHook(shutdownHook);
    }
    later(this::connect, Duration.ZERO);
    adjustTicks();
    try {
      opened.await();
    } catch (InterruptedException e) {
      abort();
      throw e;
    }
    throwFailure();
  }

  /**
   * Begins a graceful shutdown, after which no new messages are passed to the handler. Returns
   * immediately and may be called from a handler. The worker terminates once the running handlers
   * have finished and their settlement results have arrived. After {@link
   * WorkerOptions#drainTimeout}, it interrupts the handlers and lets their leases expire.
   */
  public synchronized void drain() {
    if (draining) {
      return;
    }
    draining = true;
    drainDeadlineNanos = System.nanoTime() + options.drainTimeout().toNanos();
    batches.drain();
    flush();
  }

  /**
   * Blocks until the worker has terminated.
   *
   * @throws BrokerClientException if the worker did not drain cleanly: a node rejected it (for
   *     example with {@code GROUP_NOT_FOUND} after the group was deleted), all handlers were stuck
   *     ({@code ABORTED}), draining timed out ({@code DEADLINE_EXCEEDED}), or closing was
   *     interrupted ({@code CANCELLED})
   */
  public void await() throws InterruptedException {
    isObserved = true;
    awaitEnd();
    throwFailure();
  }

  /**
   * Drains the worker and waits for it to terminate; {@link #await} reports the outcome. An
   * interrupt terminates the worker immediately. A handler must call {@link #drain} instead, to
   * avoid a deadlock.
   *
   * @throws BrokerClientException if the worker had already failed and {@link #await} was never
   *     called
   */
  @Override
  public void close() {
    boolean hadFailed = failure != null;
    stop();
    if (hadFailed && !isObserved) {
      throwFailure();
    }
  }

  /** Closes the worker without throwing its failure. */
  void stop() {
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

  /** Terminates immediately, as if the process had crashed. */
  private void abort() {
    var closed = Status.CANCELLED.withDescription("the worker was closed without draining");
    end(BrokerClientException.of(closed.asRuntimeException(), nodes.current()));
  }

  private synchronized void connect() {
    if (hasEnded()) {
      return;
    }
    String node = nodes.current();
    var self =
        identity.toBuilder()
            .setReportsStart(true)
            .setReconnects(reconnects++)
            .addAllHeld(batches.resume(System.nanoTime()));
    ConsumeRequest first = batches.nextFrame().setWorker(self).build();
    ConsumeCall next = new ConsumeCall(node, nodes.channel(node), search().share(0));
    next.start(first, this::onFrame, (from, why) -> later(() -> onEnd(from, why), Duration.ZERO));
    call = next;
    flush();
  }

  private Failover search() {
    if (search == null) {
      search = new Failover(nodes, opened.getCount() > 0 ? times : times.resumingFor(FOREVER));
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
      long now = System.nanoTime();
      batches.receive(frame, now);
      for (SettleResult result : frame.getResultsList()) {
        Batches.InFlight sent = batches.response(result, now);
        if (sent != null) {
          boolean repeated = sent.sends > 1;
          BrokerClientException rejection = rejection(result, from.node());
          reports.add(() -> options.listener().settled(sent.settlement, rejection, repeated));
        }
      }
      if (batches.hasUnsent()) {
        flushSoon();
      }
      adjustTicks();
      addThreadIfNeeded(now);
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

  private @Nullable BrokerClientException rejection(SettleResult result, String node) {
    if (!result.hasError()) {
      return null;
    }
    BrokerClientException rejection = BrokerClientException.of(result.getError(), node);
    nodes.report(ClientEvent.broken("Settle", rejection));
    return rejection;
  }

  private synchronized void onEnd(ConsumeCall from, BrokerClientException why) {
    if (from != call) {
      return;
    }
    call = null;
    batches.disconnect();
    if (from.hasLeft() && why.code() == Code.OK) {
      end(null);
      return;
    }
    nodes.report(ClientEvent.broken(METHOD, why));
    if (FATAL.contains(why.code()) && !search().isSafeToRetry(why)) {
      end(why);
    } else if (draining && batches.isEmpty()) {
      end(null);
    } else {
      Duration pause = search().next(why);
      boolean shorten = pause.compareTo(URGENT_PAUSE) > 0 && batches.isUrgent(System.nanoTime());
      later(this::connect, shorten ? URGENT_PAUSE : pause);
    }
  }

  /**
   * Starts the lease timer, or shortens its interval if a new lease needs more frequent renewal.
   */
  private synchronized void adjustTicks() {
    if (tickNanos != batches.tickNanos()) {
      tickNanos = batches.tickNanos();
      tickAfter(tickNanos);
    }
  }

  private void tickAfter(long nanos) {
    later(() -> tick(nanos), Duration.ofNanos(nanos));
  }

  private synchronized void tick(long periodNanos) {
    if (hasEnded() || periodNanos != tickNanos) {
      return;
    }
    tickAfter(periodNanos);
    long now = System.nanoTime();
    batches.tick(now);
    if (!draining && batches.allHung(now)) {
      Status stuck = Status.ABORTED.withDescription(Warnings.ALL_STUCK);
      failure = BrokerClientException.of(stuck.asRuntimeException(), nodes.current());
      drain();
    }
    flush();
    ConsumeCall current = call;
    if (draining && !hasEnded() && now - drainDeadlineNanos >= 0) {
      String text = "the worker did not drain in time; its messages may be delivered again";
      BrokerClientException late = BrokerClientException.timeout(text, nodes.current());
      nodes.report(ClientEvent.broken(METHOD, late));
      end(late);
    } else if (current != null && (current.isSilent() || batches.mustMove(now))) {
      current.cancel();
      String node = current.node();
      onEnd(current, BrokerClientException.timeout("request to " + node + " timed out", node));
    }
  }

  /**
   * Wakes one handler thread, which in turn wakes another thread if messages are still waiting.
   * Fast handlers therefore need few threads, regardless of the concurrency.
   */
  private void addThreadIfNeeded(long now) {
    if (!threadDue && batches.canStart(now)) {
      threadDue = true;
      threads.execute(() -> guarded(this::work));
    }
  }

  private void work() {
    Runnable interrupt = Thread.currentThread()::interrupt;
    for (Batches.Run run = first(interrupt); run != null; ) {
      run = next(run, handle(new Delivery(run.message, run::isStopped)), interrupt);
    }
  }

  private Settlement handle(Delivery delivery) {
    try {
      handler.handle(delivery);
      return delivery.outcome(null);
    } catch (Throwable e) {
      if (!delivery.isLost()) {
        notifyListener(() -> options.listener().failed(delivery, e));
      }
      return delivery.outcome(e);
    }
  }

  private synchronized Batches.@Nullable Run first(Runnable interrupt) {
    threadDue = false;
    return start(System.nanoTime(), interrupt);
  }

  /**
   * Settles the message that this thread just processed, and returns the next message to process.
   */
  private synchronized Batches.@Nullable Run next(
      Batches.Run previous, Settlement outcome, Runnable interrupt) {
    var _ = Thread.interrupted(); // clear an interrupt meant for the previous message
    long now = System.nanoTime();
    batches.finish(previous, outcome, now);
    Batches.Run run = start(now, interrupt);
    if (batches.isIdle()) {
      flush();
    } else {
      flushSoon();
    }
    return run;
  }

  private Batches.@Nullable Run start(long now, Runnable interrupt) {
    if (!batches.canStart(now)) {
      return null;
    }
    Batches.Run run = batches.start(now, interrupt);
    addThreadIfNeeded(now);
    return run;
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

  /** Sends the pending settlements, and leaves the group once the worker has drained. */
  private void flush() {
    ConsumeCall current = call;
    if (current == null) {
      if (draining && batches.isEmpty()) {
        end(null);
      }
    } else if (!current.hasLeft()) {
      while (batches.hasUnsent()) {
        current.send(batches.nextFrame().build());
      }
      if (draining && batches.isIdle()) {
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
    if (failure == null) {
      failure = why;
    }
    if (failure != null && !isObserved && opened.getCount() == 0) {
      warn("the worker of " + options.group() + " has failed: " + failure.getMessage());
    }
    batches.stop();
    threads.shutdown();
    onEnd.accept(this);
    try {
      Runtime.getRuntime().removeShutdownHook(shutdownHook);
    } catch (IllegalStateException shuttingDown) {
      // The shutdown hook cannot be removed during JVM shutdown. This is harmless, because the hook
      // returns when the worker terminates.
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
      isObserved = true;
      throw why;
    }
  }

  /**
   * Runs a task on the client's thread. If it throws, the worker terminates with that exception.
   */
  private void later(Runnable task, Duration pause) {

    try {
      var _ = timer.schedule(() -> guarded(task), pause.toNanos(), TimeUnit.NANOSECONDS);
    } catch (RejectedExecutionException clientIsClosed) {
      abort();
    }
  }

  private void guarded(Runnable task) {
    try {
      task.run();
    } catch (RuntimeException | Error e) {
      end(e instanceof BrokerClientException known ? known : BrokerClientException.of(e, ""));
    }
  }

  private void warn(String warning) {
    notifications.post(() -> options.listener().warned(warning));
  }

  private static void notifyListener(Runnable report) {
    try {
      report.run();
    } catch (RuntimeException e) {
      System.getLogger(Worker.class.getName()).log(Level.ERROR, "the listener failed", e);
    }
  }

  /**
   * Returns the host name and process ID. Returns an empty string if the host name is unknown, in
   * which case the node uses the client's address.
   */
  static String processName() {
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
