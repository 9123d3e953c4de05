package org.raftbroker.systemtests.docs;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.Delivery;
import org.raftbroker.client.StartAt;
import org.raftbroker.client.Subscription;
import org.raftbroker.client.Worker;
import org.raftbroker.client.WorkerOptions;
import org.raftbroker.proto.admin.GroupSettings;

/**
 * An application that publishes orders at a fixed rate, bills them with two workers, and follows
 * its stock. A few payments fail.
 */
final class Shop implements AutoCloseable {
  static final int ORDERS_PER_SECOND = 200;
  static final String STOCK = "stock.lamp";
  static final String DECLINED = "the card was declined";
  static final String BANK_BUSY = "the bank did not respond";

  private static final int ORDERS_PER_FAILURE = 10 * ORDERS_PER_SECOND;

  private final BrokerClient client;
  private final List<Worker> workers;
  private final Subscription stock;
  private final ScheduledExecutorService customers = Executors.newSingleThreadScheduledExecutor();
  private final AtomicLong orders = new AtomicLong();
  private final AtomicLong billed = new AtomicLong();
  private final CompletableFuture<Void> failure = new CompletableFuture<>();

  Shop(String... nodes) throws InterruptedException {
    client = BrokerClient.connect(nodes);
    client
        .groups()
        .create("billing", GroupSettings.newBuilder().addSubjects("orders.>").build())
        .join();
    WorkerOptions options = WorkerOptions.of("billing").withConcurrency(4);
    workers = List.of(client.consume(options, this::bill), client.consume(options, this::bill));
    stock = client.subscribe(STOCK, StartAt.earliest());
    var _ =
        customers.scheduleAtFixedRate(
            () -> check(CompletableFuture.runAsync(this::order, Runnable::run)),
            0,
            1000 / ORDERS_PER_SECOND,
            TimeUnit.MILLISECONDS);
  }

  /** Returns the number of orders billed so far; throws if a call has failed. */
  long billedOrders() {
    failure.getNow(null);
    return billed.get();
  }

  private void order() {
    long number = orders.incrementAndGet();
    publish(
        "orders." + number,
        "{\"order\": %s, \"item\": \"lamp\", \"cents\": 4900}".formatted(number));
    if (number % (ORDERS_PER_SECOND / 10) == 0) {
      publish(STOCK, "{\"item\": \"lamp\", \"remaining\": %s}".formatted(100_000 - number));
      check(client.last(STOCK));
      readStock();
    }
  }

  private void readStock() {
    try {
      while (stock.ready()) {
        stock.next();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private void bill(Delivery delivery) {
    long number = Long.parseLong(delivery.message().getSubject().substring("orders.".length()));
    if (number % (2 * ORDERS_PER_FAILURE) == 17) {
      delivery.deadLetter(DECLINED);
    } else if (number % ORDERS_PER_FAILURE == 17) {
      delivery.retry(Duration.ofHours(1), BANK_BUSY);
    } else {
      billed.incrementAndGet();
    }
  }

  private void publish(String subject, String json) {
    check(client.publish(subject, ByteString.copyFromUtf8(json)));
  }

  private void check(CompletableFuture<?> call) {
    var _ =
        call.whenComplete((result, error) -> {
          if (error != null) {
            failure.completeExceptionally(error);
          }
        });
  }

  @Override
  public void close() {
    customers.shutdownNow();
    workers.forEach(Worker::close);
    stock.close();
    client.close();
  }
}
