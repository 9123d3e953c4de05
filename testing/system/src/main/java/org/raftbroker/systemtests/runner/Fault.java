package org.raftbroker.systemtests.runner;

/** A failure that the cluster must survive. */
enum Fault implements Step {
  KILL,
  KILL_LEADER,
  PAUSE,
  PARTITION,
  LOSE_QUORUM,
  POWER,
  POWER_DURING_SPLIT,
  KILL_WORKER,
  FAIL_HANDLERS,
  KILL_CASSANDRA,
  CASSANDRA_OUTAGE,
  POSTGRES_FAILOVER;

  @Override
  public Action newAction() {
    return switch (this) {
      case KILL -> BrokerFaults::kill;
      case KILL_LEADER -> BrokerFaults::killLeader;
      case PAUSE -> BrokerFaults::pause;
      case PARTITION -> new NetworkPartition();
      case LOSE_QUORUM -> BrokerFaults::loseQuorum;
      case POWER -> new PowerFailure();
      case POWER_DURING_SPLIT -> new PowerFailureDuringSplit();
      case KILL_WORKER -> BackgroundFaults::killWorker;
      case FAIL_HANDLERS -> BackgroundFaults::failHandlers;
      case KILL_CASSANDRA -> BackgroundFaults::killCassandra;
      case CASSANDRA_OUTAGE -> BackgroundFaults::cassandraOutage;
      case POSTGRES_FAILOVER -> BackgroundFaults::postgresFailover;
    };
  }

  @Override
  public Lane lane() {
    return switch (this) {
      case KILL, KILL_LEADER, PAUSE, PARTITION, POWER, POWER_DURING_SPLIT -> Lane.BROKERS;
      case KILL_WORKER, FAIL_HANDLERS, KILL_CASSANDRA, POSTGRES_FAILOVER -> Lane.BACKGROUND;
      case LOSE_QUORUM, CASSANDRA_OUTAGE -> Lane.EXCLUSIVE;
    };
  }

  boolean needsDatabases() {
    return this == KILL_CASSANDRA || this == CASSANDRA_OUTAGE || this == POSTGRES_FAILOVER;
  }

  /** Returns whether a running worker must keep its leases during this fault. */
  boolean preservesLeases() {
    return this == KILL || this == KILL_LEADER || this == KILL_WORKER || this == FAIL_HANDLERS;
  }

  @Override
  public String toString() {
    return Plan.optionValue(this);
  }
}
