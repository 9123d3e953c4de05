package org.raftbroker.systemtests.soak;

/** What a node must not use more and more of. */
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
