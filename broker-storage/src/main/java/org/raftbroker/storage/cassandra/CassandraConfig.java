package org.raftbroker.storage.cassandra;

import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.raftbroker.config.Address;
import org.raftbroker.config.ConfigSection;
import org.raftbroker.storage.Password;

/**
 * Cassandra connection settings. YAML section {@code cassandra}.
 *
 * @param contactPoints nodes to connect to first, {@code host:port} separated by commas; the others
 *     are discovered from them. Default 127.0.0.1:9042
 * @param localDatacenter the name of the Cassandra datacenter to use; default datacenter1, which is
 *     also Cassandra's default
 * @param keyspace the keyspace name: lower-case letters, digits and {@code _}; default raftbroker.
 *     A new cluster creates it; if the broker lacks the permission, an operator can create it
 * @param replicationFactor required copies of each row in the local datacenter; 1 to 9. 0, the
 *     default, means the brokers' replication factor, but at most 3. A new keyspace gets this
 *     factor, and nothing is evicted while the keyspace has a lower factor
 * @param consistency the consistency level; default {@code LOCAL_QUORUM}
 * @param credentials the settings {@code username}, {@code password} or {@code passwordFile},
 *     {@code certFile} and {@code keyFile}; default none
 * @param caFile a PEM file with the CAs for Cassandra's certificates. If set, connections use TLS
 *     and verify host names; default none
 * @param requestTimeout the timeout for one request; fixed at 5 s. By default, Cassandra itself
 *     times out a read after this long, and a write after 2 s
 */
public record CassandraConfig(
    List<Address> contactPoints,
    String localDatacenter,
    String keyspace,
    int replicationFactor,
    Consistency consistency,
    Credentials credentials,
    @Nullable Path caFile,
    Duration requestTimeout) {
  public static final CassandraConfig DEFAULT =
      new CassandraConfig(
          List.of(new Address("127.0.0.1", 9042)),
          "datacenter1",
          "raftbroker",
          0,
          Consistency.LOCAL_QUORUM,
          Credentials.NONE,
          null,
          Duration.ofSeconds(5));

  /** Matches keyspace names that are within Cassandra's length limit and need no quoting in CQL. */
  private static final String KEYSPACE = "[a-z][a-z0-9_]{0,47}";

  public CassandraConfig {
    contactPoints = List.copyOf(contactPoints);
  }

  public static CassandraConfig read(ConfigSection yaml) {
    CassandraConfig config =
        new CassandraConfig(
            contactPoints(yaml),
            localDatacenter(yaml),
            keyspace(yaml),
            yaml.count("replicationFactor", DEFAULT.replicationFactor, 0, 9),
            consistency(yaml),
            credentials(yaml),
            yaml.path("caFile"),
            DEFAULT.requestTimeout);
    Path certFile = config.credentials.certFile();
    Path keyFile = config.credentials.keyFile();
    if ((certFile != null || keyFile != null)
        && (certFile == null || keyFile == null || config.caFile == null)) {
      yaml.problem("certFile", "a client certificate requires certFile, keyFile and caFile");
      return DEFAULT;
    }
    return config;
  }

  private static List<Address> contactPoints(ConfigSection yaml) {
    String text = yaml.text("contactPoints", DEFAULT.contacts());
    try {
      return Arrays.stream(text.split(",", -1)).map(CassandraConfig::contactPoint).toList();
    } catch (IllegalArgumentException e) {
      yaml.problem(
          "contactPoints",
          "must be a comma-separated list of host:port, such as 10.0.0.1:9042,10.0.0.2:9042: "
              + e.getMessage());
      return DEFAULT.contactPoints;
    }
  }

  /** Parses an address, using Cassandra's default port if none is given. */
  private static Address contactPoint(String text) {
    String address = text.strip();
    boolean isHostOnly = address.matches("[^:]+|\\[.+]");
    return Address.parse(isHostOnly ? address + ":9042" : address);
  }

  private static String localDatacenter(ConfigSection yaml) {
    String text = yaml.text("localDatacenter", DEFAULT.localDatacenter);
    if (text.isBlank()) {
      yaml.problem("localDatacenter", "must be a datacenter name, as shown by nodetool status");
      return DEFAULT.localDatacenter;
    }
    return text;
  }

  private static String keyspace(ConfigSection yaml) {
    String text = yaml.text("keyspace", DEFAULT.keyspace);
    if (!text.matches(KEYSPACE)) {
      yaml.problem(
          "keyspace",
          "must be a lower-case letter followed by up to 47 lower-case letters, digits or _");
      return DEFAULT.keyspace;
    }
    return text;
  }

  private static Consistency consistency(ConfigSection yaml) {
    String text = yaml.text("consistency", DEFAULT.consistency.name());
    try {
      return Consistency.valueOf(text);
    } catch (IllegalArgumentException e) {
      yaml.problem("consistency", "must be one of " + Consistency.names());
      return DEFAULT.consistency;
    }
  }

  private static Credentials credentials(ConfigSection yaml) {
    String username = yaml.text("username", "");
    Password password = Password.read(yaml);
    Path certFile = yaml.path("certFile");
    Path keyFile = yaml.path("keyFile");
    if (username.isEmpty() && !password.equals(Password.NONE)) {
      yaml.problem("username", "is required when a password is set");
      return Credentials.NONE;
    }
    return new Credentials(username, password, certFile, keyFile);
  }

  /** Returns the replication factor required to replace the given number of local copies. */
  int requiredCopies(int localCopies) {
    return replicationFactor != 0 ? replicationFactor : Math.min(3, localCopies);
  }

  /** Returns the contact points in configuration format. */
  String contacts() {
    return contactPoints.stream().map(Address::toString).collect(Collectors.joining(","));
  }

  /** Returns a description of this Cassandra cluster for error messages. */
  String where() {
    return "Cassandra at " + contacts();
  }
}
