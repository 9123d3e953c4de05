package org.raftbroker.systemtests.history;

import java.util.List;
import java.util.SortedMap;

/**
 * The part of a history that concerns one subject. IDs of different subjects are independent, so
 * each subject is checked alone.
 */
record SubjectHistory(
    String subject,
    List<Publish> publishes,
    List<Reservation> reservations,
    List<SubscriberRecord> subscribers,
    List<FetchCall> fetches,
    SortedMap<String, NodeLog> logByNode) {

  /**
   * Returns an arbitrary node's messages, as the reference for subscriptions and fetches. A
   * separate check reports differences between nodes.
   */
  NodeLog anyLog() {
    return logByNode.values().iterator().next();
  }

  List<Reservation> acknowledgedReservations() {
    return reservations.stream().filter(r -> r.attempt().isAcknowledged()).toList();
  }
}
