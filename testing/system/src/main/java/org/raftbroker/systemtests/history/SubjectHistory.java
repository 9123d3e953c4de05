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
   * Returns the content with which subscriptions and fetches are compared. Any node's content will
   * do: differences between nodes are reported by another check.
   */
  NodeLog anyLog() {
    return logByNode.values().iterator().next();
  }

  List<Reservation> acknowledgedReservations() {
    return reservations.stream().filter(r -> r.attempt().isAcknowledged()).toList();
  }
}
