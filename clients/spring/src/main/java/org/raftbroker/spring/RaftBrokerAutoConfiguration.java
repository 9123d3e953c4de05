package org.raftbroker.spring;

import io.grpc.ChannelCredentials;
import io.grpc.TlsChannelCredentials;
import io.micrometer.observation.ObservationRegistry;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicReference;
import org.raftbroker.client.BrokerClient;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.boot.health.autoconfigure.contributor.ConditionalOnEnabledHealthIndicator;
import org.springframework.boot.ssl.SslBundles;
import org.springframework.boot.ssl.SslManagerBundle;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import tools.jackson.databind.json.JsonMapper;

/**
 * Creates a {@link BrokerClient} from {@link RaftBrokerProperties} (unless the application defines
 * its own), a {@link BrokerTemplate} and the listeners. Adds a health indicator and metrics if
 * Spring Boot Actuator is present.
 */
@AutoConfiguration
@EnableConfigurationProperties({RaftBrokerProperties.class, ListenerProperties.class})
public final class RaftBrokerAutoConfiguration {
  RaftBrokerAutoConfiguration() {}

  @Bean
  @ConditionalOnMissingBean
  BrokerClient raftBrokerClient(
      RaftBrokerProperties properties,
      ObjectProvider<SslBundles> ssl,
      ObjectProvider<Meters> meters) {
    BrokerClient.Builder client =
        BrokerClient.builder(properties.addresses().toArray(String[]::new))
            .timeout(properties.timeout());
    meters.ifAvailable(present -> client.observe(present::record));
    if (properties.sslBundle() != null) {
      SslBundles bundles = ssl.getObject();
      var bundle = new AtomicReference<>(bundles.getBundle(properties.sslBundle()));
      bundles.addBundleUpdateHandler(properties.sslBundle(), bundle::set);
      client.reloadingCredentials(
          () -> credentials(Objects.requireNonNull(bundle.get()).getManagers()));
    }
    String token = properties.token();
    Path tokenFile = properties.tokenFile();
    if (token != null) {
      client.token(() -> token);
    } else if (tokenFile != null) {
      var _ = read(tokenFile); // fail at startup if the path is wrong
      client.token(() -> read(tokenFile));
    }
    return client.build();
  }

  private static ChannelCredentials credentials(SslManagerBundle managers) {
    return TlsChannelCredentials.newBuilder()
        .trustManager(managers.getTrustManagers())
        .keyManager(managers.getKeyManagers())
        .build();
  }

  private static String read(Path tokenFile) {
    try {
      return Files.readString(tokenFile).strip();
    } catch (IOException e) {
      throw new UncheckedIOException("cannot read " + tokenFile + " (raftbroker.token-file)", e);
    }
  }

  @Bean
  Bodies raftBrokerBodies(ObjectProvider<JsonMapper> json) {
    return new Bodies(json.getIfUnique(JsonMapper::shared));
  }

  @Bean
  BrokerTemplate raftBrokerTemplate(
      BrokerClient client, Bodies bodies, ObjectProvider<ObservationRegistry> observations) {
    return new BrokerTemplate(
        client, bodies, observations.getIfUnique(() -> ObservationRegistry.NOOP));
  }

  @Bean
  Listeners raftBrokerListeners(
      ConfigurableListableBeanFactory beans,
      BrokerClient client,
      Bodies bodies,
      RaftBrokerProperties properties,
      ListenerProperties listener,
      ObjectProvider<ObservationRegistry> observations,
      ObjectProvider<HandlerDecorator> decorator) {
    return new Listeners(
        beans,
        client,
        bodies,
        properties.drainTimeout(),
        listener,
        observations.getIfUnique(() -> ObservationRegistry.NOOP),
        decorator.getIfAvailable(() -> handler -> handler));
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(name = "org.springframework.transaction.ConfigurableTransactionManager")
  static class WithTransactions {
    @Bean
    static TransactionGuard raftBrokerTransactionGuard() {
      return new TransactionGuard();
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(name = "io.micrometer.core.instrument.MeterRegistry")
  static class WithMicrometer {
    @Bean
    MicrometerMeters raftBrokerMeters() {
      return new MicrometerMeters();
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(name = "org.springframework.boot.health.contributor.HealthIndicator")
  static class WithHealth {
    @Bean
    @ConditionalOnEnabledHealthIndicator("raftbroker")
    BrokerHealth raftbrokerHealthIndicator(BrokerClient client, Listeners listeners) {
      return new BrokerHealth(client, listeners);
    }
  }
}
