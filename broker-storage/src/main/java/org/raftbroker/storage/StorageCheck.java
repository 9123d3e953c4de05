package org.raftbroker.storage;

import java.util.function.Supplier;

/**
 * The result of one check of a database, for {@code brokerctl storage check}.
 *
 * @param name what was checked, such as {@code cassandra replication}
 * @param detail the findings, including the remedy if the check failed
 */
public record StorageCheck(String name, boolean passed, String detail) {
  /** Runs a check that returns its findings, or throws an {@link ArchiveException}. */
  public static StorageCheck run(String name, Supplier<String> check) {
    try {
      return new StorageCheck(name, true, check.get());
    } catch (ArchiveException e) {
      return new StorageCheck(name, false, String.valueOf(e.getMessage()));
    }
  }
}
