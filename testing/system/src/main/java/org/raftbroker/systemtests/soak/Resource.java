package org.raftbroker.systemtests.soak;

/** A resource whose usage must not grow over time. */
public enum Resource {
  DISK("disk, MiB"),
  HEAP("live heap, MiB"),
  THREADS("threads"),
  FILES("open files");

  final String title;

  Resource(String title) {
    this.title = title;
  }
}
