import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import com.google.protobuf.Int32Value;
import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationHandler;
import io.micrometer.observation.ObservationRegistry;
import io.micrometer.observation.transport.ReceiverContext;
import io.micrometer.observation.transport.SenderContext;
import java.io.File;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.zip.ZipFile;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.Delivery;
import org.raftbroker.client.StartAt;
import org.raftbroker.junit.DevBroker;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.spring.BrokerListener;
import org.raftbroker.spring.BrokerTemplate;
import org.raftbroker.spring.BrokerTemplate.Stored;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.context.properties.ConfigurationPropertiesBean;
import org.springframework.boot.context.properties.bind.DataObjectPropertyName;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.annotation.Transactional;
import tools.jackson.databind.json.JsonMapper;

/**
 * Tests the starter with a real node and database. SpringBootTest runs it in the README's project.
 */
@ExtendWith(DevBroker.class)
@Timeout(120)
class StarterTest {
  static final BlockingQueue<Object> received = new LinkedBlockingQueue<>();

  @EnableAutoConfiguration
  static class Application {}

  @BeforeEach
  void reset() {
    received.clear();
  }

  static class Numbers {
    @BrokerListener(group = "${group}", subjects = "${group}", unordered = "true")
    void take(Int32Value number, MessageResponse message) {
      received.add(number.getValue());
      received.add(message);
    }
  }

  @Test
  void sendsProtobufWithOptionsToAnUnorderedGroup() throws Exception {
    try (var context = start(Numbers.class, "--group=numbers")) {
      var broker = context.getBean(BrokerTemplate.class);
      for (int i = 0; i < 2; i++) {
        var id =
            broker.publish(
                "numbers",
                Int32Value.of(7),
                m ->
                    m.putHeaders("h", "v")
                        .setIdempotencyKey("k")
                        .setDeliverAfterMillis(5)
                        .setExpirationSeconds(600));
        assertThat(id.get()).isOne();
      }

      assertThat(received.take()).isEqualTo(7);
      var message = (MessageResponse) received.take();
      assertThat(message.getHeadersMap()).containsEntry("h", "v");
      assertThat(message.getExpiresAtMillis() - message.getDeliverAtMillis()).isEqualTo(599_995);
      var group = context.getBean(BrokerClient.class).groups().describe("numbers").get();
      assertThat(group.getSettings().getUnordered()).isTrue();
    }
  }

  @Test
  void appendsAndReadsObjects() throws Exception {
    try (var context = start(News.class)) {
      var broker = context.getBean(BrokerTemplate.class);

      assertThat(broker.append("account", 0, List.of(5, -3)).get()).isEqualTo(2);

      assertThatThrownBy(broker.append("account", 1, List.of(9))::get)
          .hasMessageContaining("the last ID");
      assertThat(broker.read("account", StartAt.earliest(), Integer.class))
          .allMatch(event -> event.headers().containsValue("t1"))
          .map(Stored::value)
          .containsExactly(5, -3);
      assertThat(broker.last("account", Integer.class).get()).map(Stored::id).hasValue(2L);
    }
  }

  /** Regression test: every call failed if the token's placeholder was empty. */
  @Test
  void emptyTokenMeansNoToken() throws Exception {
    try (var context = start(News.class, "--raftbroker.token=", "--raftbroker.timeout=10s")) {
      assertThat(context.getBean(BrokerTemplate.class).publish("tokenless", 1).get()).isOne();
    }
  }

  @Test
  void startsOnDemandAndUsesAnExistingGroup() throws Exception {
    try (var context =
        start(Numbers.class, "--group=old", "--raftbroker.listener.auto-startup=false")) {
      var ordered = GroupSettings.newBuilder().addSubjects("old").build();
      context.getBean(BrokerClient.class).groups().create("old", ordered).get();
      context.getBean(BrokerTemplate.class).publish("old", Int32Value.of(1));

      context.start();

      assertThat(received.take()).isEqualTo(1);
    }
  }

  @Test
  void invalidGroupFailsTheStartup() {
    assertThatThrownBy(() -> start(Numbers.class, "--group=a..b"))
        .rootCause()
        .hasMessageContaining("INVALID_ARGUMENT");
  }

  static class News {
    @Autowired ObservationRegistry observations;

    @BrokerListener(subjects = "news")
    void read(int number) {
      received.add(number + " " + observations.getCurrentObservation().getContext().get("trace"));
    }
  }

  /** Propagates a header as Micrometer Tracing does. */
  static class Propagation implements ObservationHandler<Observation.Context> {
    @Override
    public boolean supportsContext(Observation.Context context) {
      return true;
    }

    @Override
    @SuppressWarnings({"rawtypes", "unchecked"})
    public void onStart(Observation.Context context) {
      if (context instanceof SenderContext out) {
        out.getSetter().set(out.getCarrier(), "trace", "t1");
      } else if (context instanceof ReceiverContext in) {
        in.put("trace", "" + in.getGetter().get(in.getCarrier(), "trace"));
      }
    }
  }

  @Test
  void subscriptionSkipsFailuresContinuesTracesAndReceivesBroadcasts() throws Exception {
    try (var context = start(News.class)) {
      context.getBean(BrokerTemplate.class).publish("news", "no number");
      context.getBean(BrokerTemplate.class).publish("news", 1);
      assertThat(received.take()).isEqualTo("1 t1");

      context.getBean(BrokerClient.class).broadcast("news", ByteString.copyFromUtf8("2"));
      assertThat(received.take()).isEqualTo("2 null");
    }
  }

  static class Ledger {
    @Autowired JdbcTemplate database;

    @Transactional
    @BrokerListener(group = "ledger", subjects = "ledger")
    public void book(Delivery delivery) throws InterruptedException {
      database.update("insert into attempts values (?)", delivery.attempt());
      if (delivery.attempt() == 1) {
        Thread.sleep(Long.MAX_VALUE); // hangs until the client interrupts the handler
      }
    }
  }

  /** Regression test: Spring commits after a checked exception, such as the worker's interrupt. */
  @Test
  void interruptedListenerRollsBack() {
    try (var context = start(Ledger.class, "--raftbroker.listener.timeout=3s")) {
      var database = context.getBean(JdbcTemplate.class);
      database.execute("create table attempts (n int)");

      context.getBean(BrokerTemplate.class).publish("ledger", "");

      var committed =
          await()
              .forever()
              .until(
                  () -> database.queryForList("select n from attempts", Integer.class),
                  rows -> !rows.isEmpty());
      assertThat(committed).doesNotContain(1);
    }
  }

  @Test
  void metadataDescribesEveryProperty() throws Exception {
    var starter = BrokerTemplate.class.getProtectionDomain().getCodeSource().getLocation();
    try (var context = start(News.class);
        var jar = new ZipFile(new File(starter.toURI()))) {
      List<String> names = new ArrayList<>();
      for (var bean : ConfigurationPropertiesBean.getAll(context).values()) {
        String prefix = bean.getAnnotation().prefix();
        if (prefix.startsWith("raftbroker")) {
          for (var property : bean.getInstance().getClass().getRecordComponents()) {
            names.add(prefix + "." + DataObjectPropertyName.toDashedForm(property.getName()));
          }
        }
      }

      var metadata =
          jar.getInputStream(jar.getEntry("META-INF/spring-configuration-metadata.json"));
      assertThat(JsonMapper.shared().readTree(metadata).findValuesAsString("name"))
          .hasSameElementsAs(names);
    }
  }

  private static ConfigurableApplicationContext start(Class<?> listener, String... options) {
    return new SpringApplication(Application.class, Propagation.class, listener).run(options);
  }
}
