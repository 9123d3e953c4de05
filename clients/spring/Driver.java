import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import org.raftbroker.client.Delivery;
import org.raftbroker.spring.BrokerListener;
import org.raftbroker.spring.BrokerTemplate;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.health.contributor.HealthIndicator;

/** A test application that responds to each input line with its health status and a metric. */
@EnableAutoConfiguration
class Driver {
  record Job(long millis) {}

  public static void main(String[] args) throws IOException {
    var context = SpringApplication.run(Driver.class, args);
    var health = context.getBean("raftbrokerHealthIndicator", HealthIndicator.class);
    var returned =
        context.getBean(MeterRegistry.class).find("raftbroker.listener").tag("outcome", "returned");
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = "state"; line != null; line = input.readLine()) {
      if (line.startsWith("send ")) {
        sendAndExit(context.getBean(BrokerTemplate.class), line.split(" ")[1], input);
      }
      long count = returned.timers().stream().mapToLong(Timer::count).sum();
      System.out.println("state " + health.health().getStatus() + " " + count);
    }
  }

  /** Publishes 10,000 numbers without awaiting them, and waits for an input line halfway. */
  static void sendAndExit(BrokerTemplate broker, String subject, BufferedReader input)
      throws IOException {
    for (int i = 1; i <= 10_000; i++) {
      broker.publish(subject, i);
      if (i == 5_000) {
        System.out.println("sent half");
        input.readLine();
      }
    }
    System.exit(0);
  }

  @BrokerListener(group = "${group}", subjects = "${group}.>")
  void work(Job job, Delivery delivery) throws InterruptedException {
    System.out.println("started " + delivery.message().getSubject());
    Thread.sleep(job.millis()); // simulates work
    System.out.println("finished " + delivery.message().getSubject());
  }
}
