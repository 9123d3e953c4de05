package org.raftbroker.localservers;

import java.nio.file.Path;

/**
 * The settings of a {@link LocalCassandra}. All its ports are on 127.0.0.1.
 *
 * @param directory for its configuration, data and log; created if it does not exist. A restarted
 *     server keeps the data in it. If it has a {@code tls.pem} with a key and its certificate,
 *     clients may use mutual TLS with the same certificate
 * @param cqlPort port for clients
 * @param storagePort port for the other nodes of a {@link CassandraRing}
 * @param jmxPort port for Cassandra's own tools; 0: none
 * @param heapMebibytes Java heap, at least 256; the process needs as much again for buffers and
 *     code
 * @param passwords whether clients must log in. The user {@code cassandra} with the password {@code
 *     cassandra} exists a few seconds after the start
 */
public record CassandraSettings(
    Path directory,
    int cqlPort,
    int storagePort,
    int jmxPort,
    int heapMebibytes,
    boolean passwords) {
  static final int CQL_PORT = 9042;
  static final int STORAGE_PORT = 7000;
  static final int HEAP_MEBIBYTES = 512;

  public CassandraSettings {
    directory = directory.toAbsolutePath().normalize();
    if (heapMebibytes < 256) {
      throw new IllegalArgumentException(
          "Cassandra does not start with a heap of "
              + heapMebibytes
              + " MiB; give it at least 256");
    }
  }

  /** Returns settings with Cassandra's default ports, without passwords and without JMX. */
  public static CassandraSettings in(Path directory) {
    return new CassandraSettings(directory, CQL_PORT, STORAGE_PORT, 0, HEAP_MEBIBYTES, false);
  }

  /** Returns settings like {@link #in}, but with free ports. */
  public static CassandraSettings onFreePorts(Path directory) {
    return new CassandraSettings(
        directory, PortBlock.onePort(), PortBlock.onePort(), 0, HEAP_MEBIBYTES, false);
  }

  public CassandraSettings withPasswords() {
    return new CassandraSettings(directory, cqlPort, storagePort, jmxPort, heapMebibytes, true);
  }
}
