package org.raftbroker.spring;

import io.micrometer.observation.ObservationRegistry;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.stream.Stream;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.client.Delivery;
import org.raftbroker.client.Subscription;
import org.raftbroker.client.SubscriptionOptions;
import org.raftbroker.client.Worker;
import org.raftbroker.client.WorkerOptions;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.spring.ListenerContainer.Session;
import org.springframework.aop.framework.autoproxy.AutoProxyUtils;
import org.springframework.aop.scope.ScopedProxyUtils;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.context.SmartLifecycle;
import org.springframework.core.MethodIntrospector;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.core.annotation.AnnotationUtils;
import org.springframework.core.log.LogAccessor;

/**
 * Runs a worker or subscriptions for each {@link BrokerListener}. They start after all beans, and
 * drain before any bean is destroyed.
 */
final class Listeners implements SmartLifecycle {
  // Uses Spring's logger, because the JDK logger's handlers are removed when JVM shutdown begins.
  private static final LogAccessor log = new LogAccessor(Listeners.class);
  private static final Duration FOREVER = Duration.ofDays(36_500);

  /** The time that a worker gets to report its drain timeout before the process exits. */
  private static final Duration DRAIN_GRACE = Duration.ofSeconds(5);

  private final ConfigurableListableBeanFactory beans;
  private final BrokerClient client;
  private final Bodies bodies;
  private final Duration drainTimeout;
  private final ListenerProperties properties;
  private final ObservationRegistry observations;
  private final HandlerDecorator decorator;
  private final List<ListenerContainer> containers = new CopyOnWriteArrayList<>();
  private volatile boolean isRunning;

  Listeners(
      ConfigurableListableBeanFactory beans,
      BrokerClient client,
      Bodies bodies,
      Duration drainTimeout,
      ListenerProperties properties,
      ObservationRegistry observations,
      HandlerDecorator decorator) {
    this.beans = beans;
    this.client = client;
    this.bodies = bodies;
    this.drainTimeout = drainTimeout;
    this.properties = properties;
    this.observations = observations;
    this.decorator = decorator;
  }

  @Override
  public synchronized void start() {
    if (isRunning) {
      return;
    }
    isRunning = true;
    try {
      for (String name : beans.getBeanNamesForType(Object.class)) {
        Class<?> type = AutoProxyUtils.determineTargetClass(beans, name);
        if (type != null
            && !ScopedProxyUtils.isScopedTarget(name)
            && AnnotationUtils.isCandidateClass(type, BrokerListener.class)) {
          listenersOf(type).forEach((method, listener) -> add(name, method, listener));
        }
      }
      containers.stream().map(ListenerContainer::start).toList().forEach(CompletableFuture::join);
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

  private void add(String bean, Method method, BrokerListener listener) {
    String group = resolve(listener.group());
    List<String> subjects = Stream.of(listener.subjects()).map(this::resolve).toList();
    int concurrency =
        Integer.parseInt(
            resolve(
                method,
                "concurrency",
                listener.concurrency(),
                "[1-9][0-9]{0,8}",
                "a positive integer"));
    boolean unordered =
        Boolean.parseBoolean(
            resolve(
                method,
                "unordered attribute",
                listener.unordered(),
                "true|false",
                "true or false"));
    var handler = new ListenerMethod(beans.getBean(bean), method, group, bodies, observations);
    if (!listener.group().isEmpty()) {
      var settings =
          GroupSettings.newBuilder().addAllSubjects(subjects).setUnordered(unordered).build();
      WorkerOptions options =
          WorkerOptions.of(group)
              .withConcurrency(concurrency)
              .withDrainTimeout(drainTimeout)
              .withHandlerTimeout(properties.timeout())
              .withoutShutdownHook();
      containers.add(
          new ListenerContainer(group, () -> consume(options, settings, handler), this::onFailure));
    } else if (subjects.isEmpty()
        || concurrency > 1
        || unordered
        || List.of(method.getParameterTypes()).contains(Delivery.class)) {
      throw new IllegalArgumentException(
          method
              + " has no group, so it needs subjects and cannot use concurrency, unordered"
              + " or a Delivery");
    } else {
      for (String subject : subjects) {
        containers.add(
            new ListenerContainer(subject, () -> subscribe(subject, handler), this::onFailure));
      }
    }
  }

  private Session consume(WorkerOptions options, GroupSettings settings, ListenerMethod handler)
      throws InterruptedException, ExecutionException {
    if (settings.getSubjectsCount() > 0) {
      createGroup(options.group(), settings);
    }
    Worker worker =
        client.consume(
            options, decorator.decorate(delivery -> handler.handle(delivery.message(), delivery)));
    return new Session(worker::await, worker::drain);
  }

  private void createGroup(String group, GroupSettings settings)
      throws InterruptedException, ExecutionException {
    try {
      client.groups().create(group, settings).get();
    } catch (ExecutionException e) {
      if (!(e.getCause() instanceof BrokerClientException rejection)) {
        throw e;
      }
      if (!rejection.reason().equals("GROUP_EXISTS")) {
        throw rejection;
      }
      log.warn("using the existing group " + group + ", whose settings differ from its listener's");
    }
  }

  private Session subscribe(String subject, ListenerMethod handler) throws InterruptedException {
    Subscription subscription =
        client.subscribe(SubscriptionOptions.of(subject).resumingFor(FOREVER));
    return new Session(() -> deliver(subscription, handler), subscription::close);
  }

  private void deliver(Subscription subscription, ListenerMethod handler)
      throws InterruptedException {
    try (subscription) {
      while (true) {
        MessageResponse message = subscription.next();
        try {
          handler.handle(message, null);
        } catch (Exception e) {
          log.error(e, "skipping message " + message.getId() + " of " + message.getSubject());
        }
      }
    } catch (BrokerClientException e) {
      if (isRunning) {
        throw e;
      }
    }
  }

  private String resolve(
      Method method, String attribute, String value, String regex, String expected) {
    String text = resolve(value);
    if (!text.matches(regex)) {
      throw new IllegalArgumentException(
          "the %s of %s is \"%s\"; it must be %s".formatted(attribute, method, text, expected));
    }
    return text;
  }

  private String resolve(String value) {
    return String.valueOf(beans.resolveEmbeddedValue(value));
  }

  private void onFailure() {
    if (properties.exitOnFailure()) {
      // Exit on a new thread, because Spring's shutdown hook waits for the calling thread.
      new Thread(() -> System.exit(1), "raftbroker-exit").start();
    }
  }

  /** Returns the errors of listeners that terminated unexpectedly, keyed by group or subject. */
  Map<String, String> failures() {
    Map<String, String> failures = new LinkedHashMap<>();
    for (ListenerContainer container : containers) {
      Throwable failure = container.failure();
      if (failure != null) {
        failures.put(container.name, String.valueOf(failure.getMessage()));
      }
    }
    return failures;
  }

  List<String> connecting() {
    return containers.stream()
        .filter(ListenerContainer::isConnecting)
        .map(each -> each.name)
        .toList();
  }

  @Override
  public synchronized void stop() {
    isRunning = false;
    containers.forEach(ListenerContainer::drain);
    long deadlineNanos = System.nanoTime() + drainTimeout.plus(DRAIN_GRACE).toNanos();
    try {
      for (ListenerContainer container : containers) {
        container.awaitEnd(deadlineNanos);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    containers.clear();
  }

  @Override
  public boolean isRunning() {
    return isRunning;
  }

  @Override
  public boolean isAutoStartup() {
    return properties.autoStartup();
  }
}
