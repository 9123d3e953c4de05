package org.raftbroker.systemtests.comparison;

/** What a load publishes and reads. */
enum Workload {
  OUTSTANDING_4096(4096, 1, 0),
  OUTSTANDING_512(512, 1, 0),
  OUTSTANDING_64(64, 1, 0),
  OUTSTANDING_1(1, 1, 0),
  /** Each of {@link #CALLER_COUNT} threads waits for the answer to its message. */
  CALLERS(1, 24, 0),
  SUBSCRIBERS(512, 1, 3),
  MANY_SUBJECTS(4096, 1000, 0);

  static final int CALLER_COUNT = 30;

  /** Most unacknowledged messages of a thread. */
  final int outstanding;

  final int subjects;
  final int subscribers;

  Workload(int outstanding, int subjects, int subscribers) {
    this.outstanding = outstanding;
    this.subjects = subjects;
    this.subscribers = subscribers;
  }
}
