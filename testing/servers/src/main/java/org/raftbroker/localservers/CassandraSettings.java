package org.raftbroker.localservers;

import java.nio.file.Path;

/**
 * The settings of a {@link LocalCassandra}. All its ports are on 127.0.0.1.
 *
 * @param directory the directory for the configuration, data and log; created if it does not exist.
 *     A restarted server keeps its data. If the directory has a {@code tls.pem} with a key and its
 *     certificate, clients may use mutual TLS with the same certificate
 * @param cqlPort port for clients
 * @param storagePort port for internode traffic in a {@link CassandraRing}
 * @param passwords whether clients must log in. The user {@code cassandra} with the password {@code
 *     cassandra} is created a few seconds after startup
 */
public record CassandraSettings(Path directory, int cqlPort, int storagePort, boolean passwords) {

  public CassandraSettings {
    directory = directory.toAbsolutePath().normalize();
  }

  public static CassandraSettings onFreePorts(Path directory) {
    return new CassandraSettings(directory, PortBlock.onePort(), PortBlock.onePort(), false);
  }

  public CassandraSettings withPasswords() {
    return new CassandraSettings(directory, cqlPort, storagePort, true);
  }
}
