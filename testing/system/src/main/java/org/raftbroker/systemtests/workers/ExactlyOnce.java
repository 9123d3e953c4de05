package org.raftbroker.systemtests.workers;

import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Arrays;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.Delivery;
import org.raftbroker.client.MessageHandler;
import org.raftbroker.client.Worker;
import org.raftbroker.client.WorkerOptions;
import org.raftbroker.proto.MessageResponse;

/**
 * An example of exactly-once processing in PostgreSQL that tolerates any crash.
 *
 * <p>A group may deliver a message twice, but a subject's messages arrive in order. One integer per
 * subject, the last processed ID, is therefore enough to detect duplicates. This ID is updated in
 * the same transaction as the message's effect. Its row lock also fences a worker that resumes
 * after its lease has expired.
 */
public record ExactlyOnce(String jdbcUrl, Queue<Connection> idle) implements MessageHandler {
  private static final String TABLES =
      """
      CREATE TABLE IF NOT EXISTS handled (subject text PRIMARY KEY, last_id bigint NOT NULL);
      CREATE TABLE IF NOT EXISTS invoices (subject text, message_id bigint, body text)\
      """;

  private static final String ADVANCE =
      """
      INSERT INTO handled VALUES (?, ?) ON CONFLICT (subject)
      DO UPDATE SET last_id = excluded.last_id WHERE handled.last_id < excluded.last_id\
      """;

  private static final String EFFECT = "INSERT INTO invoices VALUES (?, ?, ?)";

  /** Takes a JDBC URL, a group, and the addresses of nodes. */
  public static void main(String[] args) throws InterruptedException, SQLException {
    createTables(args[0]);
    try (BrokerClient broker = BrokerClient.connect(Arrays.copyOfRange(args, 2, args.length));
        Worker worker =
            broker.consume(
                WorkerOptions.of(args[1]).withConcurrency(8), new ExactlyOnce(args[0]))) {
      worker.await();
    }
  }

  /** Creates a handler that opens connections on demand. */
  public ExactlyOnce(String jdbcUrl) {
    this(jdbcUrl, new ConcurrentLinkedQueue<>());
  }

  /** Creates the tables, unless they exist. */
  public static void createTables(String jdbcUrl) throws SQLException {
    try (Connection database = DriverManager.getConnection(jdbcUrl);
        Statement create = database.createStatement()) {
      create.execute(TABLES);
    }
  }

  @Override
  public void handle(Delivery delivery) throws SQLException {
    Connection known = idle.poll();
    Connection database = known == null ? DriverManager.getConnection(jdbcUrl) : known;
    try {
      applyOnce(database, delivery.message());
    } catch (SQLException e) {
      database.close(); // rolls back; the group retries the message
      throw e;
    }
    idle.add(database);
  }

  private static void applyOnce(Connection database, MessageResponse message) throws SQLException {
    database.setAutoCommit(false);
    try (PreparedStatement advance = database.prepareStatement(ADVANCE);
        PreparedStatement effect = database.prepareStatement(EFFECT)) {
      advance.setString(1, message.getSubject());
      advance.setLong(2, message.getId());
      if (advance.executeUpdate() == 1) {
        effect.setString(1, message.getSubject());
        effect.setLong(2, message.getId());
        effect.setString(3, message.getBody().toStringUtf8());
        effect.executeUpdate();
      }
    }
    database.commit();
  }
}
