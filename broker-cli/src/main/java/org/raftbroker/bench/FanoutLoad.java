package org.raftbroker.bench;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicIntegerArray;
import org.raftbroker.client.Publisher;

/**
 * A workload in which publishers and many subscribers, spread over the nodes, share one subject. A
 * message is settled when every subscriber has received it, so the slowest subscriber determines
 * the measured rate. Messages carry their scheduled send time, so the latency is end to end.
 */
final class FanoutLoad implements Load {
  private final List<Caller> callers = new ArrayList<>();
  private final List<Publisher> publishers = new ArrayList<>();
  private final List<Reader> subscribers = new ArrayList<>();
  private final Subjects subjects = new Subjects("fanout", 1);
  private final Meter meter;
  private final Duration timeout;
  private final Bodies bodies;

  /**
   * Delivery counts, indexed by ID modulo the array length. The array is large enough that two
   * in-flight messages never share a slot.
   */
  private final AtomicIntegerArray deliveriesById;

  /**
   * Creates the load. At most {@code outstanding} messages in total may be published but not yet
   * received by every subscriber.
   */
  FanoutLoad(
      Clients clients,
      BenchSettings settings,
      int subscriberCount,
      int publisherCount,
      int outstanding,
      Meter meter) {
    if (outstanding < publisherCount) {
      throw new BenchException(
          outstanding
              + " in-flight messages are too few for "
              + publisherCount
              + " publishers (--outstanding)");
    }
    this.meter = meter;
    this.timeout = settings.timeout();
    this.bodies = new Bodies(settings.bodyBytes());
    this.deliveriesById = new AtomicIntegerArray(Integer.highestOneBit(outstanding) * 4);
    for (int i = 0; i < subscriberCount; i++) {
      subscribers.add(
          new Reader(
              clients.channel(i),
              subjects.name(0),
              true,
              meter,
              (reader, message) -> delivered(message)));
    }
    List<Pacer> pacers =
        Pacer.interleaved(publisherCount, settings.ratePerSecond(), System.nanoTime());
    for (int i = 0; i < publisherCount; i++) {
      Publisher publisher = clients.all().get(i % clients.all().size()).broker().publisher();
      publishers.add(publisher);
      int number = i;
      callers.add(
          new Caller(
              pacers.get(i),
              Math.toIntExact(PublishLoad.share(outstanding, publisherCount, i)),
              Long.MAX_VALUE,
              (caller, message, intended) ->
                  publish(caller, publisher, stamped(intended, number))));
    }
  }

  @Override
  public void start() {
    subscribers.forEach(Reader::open);
    Waiting.forAll(
        subscribers.stream().map(Reader::inPlace).toList(),
        timeout,
        "subscriptions to be established");
    callers.forEach(Caller::start);
  }

  @Override
  public void stop() {
    Caller.stop(callers, timeout, "messages to reach every subscriber");
    // Close the publishers after stopping the callers, because a message may be delivered before it
    // is acknowledged.
    publishers.forEach(Publisher::close);
  }

  /** Verifies the run after it has stopped, given the number of failed messages. */
  void check(long failed) {
    for (Reader subscriber : subscribers) {
      subscriber.close();
      long missed = subjects.highest(0) - subscriber.lastId();
      if (missed > 0) {
        meter.violated("deliveries missed", missed);
      }
    }
    subjects.checkDense(failed, meter);
  }

  private void publish(Caller caller, Publisher publisher, ByteString body)
      throws InterruptedException {
    var _ =
        publisher
            .publish(subjects.name(0), body)
            .whenComplete((id, failure) -> {
              if (id == null) {
                meter.failed(Clients.code(failure));
                caller.settled();
              } else {
                subjects.acknowledge(0, id, meter); // the message completes on delivery, not here
              }
            });
  }

  private ByteString stamped(long nanos, int publisher) {
    byte[] body = bodies.next();
    ByteBuffer.wrap(body).putLong(nanos).putInt(publisher);
    return UnsafeByteOperations.unsafeWrap(body);
  }

  /** Settles a message when the last subscriber has received it. */
  private void delivered(Delivered message) {
    meter.done(message.stamp());
    int slot = (int) (message.id() & (deliveriesById.length() - 1));
    if (deliveriesById.incrementAndGet(slot) == subscribers.size()) {
      deliveriesById.set(slot, 0);
      callers.get(message.publisher()).settled();
    }
  }
}
