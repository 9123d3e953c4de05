package org.raftbroker.storage.cassandra;

import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.CqlSessionBuilder;
import com.datastax.oss.driver.api.core.auth.PlainTextAuthProviderBase;
import com.datastax.oss.driver.api.core.config.DriverConfigLoader;
import com.datastax.oss.driver.api.core.config.OptionsMap;
import com.datastax.oss.driver.api.core.config.TypedDriverOption;
import com.datastax.oss.driver.api.core.metadata.EndPoint;
import com.datastax.oss.driver.api.core.ssl.ProgrammaticSslEngineFactory;
import com.datastax.oss.driver.api.core.ssl.SslEngineFactory;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import org.raftbroker.config.Address;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.tls.Authorities;
import org.raftbroker.tls.Pem;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Opens driver sessions. Passwords and certificates are reloaded for each connection. */
record SessionFactory(CassandraConfig config, CommitLog commitLog) {
  /**
   * Maximum reconnect backoff. The driver retries after 1, 2 and 4 seconds, and then every 5
   * seconds.
   */
  private static final Duration MAX_RECONNECT = Duration.ofSeconds(5);

  /**
   * The heartbeat interval. An unresponsive Cassandra node is detected after this interval plus the
   * request timeout.
   */
  private static final Duration HEARTBEAT = Duration.ofSeconds(5);

  private static final Logger log = LoggerFactory.getLogger(CassandraArchive.class);

  /** Opens a session; blocks, and fails if no contact point responds. */
  CqlSession open() {
    CqlSessionBuilder builder =
        CqlSession.builder()
            .withConfigLoader(DriverConfigLoader.fromMap(options()))
            .withLocalDatacenter(config.localDatacenter())
            .withNodeStateListener(commitLog)
            .addContactPoints(resolved());

    if (!config.credentials().isNone()) {
      builder.withAuthProvider(new ReloadingLogin(config));
    }
    Path ca = config.caFile();
    if (ca != null) {
      ReloadingTls tls = new ReloadingTls(ca, config.credentials());
      var _ = tls.context(); // load now, because the driver would hide file errors
      builder.withSslEngineFactory(tls);
    }
    return builder.build();
  }

  /** Resolves the addresses on every attempt, because containerized nodes change addresses. */
  private List<InetSocketAddress> resolved() {
    List<InetSocketAddress> addresses = new ArrayList<>();
    for (Address point : config.contactPoints()) {
      try {
        for (InetAddress address : InetAddress.getAllByName(point.host())) {
          addresses.add(new InetSocketAddress(address, point.port()));
        }
      } catch (UnknownHostException e) {
        // Treat an unresolvable contact point like an unresponsive contact point.
        log.atDebug().addKeyValue("host", point.host()).log("cannot resolve a contact point");
      }
    }
    if (addresses.isEmpty()) {
      throw new ArchiveException(
          config.where() + " cannot be resolved; see cassandra.contactPoints");
    }
    return addresses;
  }

  private OptionsMap options() {
    OptionsMap map = OptionsMap.driverDefaults();
    map.put(TypedDriverOption.SESSION_NAME, "cassandra");
    map.put(TypedDriverOption.REQUEST_TIMEOUT, config.requestTimeout());
    map.put(TypedDriverOption.REQUEST_CONSISTENCY, config.consistency().name());
    // All requests are idempotent, so the driver can try another node.
    map.put(TypedDriverOption.REQUEST_DEFAULT_IDEMPOTENCE, true);
    map.put(TypedDriverOption.CONNECTION_CONNECT_TIMEOUT, config.requestTimeout());
    map.put(TypedDriverOption.CONNECTION_INIT_QUERY_TIMEOUT, config.requestTimeout());
    map.put(TypedDriverOption.CONTROL_CONNECTION_TIMEOUT, config.requestTimeout());
    // Disable the driver's warnings, because the connection task already reports connection errors.
    map.put(TypedDriverOption.CONNECTION_WARN_INIT_ERROR, false);
    map.put(TypedDriverOption.RECONNECTION_MAX_DELAY, MAX_RECONNECT);
    map.put(TypedDriverOption.HEARTBEAT_INTERVAL, HEARTBEAT);
    map.put(TypedDriverOption.HEARTBEAT_TIMEOUT, config.requestTimeout());
    map.put(TypedDriverOption.SOCKET_KEEP_ALIVE, true);
    // Disable driver-generated timestamps, because every write sets its timestamp explicitly.
    map.put(TypedDriverOption.TIMESTAMP_GENERATOR_CLASS, "ServerSideTimestampGenerator");
    map.put(TypedDriverOption.MONITOR_REPORTING_ENABLED, false);
    map.put(TypedDriverOption.METADATA_SCHEMA_REFRESHED_KEYSPACES, List.of(config.keyspace()));
    // One I/O thread is enough, because Cassandra saturates before this thread does.
    map.put(TypedDriverOption.NETTY_IO_SIZE, 1);
    map.put(TypedDriverOption.NETTY_ADMIN_SIZE, 1);
    map.put(TypedDriverOption.NETTY_DAEMON, true);
    map.put(TypedDriverOption.NETTY_IO_SHUTDOWN_QUIET_PERIOD, 0);
    map.put(TypedDriverOption.NETTY_ADMIN_SHUTDOWN_QUIET_PERIOD, 0);
    return map;
  }

  private static final class ReloadingLogin extends PlainTextAuthProviderBase {
    private final CassandraConfig config;

    ReloadingLogin(CassandraConfig config) {
      super("cassandra");
      this.config = config;
    }

    @Override
    protected PlainTextAuthProviderBase.Credentials getCredentials(
        EndPoint node, String authenticator) {
      var login = config.credentials();
      return new PlainTextAuthProviderBase.Credentials(
          login.username().toCharArray(), login.password().current().toCharArray());
    }
  }

  private record ReloadingTls(Path caFile, Credentials credentials) implements SslEngineFactory {
    @Override
    public SSLEngine newSslEngine(EndPoint node) {
      return new ProgrammaticSslEngineFactory(
              context(),
              null,
              /* requireHostnameValidation= */ true,
              /* allowDnsReverseLookupSan= */ false)
          .newSslEngine(node);
    }

    private SSLContext context() {
      Path certFile = credentials.certFile();
      Path keyFile = credentials.keyFile();
      try {
        Authorities trusted = new Authorities(Pem.read(caFile));
        return certFile == null || keyFile == null
            ? trusted.context()
            : trusted.context(Pem.read(certFile), Pem.read(keyFile));
      } catch (IOException e) {
        throw new ArchiveException(
            e.getMessage() + "; see cassandra.caFile, certFile and keyFile", e);
      }
    }

    @Override
    public void close() {}
  }
}
