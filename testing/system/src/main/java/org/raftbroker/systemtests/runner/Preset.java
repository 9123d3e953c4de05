package org.raftbroker.systemtests.runner;

import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** A named combination of options and node settings. Options on the command line override it. */
enum Preset {
  /** The CI scenario for embedded storage. The nodes must keep their default settings. */
  EMBEDDED(
      """
      --security=tls --shards=1 --workloads=publish,subscribe,wildcards,queue,original
      --faults=kill,kill-leader,partition,partition,power-during-split --operations=rollback,upgrade
      --rate=2 --job-rate=5 --workers=1 --interval=1 --rounds=1
      """,
      ""),

  /** The CI scenario for the database tier. The nodes must keep their default settings. */
  DATABASES(
      """
      --storage=databases --security=envoy --shards=2 --workloads=publish,subscribe,streams,original
      --faults=kill-leader,kill-cassandra,cassandra-outage,postgres-failover --operations=backup
      --disaster=disks-lost --rate=2 --interval=1 --rounds=1
      """,
      ""),

  /** Kills random nodes under a high load, and limits how long publishing may stall. */
  CHAOS("--faults=kill --rate=150 --max-stall=3 --seconds=60", ""),

  /**
   * Runs each power failure scenario once. All messages stay in memory, so keep runs below 30
   * rounds.
   */
  POWER("--faults=power --interval=0 --rounds=16", ""),

  /** Splits from 1 to 4 shards, with each kind of power failure in each phase of a split. */
  SPLIT(
      """
      --workloads=publish,subscribe,wildcards,streams,exactly-once --faults=power-during-split
      --shards=1 --rate=5 --interval=0 --rounds=2 --clusters=5
      """,
      ""),

  /** Kills workers and leaders while a group processes about 200,000 messages. */
  WORKERS(
      """
      --workloads=exactly-once --faults=kill-worker,kill-worker,kill-worker,kill-leader
      --shards=1 --workers=8 --job-rate=3333 --seconds=60
      """,
      ""),

  /** Moves far more jobs through a queue than the disks can hold, and looks for leaks. */
  SOAK(
      """
      --workloads=retention --faults=fail-handlers,kill-worker,kill --serial=true --interval=10
      --job-rate=1000000 --forget-after=15 --seconds=1200 --leak-chart=testing/system/target/soak.svg
      """,
      ""),

  /** One disaster on three or six secured nodes. Also works with {@code --storage databases}. */
  DISASTER(
      """
      --disaster=quorum-lost,disks-lost,mistaken-purge --disaster-nodes=3,6 --security=tls
      --shards=2 --workloads=original --interval=0 --rounds=1
      """,
      "archive: {localRetention: 0s}"),

  /** The recommended deployment: mTLS, Envoy, three Cassandra nodes, PostgreSQL with a standby. */
  PRODUCTION(
      """
      --storage=databases --cassandra-nodes=3 --security=envoy --shards=2
      --workloads=publish,subscribe,wildcards,streams,queue,retention,original
      --faults=kill,kill-leader,pause,partition,lose-quorum,kill-worker,kill-cassandra,cassandra-outage,postgres-failover
      --operations=split,grow,drain,replace-disk
      --rate=5 --job-rate=20 --workers=1 --forget-after=120 --seconds=600
      """,
      """
      archive:
        localRetention: 10s
        backupWindow: 1m # after a backup, evicted jobs must still be forgotten within the run
      """);

  private final String options;

  /** Node settings in YAML, merged over those that the runner derives from the options. */
  final String settings;

  Preset(String options, String settings) {
    this.options = options;
    this.settings = settings;
  }

  Map<String, String> options() {
    return Stream.of(options.strip().split("\\s+", -1))
        .map(option -> option.split("=", 2))
        .collect(Collectors.toMap(option -> option[0], option -> option[1]));
  }

  @Override
  public String toString() {
    return Plan.optionValue(this);
  }
}
