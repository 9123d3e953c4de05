import io.micrometer.core.instrument.MeterRegistry;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import org.raftbroker.client.Delivery;
import org.raftbroker.spring.BrokerListener;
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
        context.getBean(MeterRegistry.class).get("raftbroker.listener").tag("outcome", "returned");
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    do {
      System.out.println("state " + health.health().getStatus() + " " + returned.timer().count());
    } while (input.readLine() != null);
  }

  @BrokerListener(group = "${group}", subjects = "${group}.>")
  void work(Job job, Delivery delivery) throws InterruptedException {
    System.out.println("started " + delivery.message().getSubject());
    Thread.sleep(job.millis()); // simulates work
    System.out.println("finished " + delivery.message().getSubject());
  }
}
