package org.raftbroker.systemtests.history;

import java.util.ArrayList;
import java.util.List;

/**
 * Everything that one subscriber received, across reconnects. Written by one thread at a time; any
 * thread may call the accessors.
 */
public final class SubscriberRecord {
  /** The requested start of the subscription. */
  public sealed interface Begin {
    /** Starts with the first message after the subscription is established. */
    record New() implements Begin {}

    /** Starts at or after an ID. Test messages never expire, so 1 selects the earliest message. */
    record FromId(long id) implements Begin {}
  }

  private final String name;
  private final String subject;
  private final Begin begin;
  private final List<Received> deliveries = new ArrayList<>();
  private long askedAtNanos;
  private long inPlaceAtNanos = Long.MAX_VALUE;
  private boolean expectAll;

  SubscriberRecord(String name, String subject, Begin begin) {
    this.name = name;
    this.subject = subject;
    this.begin = begin;
  }

  /**
   * Records that the subscriber is about to call Subscribe. A subscriber calls this again if it
   * lost its stream before the first message.
   */
  public synchronized void asked(long atNanos) {
    if (deliveries.isEmpty()) {
      askedAtNanos = atNanos;
      inPlaceAtNanos = Long.MAX_VALUE;
    }
  }

  /**
   * Records that the response headers have arrived: the subscriber must receive every later
   * message.
   */
  public synchronized void inPlace(long atNanos) {
    inPlaceAtNanos = Math.min(inPlaceAtNanos, atNanos);
  }

  public synchronized void delivered(Received message) {
    deliveries.add(message);
  }

  /**
   * Records that the subscriber was still connected after the last publish on its subject, and had
   * enough time to receive that message. From now on, missing trailing messages count as a gap.
   */
  public synchronized void expectAll() {
    expectAll = true;
  }

  /** Returns the ID to resume from; 0 if nothing was delivered yet. */
  public synchronized long nextId() {
    return deliveries.isEmpty() ? 0 : deliveries.getLast().id() + 1;
  }

  public synchronized int size() {
    return deliveries.size();
  }

  public Begin begin() {
    return begin;
  }

  public String name() {
    return name;
  }

  public String subject() {
    return subject;
  }

  synchronized List<Received> deliveries() {
    return List.copyOf(deliveries);
  }

  synchronized long askedAtNanos() {
    return askedAtNanos;
  }

  synchronized long inPlaceAtNanos() {
    return inPlaceAtNanos;
  }

  synchronized boolean isOwedAll() {
    return expectAll;
  }
}
