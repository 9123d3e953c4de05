package org.raftbroker.spring;

import java.lang.reflect.Method;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.client.MessageHandler;
import org.raftbroker.client.Worker;
import org.raftbroker.client.WorkerOptions;
import org.raftbroker.proto.admin.GroupSettings;
import org.springframework.aop.framework.autoproxy.AutoProxyUtils;
import org.springframework.aop.scope.ScopedProxyUtils;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.context.SmartLifecycle;
import org.springframework.core.MethodIntrospector;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.core.annotation.AnnotationUtils;
import org.springframework.core.log.LogAccessor;

/**
 * Runs a worker for each {@link BrokerListener}. The workers start after all beans, and drain
 * before any bean is destroyed.
 */
final class Listeners implements SmartLifecycle {
  // Uses Spring's logger, because the JDK logger's handlers are removed when JVM shutdown begins.
  private static final LogAccessor log = new LogAccessor(Listeners.class);

  private final ConfigurableListableBeanFactory beans;
  private final BrokerClient client;
  private final Bodies bodies;
  private final Duration drainTimeout;
  private final Meters meters;
  private final Duration handlerTimeout;
  private final Runnable onFailure;
  private final Map<Worker, Thread> watcherByWorker = new LinkedHashMap<>();
  private final Map<String, String> failureByGroup = new ConcurrentHashMap<>();
  private volatile boolean isRunning;

  Listeners(
      ConfigurableListableBeanFactory beans,
      BrokerClient client,
      Bodies bodies,
      Duration drainTimeout,
      Duration handlerTimeout,
      Meters meters,
      Runnable onFailure) {
    this.beans = beans;
    this.client = client;
    this.bodies = bodies;
    this.drainTimeout = drainTimeout;
    this.handlerTimeout = handlerTimeout;
    this.meters = meters;
    this.onFailure = onFailure;
  }

  @Override
  public synchronized void start() {
    failureByGroup.clear();
    isRunning = true;
    try {
      for (String name : beans.getBeanNamesForType(Object.class)) {
        Class<?> type = AutoProxyUtils.determineTargetClass(beans, name);
        if (type != null
            && !ScopedProxyUtils.isScopedTarget(name)
            && AnnotationUtils.isCandidateClass(type, BrokerListener.class)) {
          listenersOf(type).forEach((method, listener) -> start(name, method, listener));
        }
      }
    } catch (RuntimeException e) {
      stop();
      throw e;
    }
  }

  private static Map<Method, BrokerListener> listenersOf(Class<?> type) {
    try {
      MethodIntrospector.MetadataLookup<BrokerListener> annotation =
          method -> AnnotatedElementUtils.findMergedAnnotation(method, BrokerListener.class);
      return MethodIntrospector.selectMethods(type, annotation);
    } catch (IllegalStateException e) {
      // Skip this bean. Library beans may have methods that refer to classes missing from the class
      // path.
      log.debug(e, "cannot scan " + type + " for listeners");
      return Map.of();
    }
  }

  private void start(String bean, Method method, BrokerListener listener) {
    String group = resolve(listener.group());
    MessageHandler handler =
        meters.timed(group, new ListenerMethod(beans.getBean(bean), method, bodies));
    WorkerOptions options =
        WorkerOptions.of(group)
            .withConcurrency(concurrency(method, listener))
            .withDrainTimeout(drainTimeout)
            .withHandlerTimeout(handlerTimeout)
            .withoutShutdownHook();
    List<String> subjects = Stream.of(listener.subjects()).map(this::resolve).toList();
    if (!subjects.isEmpty()) {
      createGroup(group, subjects);
    }
    try {
      Worker worker = client.consume(options, handler);
      Thread watcher = new Thread(() -> watch(group, worker), "raftbroker-listener-" + group);
      watcher.setDaemon(false); // keeps an application without a web server alive
      watcher.start();
      watcherByWorker.put(worker, watcher);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IllegalStateException("interrupted while starting " + method, e);
    }
  }

  private int concurrency(Method method, BrokerListener listener) {
    String text = resolve(listener.concurrency());
    if (!text.matches("[1-9][0-9]{0,8}")) {
      throw new IllegalArgumentException(
          "the concurrency of %s is \"%s\"; it must be a positive integer".formatted(method, text));
    }
    return Integer.parseInt(text);
  }

  private void createGroup(String group, List<String> subjects) {
    log.info("creating the group " + group + ", unless it exists");
    try {
      client
          .groups()
          .create(group, GroupSettings.newBuilder().addAllSubjects(subjects).build())
          .join();
    } catch (CompletionException e) {
      throw new IllegalStateException(
          "cannot create the group %s at raftbroker.addresses: %s".formatted(group, e.getCause()),
          e.getCause());
    }
  }

  private String resolve(String value) {
    return String.valueOf(beans.resolveEmbeddedValue(value));
  }

  private void watch(String group, Worker worker) {
    try {
      worker.await();
    } catch (BrokerClientException e) {
      failureByGroup.put(group, String.valueOf(e.getMessage()));
      log.error("the listener of " + group + " has stopped: " + e.getMessage());
      if (isRunning) {
        onFailure.run();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /** Returns the errors of listeners that terminated unexpectedly, keyed by group. */
  Map<String, String> failures() {
    return Map.copyOf(failureByGroup);
  }

  @Override
  public synchronized void stop() {
    isRunning = false;
    watcherByWorker.keySet().forEach(Worker::drain);
    watcherByWorker.keySet().forEach(Worker::close);
    try {
      for (Thread watcher : watcherByWorker.values()) {
        watcher.join(); // lets the watcher log a drain timeout before the process exits
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    watcherByWorker.clear();
  }

  @Override
  public boolean isRunning() {
    return isRunning;
  }
}
