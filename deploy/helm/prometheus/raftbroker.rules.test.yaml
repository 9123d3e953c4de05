# promtool test rules raftbroker.rules.test.yaml
#
# Checks a value of every recording rule, and for every alert a case in which it fires and one in which it does not.
# promtool compares numbers exactly. In series, a+bxn means a, a+b, a+2b, … for n more steps, and _ is a failed scrape.
rule_files: [raftbroker.rules.yaml]
evaluation_interval: 1m
# Evaluate recording rules first, so that alerts use their current values.
group_eval_order:
  - raftbroker-records
  - raftbroker-nodes
  - raftbroker-shards
  - raftbroker-clients
  - raftbroker-groups
  - raftbroker-disk-and-archive
  - raftbroker-jvm

tests:
  # --- Recording rules -------------------------------------------------------------------------------------------

  - name: nodes
    interval: 1m
    input_series:
      - {series: 'up{job="raftbroker", instance="n1:1"}', values: '1x10'}
      - {series: 'up{job="raftbroker", instance="n2:1"}', values: '0x10'}
      - {series: 'up{job="other", instance="x:1"}', values: '1x10'}
      - {series: 'broker_members{job="raftbroker", instance="n1:1", state="up"}', values: '2x10'}
      - {series: 'broker_members{job="raftbroker", instance="n2:1", state="up"}', values: '3x10'}
      - {series: 'broker_members{job="raftbroker", instance="n1:1", state="failed"}', values: '1x10'}
      - {series: 'broker_disk_free_bytes{job="raftbroker", instance="n1:1"}', values: '250x10'}
      - {series: 'broker_disk_total_bytes{job="raftbroker", instance="n1:1"}', values: '1000x10'}
      - {series: 'broker_disk_reserve_bytes{job="raftbroker", instance="n1:1"}', values: '0x10'}
    promql_expr_test:
      - expr: job:up:count
        eval_time: 5m
        exp_samples: [{labels: 'job:up:count{job="raftbroker"}', value: 2}]
      - expr: job_state:broker_members:max
        eval_time: 5m
        exp_samples:
          - {labels: 'job_state:broker_members:max{job="raftbroker", state="up"}', value: 3}
          - {labels: 'job_state:broker_members:max{job="raftbroker", state="failed"}', value: 1}
      - expr: job_instance:broker_disk_free_bytes:ratio
        eval_time: 5m
        exp_samples: [{labels: 'job_instance:broker_disk_free_bytes:ratio{job="raftbroker", instance="n1:1"}', value: 0.25}]

  - name: shards
    interval: 1m
    input_series:
      - {series: 'broker_shard_leader{job="raftbroker", instance="n1:1", shard="0"}', values: '1x30'}
      - {series: 'broker_shard_leader{job="raftbroker", instance="n2:1", shard="0"}', values: '0x30'}
      - {series: 'broker_shard_leader{job="raftbroker", instance="n1:1", shard="1"}', values: '1x30'}
      - {series: 'broker_shard_leader_known{job="raftbroker", instance="n1:1", shard="0"}', values: '1x30'}
      - {series: 'broker_shard_leader_known{job="raftbroker", instance="n2:1", shard="0"}', values: '0x30'}
      - {series: 'broker_shard_term{job="raftbroker", instance="n1:1", shard="0"}', values: '5x9 7x20'}
      # A new replica in minute 10. Its first term does not count as an election.
      - {series: 'broker_shard_term{job="raftbroker", instance="n2:1", shard="0"}', values: '_x9 0x2 7x18'}
      - {series: 'broker_shard_commit_index{job="raftbroker", instance="n1:1", shard="0"}', values: '0+100x30'}
      # Half a minute behind, which does not count as lag; then it stops.
      - {series: 'broker_shard_commit_index{job="raftbroker", instance="n2:1", shard="0"}', values: '-50+100x10 950x20'}
      - {series: 'broker_shard_applied_index{job="raftbroker", instance="n1:1", shard="0"}', values: '-7+100x30'}
      - {series: 'broker_store_bytes{job="raftbroker", instance="n1:1", shard="0"}', values: '300x30'}
      - {series: 'broker_store_bytes{job="raftbroker", instance="n2:1", shard="0"}', values: '200x30'}
    promql_expr_test:
      - expr: job_instance:broker_shard_leader:sum
        eval_time: 5m
        exp_samples:
          - {labels: 'job_instance:broker_shard_leader:sum{job="raftbroker", instance="n1:1"}', value: 2}
          - {labels: 'job_instance:broker_shard_leader:sum{job="raftbroker", instance="n2:1"}', value: 0}
      - expr: job_shard:broker_shard_leader:sum
        eval_time: 5m
        exp_samples:
          - {labels: 'job_shard:broker_shard_leader:sum{job="raftbroker", shard="0"}', value: 1}
          - {labels: 'job_shard:broker_shard_leader:sum{job="raftbroker", shard="1"}', value: 1}
      - expr: job_shard:broker_shard_leader_known:max
        eval_time: 5m
        exp_samples: [{labels: 'job_shard:broker_shard_leader_known:max{job="raftbroker", shard="0"}', value: 1}]
      - expr: job_shard:broker_shard_term:max
        eval_time: 5m
        exp_samples: [{labels: 'job_shard:broker_shard_term:max{job="raftbroker", shard="0"}', value: 5}]
      - expr: job_shard:broker_shard_term:rise15m
        eval_time: 14m
        exp_samples: [{labels: 'job_shard:broker_shard_term:rise15m{job="raftbroker", shard="0"}', value: 2}]
      - expr: job_shard:broker_shard_term:rise15m
        eval_time: 28m
        exp_samples: [{labels: 'job_shard:broker_shard_term:rise15m{job="raftbroker", shard="0"}', value: 0}]
      - expr: job_shard:broker_shard_commit_index:max
        eval_time: 5m
        exp_samples: [{labels: 'job_shard:broker_shard_commit_index:max{job="raftbroker", shard="0"}', value: 500}]
      - expr: job_instance_shard:broker_shard_commit_index:behind1m
        eval_time: 10m
        exp_samples:
          - {labels: 'job_instance_shard:broker_shard_commit_index:behind1m{job="raftbroker", instance="n1:1", shard="0"}', value: 0}
          - {labels: 'job_instance_shard:broker_shard_commit_index:behind1m{job="raftbroker", instance="n2:1", shard="0"}', value: 0}
      - expr: job_instance_shard:broker_shard_commit_index:behind1m{instance="n2:1"}
        eval_time: 20m
        exp_samples:
          - {labels: 'job_instance_shard:broker_shard_commit_index:behind1m{job="raftbroker", instance="n2:1", shard="0"}', value: 950}
      - expr: job_instance_shard:broker_shard_applied_index:behind
        eval_time: 5m
        exp_samples:
          - {labels: 'job_instance_shard:broker_shard_applied_index:behind{job="raftbroker", instance="n1:1", shard="0"}', value: 7}
      - expr: job_shard:broker_store_bytes:max
        eval_time: 5m
        exp_samples: [{labels: 'job_shard:broker_store_bytes:max{job="raftbroker", shard="0"}', value: 300}]

  - name: clients, of two nodes
    interval: 1m
    input_series:
      - {series: 'broker_messages_published_total{job="raftbroker", instance="n1:1"}', values: '0+600x10'}
      - {series: 'broker_messages_published_total{job="raftbroker", instance="n2:1"}', values: '0+1200x10'}
      - {series: 'broker_publish_bytes_total{job="raftbroker", instance="n1:1"}', values: '0+6000x10'}
      - {series: 'broker_messages_fetched_total{job="raftbroker", instance="n1:1"}', values: '0+60x10'}
      - {series: 'broker_messages_delivered_total{job="raftbroker", instance="n1:1"}', values: '0+120x10'}
      # 60 publishes per minute on each node: on n1 all within 5 ms, on n2 all between 5 and 10 ms.
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="0.005"}', values: '0+60x10'}
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="0.01"}', values: '0+60x10'}
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="+Inf"}', values: '0+60x10'}
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker", instance="n2:1", le="0.005"}', values: '0x10'}
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker", instance="n2:1", le="0.01"}', values: '0+60x10'}
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker", instance="n2:1", le="+Inf"}', values: '0+60x10'}
      - {series: 'broker_publish_duration_seconds_count{job="raftbroker", instance="n1:1"}', values: '0+60x10'}
      - {series: 'broker_publish_duration_seconds_count{job="raftbroker", instance="n2:1"}', values: '0+60x10'}
      - {series: 'broker_fetch_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="0.001"}', values: '0+60x10'}
      - {series: 'broker_fetch_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="+Inf"}', values: '0+60x10'}
      - {series: 'broker_commit_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="0.1"}', values: '0+60x10'}
      - {series: 'broker_commit_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="+Inf"}', values: '0+60x10'}
      - {series: 'broker_commit_batch_messages_sum{job="raftbroker", instance="n1:1"}', values: '0+600x10'}
      - {series: 'broker_commit_batch_messages_count{job="raftbroker", instance="n1:1"}', values: '0+60x10'}
      - {series: 'broker_commit_retries_total{job="raftbroker", instance="n1:1"}', values: '0+30x10'}
      - {series: 'broker_errors_total{job="raftbroker", instance="n1:1", method="Fetch", code="NOT_FOUND", reason="ID_RESERVED"}', values: '0+60x10'}
      - {series: 'broker_errors_total{job="raftbroker", instance="n2:1", method="Fetch", code="NOT_FOUND", reason="ID_RESERVED"}', values: '0+60x10'}
      - {series: 'broker_subscriptions{job="raftbroker", instance="n1:1"}', values: '4x10'}
      - {series: 'broker_subscriptions{job="raftbroker", instance="n2:1"}', values: '5x10'}
      - {series: 'broker_subscription_lag_messages{job="raftbroker", instance="n1:1"}', values: '6x10'}
      - {series: 'broker_subscription_lag_messages{job="raftbroker", instance="n2:1"}', values: '7x10'}
    promql_expr_test:
      - expr: job:broker_messages_published:rate5m
        eval_time: 10m
        exp_samples: [{labels: 'job:broker_messages_published:rate5m{job="raftbroker"}', value: 30}]
      - expr: job:broker_publish_bytes:rate5m
        eval_time: 10m
        exp_samples: [{labels: 'job:broker_publish_bytes:rate5m{job="raftbroker"}', value: 100}]
      - expr: job:broker_messages_fetched:rate5m
        eval_time: 10m
        exp_samples: [{labels: 'job:broker_messages_fetched:rate5m{job="raftbroker"}', value: 1}]
      - expr: job:broker_messages_delivered:rate5m
        eval_time: 10m
        exp_samples: [{labels: 'job:broker_messages_delivered:rate5m{job="raftbroker"}', value: 2}]
      - expr: job:broker_publish_duration_seconds_count:rate5m
        eval_time: 10m
        exp_samples: [{labels: 'job:broker_publish_duration_seconds_count:rate5m{job="raftbroker"}', value: 2}]
      - expr: job:broker_publish_duration_seconds:p50_5m
        eval_time: 10m
        exp_samples: [{labels: 'job:broker_publish_duration_seconds:p50_5m{job="raftbroker"}', value: 0.005}]
      - expr: job:broker_publish_duration_seconds:p99_5m
        eval_time: 10m
        exp_samples: [{labels: 'job:broker_publish_duration_seconds:p99_5m{job="raftbroker"}', value: 9.899999999999999e-03}]
      - expr: job_instance:broker_publish_duration_seconds:p99_5m
        eval_time: 10m
        exp_samples:
          - {labels: 'job_instance:broker_publish_duration_seconds:p99_5m{job="raftbroker", instance="n1:1"}', value: 4.95e-03}
          - {labels: 'job_instance:broker_publish_duration_seconds:p99_5m{job="raftbroker", instance="n2:1"}', value: 9.95e-03}
      - expr: job:broker_fetch_duration_seconds:p99_5m
        eval_time: 10m
        exp_samples: [{labels: 'job:broker_fetch_duration_seconds:p99_5m{job="raftbroker"}', value: 9.9e-04}]
      - expr: job:broker_commit_duration_seconds:p99_5m
        eval_time: 10m
        exp_samples: [{labels: 'job:broker_commit_duration_seconds:p99_5m{job="raftbroker"}', value: 0.099}]
      - expr: job:broker_commit_batch_messages:mean5m
        eval_time: 10m
        exp_samples: [{labels: 'job:broker_commit_batch_messages:mean5m{job="raftbroker"}', value: 10}]
      - expr: job:broker_commit_retries:rate5m
        eval_time: 10m
        exp_samples: [{labels: 'job:broker_commit_retries:rate5m{job="raftbroker"}', value: 0.5}]
      - expr: job_code_reason:broker_errors:rate5m
        eval_time: 10m
        exp_samples:
          - {labels: 'job_code_reason:broker_errors:rate5m{job="raftbroker", code="NOT_FOUND", reason="ID_RESERVED"}', value: 2}
      - expr: job:broker_subscriptions:sum
        eval_time: 10m
        exp_samples: [{labels: 'job:broker_subscriptions:sum{job="raftbroker"}', value: 9}]
      - expr: job:broker_subscription_lag_messages:sum
        eval_time: 10m
        exp_samples: [{labels: 'job:broker_subscription_lag_messages:sum{job="raftbroker"}', value: 13}]

  - name: archive and JVM
    interval: 1m
    input_series:
      - {series: 'broker_archive_backlog_bytes{job="raftbroker", instance="n1:1", shard="0"}', values: '10x10'}
      - {series: 'broker_archive_backlog_bytes{job="raftbroker", instance="n1:1", shard="1"}', values: '20x10'}
      - {series: 'broker_archive_backlog_bytes{job="raftbroker", instance="n2:1", shard="0"}', values: '10x10'}
      - {series: 'broker_messages_archived_total{job="raftbroker", instance="n1:1"}', values: '0+60x10'}
      - {series: 'broker_archive_step_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="0.1"}', values: '0+60x10'}
      - {series: 'broker_archive_step_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="+Inf"}', values: '0+60x10'}
      - {series: 'jvm_memory_used_bytes{job="raftbroker", instance="n1:1", area="heap", id="Eden Space"}', values: '10x10'}
      - {series: 'jvm_memory_used_bytes{job="raftbroker", instance="n1:1", area="heap", id="Tenured Gen"}', values: '40x10'}
      - {series: 'jvm_memory_used_bytes{job="raftbroker", instance="n1:1", area="nonheap", id="Metaspace"}', values: '99x10'}
      - {series: 'jvm_memory_max_bytes{job="raftbroker", instance="n1:1", area="heap", id="Eden Space"}', values: '-1x10'}
      - {series: 'jvm_memory_max_bytes{job="raftbroker", instance="n1:1", area="heap", id="Tenured Gen"}', values: '200x10'}
      - {series: 'jvm_gc_pause_seconds_sum{job="raftbroker", instance="n1:1", action="a", cause="c", gc="g"}', values: '0+3x10'}
      - {series: 'jvm_gc_pause_seconds_sum{job="raftbroker", instance="n1:1", action="b", cause="c", gc="g"}', values: '0+3x10'}
      - {series: 'jvm_gc_pause_seconds_sum{job="other", instance="x:1", action="b", cause="c", gc="g"}', values: '0+30x10'}
    promql_expr_test:
      - expr: job:broker_archive_backlog_bytes:max
        eval_time: 10m
        exp_samples: [{labels: 'job:broker_archive_backlog_bytes:max{job="raftbroker"}', value: 30}]
      - expr: job:broker_messages_archived:rate5m
        eval_time: 10m
        exp_samples: [{labels: 'job:broker_messages_archived:rate5m{job="raftbroker"}', value: 1}]
      - expr: job:broker_archive_step_duration_seconds:p99_5m
        eval_time: 10m
        exp_samples: [{labels: 'job:broker_archive_step_duration_seconds:p99_5m{job="raftbroker"}', value: 0.099}]
      - expr: job_instance:jvm_heap_used_bytes:ratio
        eval_time: 10m
        exp_samples: [{labels: 'job_instance:jvm_heap_used_bytes:ratio{job="raftbroker", instance="n1:1"}', value: 0.25}]
      - expr: job_instance:jvm_gc_pause_seconds:ratio5m
        eval_time: 10m
        exp_samples: [{labels: 'job_instance:jvm_gc_pause_seconds:ratio5m{job="raftbroker", instance="n1:1"}', value: 0.1}]

  # --- Nodes ---------------------------------------------------------------------------------------------------------

  - name: "RaftBrokerNotScraped: no target for ten minutes"
    interval: 1m
    input_series:
      - {series: 'up{job="other", instance="x:1"}', values: '1x20'}
    alert_rule_test:
      - {alertname: RaftBrokerNotScraped, eval_time: 9m, exp_alerts: []}
      - alertname: RaftBrokerNotScraped
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              summary: "Prometheus is not scraping any RaftBroker node"
              description: "No target has a job whose name begins with \"raftbroker\". None of the other alerts can fire."
              runbook: "docs/operations/runbooks/nodes.md#missing-scrape-targets"
  - name: "RaftBrokerNotScraped: does not fire for a target that does not answer"
    interval: 1m
    input_series:
      - {series: 'up{job="raftbroker", instance="n1:1"}', values: '0x20'}
    alert_rule_test:
      - {alertname: RaftBrokerNotScraped, eval_time: 20m, exp_alerts: []}

  - name: "RaftBrokerNodeDown: down for longer than a restart takes"
    interval: 1m
    input_series:
      - {series: 'up{job="raftbroker", instance="n1:1"}', values: '1x20'}
      - {series: 'up{job="raftbroker", instance="n2:1"}', values: '1x5 0x15'}
      - {series: 'up{job="other", instance="x:1"}', values: '0x20'}
    alert_rule_test:
      - {alertname: RaftBrokerNodeDown, eval_time: 9m, exp_alerts: []}
      - alertname: RaftBrokerNodeDown
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: page, job: raftbroker, instance: "n2:1"}
            exp_annotations:
              summary: "RaftBroker node n2:1 is down"
              description: "n2:1 of raftbroker is not responding at /metrics. If its process has exited, its shards cannot tolerate another replica failure."
              runbook: "docs/operations/runbooks/nodes.md#node-down"
  - name: "RaftBrokerNodeDown: restarted"
    interval: 1m
    input_series:
      - {series: 'up{job="raftbroker", instance="n1:1"}', values: '1x5 0x3 1x12'}
    alert_rule_test:
      - {alertname: RaftBrokerNodeDown, eval_time: 8m, exp_alerts: []}
      - {alertname: RaftBrokerNodeDown, eval_time: 20m, exp_alerts: []}

  - name: "RaftBrokerNodeRestarts: three times within an hour"
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="raftbroker", instance="n1:1"}', values: '100x5 200x5 300x5 400x20'}
    alert_rule_test:
      - {alertname: RaftBrokerNodeRestarts, eval_time: 12m, exp_alerts: []}
      - alertname: RaftBrokerNodeRestarts
        eval_time: 22m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker, instance: "n1:1"}
            exp_annotations:
              summary: "RaftBroker node n1:1 is crash looping"
              description: "The node has started 3 times in the last hour."
              runbook: "docs/operations/runbooks/nodes.md#crash-loop"
  - name: "RaftBrokerNodeRestarts: a rolling restart"
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="raftbroker", instance="n1:1"}', values: '100x5 200x30'}
      - {series: 'process_start_time_seconds{job="raftbroker", instance="n2:1"}', values: '100x10 200x25'}
      - {series: 'process_start_time_seconds{job="other", instance="x:1"}', values: '1+1x35'}
    alert_rule_test:
      - {alertname: RaftBrokerNodeRestarts, eval_time: 30m, exp_alerts: []}

  - name: "RaftBrokerUnderReplicated: continues across a leader change, and ends with the repair"
    interval: 1m
    input_series:
      - {series: 'broker_condition{job="raftbroker", instance="n1:1", type="UNDER_REPLICATED"}', values: '1x5 0x20'}
      - {series: 'broker_condition{job="raftbroker", instance="n2:1", type="UNDER_REPLICATED"}', values: '0x6 1x8 0x10'}
    alert_rule_test:
      - {alertname: RaftBrokerUnderReplicated, eval_time: 9m, exp_alerts: []}
      - alertname: RaftBrokerUnderReplicated
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker}
            exp_annotations:
              summary: Shards of raftbroker are under-replicated
              description: A shard has fewer replicas in service than the replication factor.
              runbook: "docs/operations/runbooks/replication.md#shard-under-replicated"
      - {alertname: RaftBrokerUnderReplicated, eval_time: 20m, exp_alerts: []}

  - name: "RaftBrokerMemberFailed: one node reports a failed member"
    interval: 1m
    input_series:
      - {series: 'broker_members{job="raftbroker", instance="n1:1", state="failed"}', values: '0x5 1x15'}
      - {series: 'broker_members{job="raftbroker", instance="n2:1", state="failed"}', values: '0x20'}
    alert_rule_test:
      - {alertname: RaftBrokerMemberFailed, eval_time: 9m, exp_alerts: []}
      - alertname: RaftBrokerMemberFailed
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker, state: failed}
            exp_annotations:
              summary: Members of raftbroker have failed
              description: "A node reports 1 failed members. They were killed, or the node cannot reach them."
              runbook: "docs/operations/runbooks/nodes.md#node-down"
  - name: "RaftBrokerMemberFailed: back after three minutes; another member was stopped"
    interval: 1m
    input_series:
      - {series: 'broker_members{job="raftbroker", instance="n1:1", state="failed"}', values: '0x5 1x3 0x12'}
      - {series: 'broker_members{job="raftbroker", instance="n1:1", state="stopped"}', values: '1x20'}
    alert_rule_test:
      - {alertname: RaftBrokerMemberFailed, eval_time: 7m, exp_alerts: []}
      - {alertname: RaftBrokerMemberFailed, eval_time: 20m, exp_alerts: []}

  - name: "RaftBrokerTargetsMissing: three members, two targets"
    interval: 1m
    input_series:
      - {series: 'up{job="raftbroker", instance="n1:1"}', values: '1x30'}
      - {series: 'up{job="raftbroker", instance="n2:1"}', values: '1x30'}
      - {series: 'broker_members{job="raftbroker", instance="n1:1", state="up"}', values: '2x5 3x25'}
    alert_rule_test:
      - {alertname: RaftBrokerTargetsMissing, eval_time: 15m, exp_alerts: []}
      - alertname: RaftBrokerTargetsMissing
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker}
            exp_annotations:
              summary: "Members of raftbroker are not being scraped"
              description: "A node reports 3 members that are up, but Prometheus has fewer targets."
              runbook: "docs/operations/runbooks/nodes.md#missing-scrape-targets"
  - name: "RaftBrokerTargetsMissing: as many targets as members, one of them down"
    interval: 1m
    input_series:
      - {series: 'up{job="raftbroker", instance="n1:1"}', values: '1x30'}
      - {series: 'up{job="raftbroker", instance="n2:1"}', values: '0x30'}
      - {series: 'broker_members{job="raftbroker", instance="n1:1", state="up"}', values: '2x30'}
      - {series: 'broker_members{job="raftbroker", instance="n1:1", state="stopped"}', values: '1x30'}
    alert_rule_test:
      - {alertname: RaftBrokerTargetsMissing, eval_time: 30m, exp_alerts: []}

  - name: "RaftBrokerClockWrong: a clock that stays wrong"
    interval: 1m
    input_series:
      - {series: 'broker_clock_skew_seconds{job="raftbroker", instance="n1:1"}', values: '0x5 -3600x10 0x10'}
      - {series: 'broker_clock_skew_seconds{job="raftbroker", instance="n2:1"}', values: '0x25'}
    alert_rule_test:
      - {alertname: RaftBrokerClockWrong, eval_time: 9m, exp_alerts: []}
      - alertname: RaftBrokerClockWrong
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker, instance: "n1:1"}
            exp_annotations:
              summary: "Clock skew detected on n1:1"
              description: "The clock differs by -1h 0m 0s from the cluster time, which the node uses instead."
              runbook: "docs/operations/runbooks/nodes.md#clock-skew"
      - {alertname: RaftBrokerClockWrong, eval_time: 20m, exp_alerts: []}
  - name: "RaftBrokerTaskFailing: fires while the condition lasts"
    interval: 1m
    input_series:
      - {series: 'broker_task_problem{job="raftbroker", instance="n1:1", task="removal"}', values: '0x5 1x10 0x10'}
    alert_rule_test:
      - {alertname: RaftBrokerTaskFailing, eval_time: 6m, exp_alerts: []}
      - alertname: RaftBrokerTaskFailing
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker, instance: "n1:1", task: removal}
            exp_annotations:
              summary: "Background task removal is failing or stuck on n1:1"
              description: "Run brokerctl cluster to see the shard and the last error."
              runbook: "docs/operations/runbooks/nodes.md#background-task-failing"
      - {alertname: RaftBrokerTaskFailing, eval_time: 20m, exp_alerts: []}
  - name: "RaftBrokerClusterIdsDiffer: fires while the condition lasts"
    interval: 1m
    input_series:
      - {series: 'broker_foreign_nodes{job="raftbroker", instance="n1:1"}', values: '0x5 2x10 0x10'}
    alert_rule_test:
      - {alertname: RaftBrokerClusterIdsDiffer, eval_time: 6m, exp_alerts: []}
      - alertname: RaftBrokerClusterIdsDiffer
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: page, job: raftbroker, instance: "n1:1"}
            exp_annotations:
              summary: "Nodes with a different cluster ID are contacting n1:1"
              description: "Two clusters share one name, and may assign the same message IDs."
              runbook: "docs/operations/runbooks/nodes.md#cluster-id-mismatch"
      - {alertname: RaftBrokerClusterIdsDiffer, eval_time: 20m, exp_alerts: []}
  - name: "RaftBrokerArchiveLostMessages: fires while the condition lasts"
    interval: 1m
    input_series:
      - {series: 'broker_archive_lost_messages{job="raftbroker", instance="n1:1"}', values: '0x5 4x10 0x10'}
    alert_rule_test:
      - {alertname: RaftBrokerArchiveLostMessages, eval_time: 6m, exp_alerts: []}
      - alertname: RaftBrokerArchiveLostMessages
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: page, job: raftbroker}
            exp_annotations:
              summary: "Cassandra is not returning archived messages of raftbroker"
              description: "Reads of these messages fail, and groups are blocked. Run brokerctl storage check to list the messages."
              runbook: "docs/operations/databases.md#lost-messages"
      - {alertname: RaftBrokerArchiveLostMessages, eval_time: 20m, exp_alerts: []}
  - name: "RaftBrokerArchiveUnderReplicated: fires while the condition lasts"
    interval: 1m
    input_series:
      - {series: 'broker_archive_under_replicated{job="raftbroker", instance="n1:1"}', values: '0x5 1x15 0x10'}
    alert_rule_test:
      - {alertname: RaftBrokerArchiveUnderReplicated, eval_time: 12m, exp_alerts: []}
      - alertname: RaftBrokerArchiveUnderReplicated
        eval_time: 18m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker}
            exp_annotations:
              summary: "The keyspace of raftbroker is under-replicated"
              description: "The nodes are not evicting messages, so their disks will fill up."
              runbook: "docs/operations/databases.md#replication"
      - {alertname: RaftBrokerArchiveUnderReplicated, eval_time: 25m, exp_alerts: []}
  - name: "RaftBrokerClocksJumped: fires while the condition lasts"
    interval: 1m
    input_series:
      - {series: 'broker_clock_skew_seconds{job="raftbroker", instance="n1:1"}', values: '0x5 3600x10 0x10'}
      - {series: 'broker_clock_skew_seconds{job="raftbroker", instance="n2:1"}', values: '0x27'}
      - {series: 'broker_clock_skew_seconds{job="raftbroker", instance="n3:1"}', values: '3600x27'}
    alert_rule_test:
      - {alertname: RaftBrokerClocksJumped, eval_time: 6m, exp_alerts: []}
      - alertname: RaftBrokerClocksJumped
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: page, job: raftbroker}
            exp_annotations:
              summary: "Most clocks of raftbroker have jumped forward"
              description: "Unless they are corrected within 15 minutes of the jump, the cluster adopts their time, and messages expire accordingly."
              runbook: "docs/operations/runbooks/nodes.md#clock-skew"
      - {alertname: RaftBrokerClocksJumped, eval_time: 20m, exp_alerts: []}
  - name: "RaftBrokerCertificateExpiring: until it is renewed"
    interval: 1m
    input_series:
      - {series: 'broker_certificate_expiry_timestamp_seconds{job="raftbroker", instance="n1:1"}', values: '500000x10 9000000x10'}
    alert_rule_test:
      - alertname: RaftBrokerCertificateExpiring
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker, instance: "n1:1"}
            exp_annotations:
              summary: "The certificate of n1:1 expires within a week"
              description: "Once the certificate expires, neither clients nor peers can connect to the node."
              runbook: "docs/operations/runbooks/nodes.md#certificate-expiring"
      - {alertname: RaftBrokerCertificateExpiring, eval_time: 15m, exp_alerts: []}
  - name: "RaftBrokerNoBackup: after a day without a first backup"
    interval: 1m
    input_series:
      - {series: 'broker_backup_timestamp_seconds{job="raftbroker", instance="n1:1"}', values: '0x1600 96000x60'}
    alert_rule_test:
      - {alertname: RaftBrokerNoBackup, eval_time: 25h, exp_alerts: []}
      - alertname: RaftBrokerNoBackup
        eval_time: 26h30m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker}
            exp_annotations:
              summary: No backup of raftbroker has ever succeeded
              description: "An accidental purge cannot be undone."
              runbook: docs/operations/runbooks/storage.md#backup-missing-or-stale
      - {alertname: RaftBrokerNoBackup, eval_time: 27h, exp_alerts: []}
  - name: "RaftBrokerInt32IdsRunningOut: after the first warning"
    interval: 1m
    input_series:
      - {series: 'broker_int32_limit_warnings_total{job="raftbroker", instance="n1:1"}', values: '0x10 1x10'}
    alert_rule_test:
      - {alertname: RaftBrokerInt32IdsRunningOut, eval_time: 9m, exp_alerts: []}
      - alertname: RaftBrokerInt32IdsRunningOut
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker}
            exp_annotations:
              summary: A subject of raftbroker has used three quarters of the int32 IDs
              description: Clients of the original contract receive wrong IDs beyond 2,147,483,647.
              runbook: docs/operations/runbooks/requests.md#int32-id-exhaustion
  - name: "RaftBrokerRetentionPaused: after an hour"
    interval: 1m
    input_series:
      - {series: 'broker_retention_paused{job="raftbroker", instance="n1:1"}', values: '1x70'}
    alert_rule_test:
      - {alertname: RaftBrokerRetentionPaused, eval_time: 59m, exp_alerts: []}
      - alertname: RaftBrokerRetentionPaused
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker}
            exp_annotations:
              summary: Retention of raftbroker is still paused after a recovery
              description: "No messages are being removed, so the disks will fill up."
              runbook: docs/operations/runbooks/storage.md#retention-paused
  - name: "RaftBrokerBackupOld: until the next backup, and not without any"
    interval: 1m
    input_series:
      - {series: 'broker_backup_timestamp_seconds{job="raftbroker", instance="n1:1"}', values: '60x1600 96000x60'}
      - {series: 'broker_backup_timestamp_seconds{job="unsaved", instance="n1:1"}', values: '0x1660'}
    alert_rule_test:
      - {alertname: RaftBrokerBackupOld, eval_time: 25h, exp_alerts: []}
      - alertname: RaftBrokerBackupOld
        eval_time: 26h10m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker}
            exp_annotations:
              summary: "The latest backup of raftbroker is older than a day"
              description: "If all disks fail, all data written since that backup will be lost."
              runbook: "docs/operations/runbooks/storage.md#backup-missing-or-stale"
      - {alertname: RaftBrokerBackupOld, eval_time: 27h, exp_alerts: []}
  - name: "RaftBrokerVersionSkew: two versions for hours"
    interval: 1m
    input_series:
      - {series: 'broker_build_info{job="raftbroker", instance="n1:1", version="1.0.0", java="17"}', values: '1x200'}
      - {series: 'broker_build_info{job="raftbroker", instance="n2:1", version="1.1.0", java="17"}', values: '1x200'}
    alert_rule_test:
      - {alertname: RaftBrokerVersionSkew, eval_time: 1h, exp_alerts: []}
      - alertname: RaftBrokerVersionSkew
        eval_time: 2h5m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker}
            exp_annotations:
              summary: "Nodes of raftbroker are running different versions"
              description: "The nodes run 2 versions. This is normal only during an upgrade."
              runbook: "docs/operations/runbooks/nodes.md#version-skew"
  - name: "RaftBrokerVersionSkew: an upgrade, one node after the other, and nodes with another Java"
    interval: 1m
    input_series:
      - {series: 'broker_build_info{job="raftbroker", instance="n1:1", version="1.0.0", java="17"}', values: '1x20 _x180'}
      - {series: 'broker_build_info{job="raftbroker", instance="n1:1", version="1.1.0", java="17"}', values: '_x20 1x180'}
      - {series: 'broker_build_info{job="raftbroker", instance="n2:1", version="1.1.0", java="21"}', values: '1x200'}
    alert_rule_test:
      - {alertname: RaftBrokerVersionSkew, eval_time: 15m, exp_alerts: []}
      - {alertname: RaftBrokerVersionSkew, eval_time: 2h30m, exp_alerts: []}

  # --- Shards --------------------------------------------------------------------------------------------------------

  - name: "RaftBrokerShardWithoutLeader: no replica knows a leader"
    interval: 1m
    input_series:
      - {series: 'broker_shard_leader_known{job="raftbroker", instance="n1:1", shard="0"}', values: '1x5 0x15'}
      - {series: 'broker_shard_leader_known{job="raftbroker", instance="n2:1", shard="0"}', values: '1x5 0x15'}
      - {series: 'broker_shard_leader_known{job="raftbroker", instance="n1:1", shard="1"}', values: '1x20'}
    alert_rule_test:
      - {alertname: RaftBrokerShardWithoutLeader, eval_time: 5m, exp_alerts: []}
      - alertname: RaftBrokerShardWithoutLeader
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: page, job: raftbroker, shard: "0"}
            exp_annotations:
              summary: Shard 0 of raftbroker has no leader
              description: "No replica reports a leader. Publishes to the shard block, then fail with NO_QUORUM."
              runbook: "docs/operations/runbooks/replication.md#shard-has-no-leader"
  - name: "RaftBrokerShardWithoutLeader: one replica knows the leader; an election"
    interval: 1m
    input_series:
      - {series: 'broker_shard_leader_known{job="raftbroker", instance="n1:1", shard="0"}', values: '1x5 0x15'}
      - {series: 'broker_shard_leader_known{job="raftbroker", instance="n2:1", shard="0"}', values: '1x20'}
      - {series: 'broker_shard_leader_known{job="raftbroker", instance="n1:1", shard="1"}', values: '1x5 0x0 1x15'}
    alert_rule_test:
      - {alertname: RaftBrokerShardWithoutLeader, eval_time: 6m, exp_alerts: []}
      - {alertname: RaftBrokerShardWithoutLeader, eval_time: 20m, exp_alerts: []}

  - name: "RaftBrokerLeaderUnknown: other nodes know the leader"
    interval: 1m
    input_series:
      - {series: 'broker_shard_leader_known{job="raftbroker", instance="n1:1", shard="0"}', values: '1x5 0x15'}
      - {series: 'broker_shard_leader_known{job="raftbroker", instance="n2:1", shard="0"}', values: '1x20'}
      - {series: 'broker_shard_problem{job="raftbroker", instance="n1:1", shard="0"}', values: '0x20'}
    alert_rule_test:
      - {alertname: RaftBrokerLeaderUnknown, eval_time: 9m, exp_alerts: []}
      - alertname: RaftBrokerLeaderUnknown
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker, instance: "n1:1", shard: "0"}
            exp_annotations:
              summary: "Node n1:1 does not know the leader of shard 0"
              description: "Other nodes know the leader. This node cannot reach it or was not notified, so its publishes to the shard are blocked."
              runbook: "docs/operations/runbooks/replication.md#shard-has-no-leader"
  - name: "RaftBrokerLeaderUnknown: no node knows the leader, or the replica is out of service; other alerts fire then"
    interval: 1m
    input_series:
      - {series: 'broker_shard_leader_known{job="raftbroker", instance="n1:1", shard="0"}', values: '0x20'}
      - {series: 'broker_shard_leader_known{job="raftbroker", instance="n2:1", shard="0"}', values: '0x20'}
      - {series: 'broker_shard_leader_known{job="raftbroker", instance="n1:1", shard="1"}', values: '0x20'}
      - {series: 'broker_shard_leader_known{job="raftbroker", instance="n2:1", shard="1"}', values: '1x20'}
      - {series: 'broker_shard_problem{job="raftbroker", instance="n1:1", shard="1"}', values: '1x20'}
    alert_rule_test:
      - {alertname: RaftBrokerLeaderUnknown, eval_time: 15m, exp_alerts: []}

  - name: "RaftBrokerReplicaOutOfService: for longer than a recovery usually takes"
    interval: 1m
    input_series:
      - {series: 'broker_shard_problem{job="raftbroker", instance="n1:1", shard="0"}', values: '0x5 1x20'}
      - {series: 'broker_shard_problem{job="raftbroker", instance="n2:1", shard="0"}', values: '0x25'}
    alert_rule_test:
      - {alertname: RaftBrokerReplicaOutOfService, eval_time: 14m, exp_alerts: []}
      - alertname: RaftBrokerReplicaOutOfService
        eval_time: 17m
        exp_alerts:
          - exp_labels: {severity: page, job: raftbroker, instance: "n1:1", shard: "0"}
            exp_annotations:
              summary: "The replica of shard 0 on n1:1 is out of service"
              description: "The node's /readyz endpoint shows the reason. Until the replica recovers, the shard cannot tolerate another replica failure."
              runbook: "docs/operations/runbooks/replication.md#replica-out-of-service"
  - name: "RaftBrokerReplicaOutOfService: recovers automatically"
    interval: 1m
    input_series:
      - {series: 'broker_shard_problem{job="raftbroker", instance="n1:1", shard="0"}', values: '0x5 1x8 0x12'}
    alert_rule_test:
      - {alertname: RaftBrokerReplicaOutOfService, eval_time: 12m, exp_alerts: []}
      - {alertname: RaftBrokerReplicaOutOfService, eval_time: 25m, exp_alerts: []}

  - name: "RaftBrokerReplicaLags: more than a minute behind, for ten minutes"
    interval: 1m
    input_series:
      - {series: 'broker_shard_commit_index{job="raftbroker", instance="n1:1", shard="0"}', values: '0+100x30'}
      - {series: 'broker_shard_commit_index{job="raftbroker", instance="n2:1", shard="0"}', values: '0+100x10 1000+40x19'}
    alert_rule_test:
      - {alertname: RaftBrokerReplicaLags, eval_time: 19m, exp_alerts: []}
      - alertname: RaftBrokerReplicaLags
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker, instance: "n2:1", shard: "0"}
            exp_annotations:
              summary: "The replica of shard 0 on n2:1 is lagging"
              description: "The replica is more than a minute behind and is missing 840 log entries."
              runbook: "docs/operations/runbooks/replication.md#replica-lag"
  - name: "RaftBrokerReplicaLags: half a minute behind; a new replica that catches up in five minutes; out of service"
    interval: 1m
    input_series:
      - {series: 'broker_shard_commit_index{job="raftbroker", instance="n1:1", shard="0"}', values: '0+100x30'}
      - {series: 'broker_shard_commit_index{job="raftbroker", instance="n2:1", shard="0"}', values: '-50+100x30'}
      - {series: 'broker_shard_commit_index{job="raftbroker", instance="n3:1", shard="0"}', values: '0x4 0+60x1 600+100x24'}
      - {series: 'broker_shard_commit_index{job="raftbroker", instance="n4:1", shard="0"}', values: '-1x30'}
      - {series: 'broker_shard_problem{job="raftbroker", instance="n4:1", shard="0"}', values: '1x30'}
    alert_rule_test:
      - {alertname: RaftBrokerReplicaLags, eval_time: 8m, exp_alerts: []}
      - {alertname: RaftBrokerReplicaLags, eval_time: 25m, exp_alerts: []}

  - name: "RaftBrokerElectionsTooOften: an election per minute"
    interval: 1m
    input_series:
      - {series: 'broker_shard_term{job="raftbroker", instance="n1:1", shard="0"}', values: '3+1x30'}
      - {series: 'broker_shard_term{job="raftbroker", instance="n2:1", shard="0"}', values: '3+1x30'}
    alert_rule_test:
      - {alertname: RaftBrokerElectionsTooOften, eval_time: 7m, exp_alerts: []}
      - alertname: RaftBrokerElectionsTooOften
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker, shard: "0"}
            exp_annotations:
              summary: "Shard 0 of raftbroker has frequent leader elections"
              description: "The Raft term has increased by 15 in 15 minutes. Publishes block during each election."
              runbook: "docs/operations/runbooks/replication.md#frequent-leader-elections"
  - name: "RaftBrokerElectionsTooOften: a rolling restart; a new replica"
    interval: 1m
    input_series:
      - {series: 'broker_shard_term{job="raftbroker", instance="n1:1", shard="0"}', values: '41x4 43x4 45x4 47x18'}
      - {series: 'broker_shard_term{job="raftbroker", instance="n2:1", shard="0"}', values: '_x9 0x1 47x19'}
    alert_rule_test:
      - {alertname: RaftBrokerElectionsTooOften, eval_time: 12m, exp_alerts: []}
      - {alertname: RaftBrokerElectionsTooOften, eval_time: 20m, exp_alerts: []}

  - name: "RaftBrokerLeadersUnbalanced: one node leads both shards for half an hour"
    interval: 1m
    input_series:
      - {series: 'broker_shard_leader{job="raftbroker", instance="n1:1", shard="0"}', values: '1x50'}
      - {series: 'broker_shard_leader{job="raftbroker", instance="n1:1", shard="1"}', values: '1x50'}
      - {series: 'broker_shard_leader{job="raftbroker", instance="n2:1", shard="0"}', values: '0x50'}
      - {series: 'broker_shard_leader{job="raftbroker", instance="n2:1", shard="1"}', values: '0x50'}
    alert_rule_test:
      - {alertname: RaftBrokerLeadersUnbalanced, eval_time: 29m, exp_alerts: []}
      - alertname: RaftBrokerLeadersUnbalanced
        eval_time: 32m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker}
            exp_annotations:
              summary: "Shard leadership in raftbroker is unbalanced"
              description: "One node leads 2 more shards than another. Automatic leader balancing has not corrected this for 30 minutes."
              runbook: "docs/operations/runbooks/replication.md#leader-imbalance"
  - name: "RaftBrokerLeadersUnbalanced: spread again after a restart; three shards on two nodes"
    interval: 1m
    input_series:
      - {series: 'broker_shard_leader{job="raftbroker", instance="n1:1", shard="0"}', values: '1x50'}
      - {series: 'broker_shard_leader{job="raftbroker", instance="n1:1", shard="1"}', values: '1x20 0x30'}
      - {series: 'broker_shard_leader{job="raftbroker", instance="n1:1", shard="2"}', values: '1x50'}
      - {series: 'broker_shard_leader{job="raftbroker", instance="n2:1", shard="0"}', values: '0x50'}
      - {series: 'broker_shard_leader{job="raftbroker", instance="n2:1", shard="1"}', values: '0x20 1x30'}
      - {series: 'broker_shard_leader{job="raftbroker", instance="n2:1", shard="2"}', values: '0x50'}
    alert_rule_test:
      - {alertname: RaftBrokerLeadersUnbalanced, eval_time: 15m, exp_alerts: []}
      - {alertname: RaftBrokerLeadersUnbalanced, eval_time: 50m, exp_alerts: []}

  - name: "RaftBrokerLeaderBusy: busy for 60 % of the time, also after another node has taken over"
    interval: 1m
    input_series:
      - {series: 'broker_shard_busy_seconds_total{job="raftbroker", instance="n1:1", shard="1"}', values: '0+36x10 360x20'}
      - {series: 'broker_shard_busy_seconds_total{job="raftbroker", instance="n2:1", shard="1"}', values: '0x10 36+36x20'}
    alert_rule_test:
      - {alertname: RaftBrokerLeaderBusy, eval_time: 14m, exp_alerts: []}
      - alertname: RaftBrokerLeaderBusy
        eval_time: 22m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker, shard: "1"}
            exp_annotations:
              summary: "The leader of shard 1 of raftbroker is near capacity"
              description: "Its log entries have reached at least half of the maximum size. Under more load, publishes will queue."
              runbook: "docs/operations/runbooks/performance.md#leader-overloaded"
  - name: "RaftBrokerLeaderBusy: two shards that are busy for 40 % of the time; a burst of five minutes"
    interval: 1m
    input_series:
      - {series: 'broker_shard_busy_seconds_total{job="raftbroker", instance="n1:1", shard="0"}', values: '0+24x30'}
      - {series: 'broker_shard_busy_seconds_total{job="raftbroker", instance="n1:1", shard="1"}', values: '0+24x30'}
      - {series: 'broker_shard_busy_seconds_total{job="raftbroker", instance="n2:1", shard="2"}', values: '0x14 0+180x5 900x10'}
    alert_rule_test:
      - {alertname: RaftBrokerLeaderBusy, eval_time: 22m, exp_alerts: []}

  # --- Clients -------------------------------------------------------------------------------------------------------

  - name: "RaftBrokerPublishSlow: all publishes take between half a second and a second"
    interval: 1m
    input_series:
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="0.5"}', values: '0x30'}
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="1"}', values: '0+60x30'}
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="5"}', values: '0+60x30'}
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="+Inf"}', values: '0+60x30'}
      - {series: 'broker_publish_duration_seconds_count{job="raftbroker", instance="n1:1"}', values: '0+60x30'}
    alert_rule_test:
      - {alertname: RaftBrokerPublishSlow, eval_time: 10m, exp_alerts: []}
      - alertname: RaftBrokerPublishSlow
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker}
            exp_annotations:
              summary: "Publish latency in raftbroker is high"
              description: "The p99 publish latency is 995ms."
              runbook: "docs/operations/runbooks/performance.md#high-publish-latency"
  - name: "RaftBrokerPublishSlow: fast publishes; a single slow one in a cluster with few publishes"
    interval: 1m
    input_series:
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="0.5"}', values: '0+60x30'}
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="1"}', values: '0+60x30'}
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="5"}', values: '0+60x30'}
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="+Inf"}', values: '0+60x30'}
      - {series: 'broker_publish_duration_seconds_count{job="raftbroker", instance="n1:1"}', values: '0+60x30'}
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker-idle", instance="n1:1", le="0.5"}', values: '0x30'}
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker-idle", instance="n1:1", le="1"}', values: '0+1x30'}
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker-idle", instance="n1:1", le="+Inf"}', values: '0+1x30'}
      - {series: 'broker_publish_duration_seconds_count{job="raftbroker-idle", instance="n1:1"}', values: '0+1x30'}
    alert_rule_test:
      - {alertname: RaftBrokerPublishSlow, eval_time: 25m, exp_alerts: []}

  - name: "RaftBrokerPublishVerySlow: all publishes take between one and five seconds"
    interval: 1m
    input_series:
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="0.5"}', values: '0x30'}
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="1"}', values: '0x30'}
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="5"}', values: '0+60x30'}
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="+Inf"}', values: '0+60x30'}
      - {series: 'broker_publish_duration_seconds_count{job="raftbroker", instance="n1:1"}', values: '0+60x30'}
    alert_rule_test:
      - {alertname: RaftBrokerPublishVerySlow, eval_time: 5m, exp_alerts: []}
      - alertname: RaftBrokerPublishVerySlow
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: page, job: raftbroker}
            exp_annotations:
              summary: "Publish latency in raftbroker is very high"
              description: "The p99 publish latency is 4.96s, and clients are timing out."
              runbook: "docs/operations/runbooks/performance.md#high-publish-latency"
  - name: "RaftBrokerPublishVerySlow: all publishes take less than a second"
    interval: 1m
    input_series:
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="0.5"}', values: '0x30'}
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="1"}', values: '0+60x30'}
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="5"}', values: '0+60x30'}
      - {series: 'broker_publish_duration_seconds_bucket{job="raftbroker", instance="n1:1", le="+Inf"}', values: '0+60x30'}
      - {series: 'broker_publish_duration_seconds_count{job="raftbroker", instance="n1:1"}', values: '0+60x30'}
    alert_rule_test:
      - {alertname: RaftBrokerPublishVerySlow, eval_time: 20m, exp_alerts: []}

  - name: "RaftBrokerRequestsRefused: one per second in total, because the majority is missing"
    interval: 1m
    input_series:
      - {series: 'broker_errors_total{job="raftbroker", instance="n1:1", method="Publish", code="UNAVAILABLE", reason="NO_QUORUM"}', values: '0+30x30'}
      - {series: 'broker_errors_total{job="raftbroker", instance="n2:1", method="PublishBatch", code="UNAVAILABLE", reason="NO_QUORUM"}', values: '0+30x30'}
    alert_rule_test:
      - {alertname: RaftBrokerRequestsRefused, eval_time: 4m, exp_alerts: []}
      - alertname: RaftBrokerRequestsRefused
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: page, job: raftbroker, reason: NO_QUORUM}
            exp_annotations:
              summary: "raftbroker is rejecting requests: NO_QUORUM"
              description: "1 requests per second are rejected. See docs/reference/errors.md for the reason."
              runbook: "docs/operations/runbooks/requests.md#requests-rejected"
  - name: "RaftBrokerRequestsRefused: a few during an election; clients of a node that stops"
    interval: 1m
    input_series:
      - {series: 'broker_errors_total{job="raftbroker", instance="n1:1", method="Publish", code="UNAVAILABLE", reason="NO_QUORUM"}', values: '0x5 20x25'}
      - {series: 'broker_errors_total{job="raftbroker", instance="n1:1", method="Subscribe", code="UNAVAILABLE", reason="SHUTTING_DOWN"}', values: '0+60x30'}
    alert_rule_test:
      - {alertname: RaftBrokerRequestsRefused, eval_time: 8m, exp_alerts: []}
      - {alertname: RaftBrokerRequestsRefused, eval_time: 20m, exp_alerts: []}

  - name: "RaftBrokerTooManyPending: a lasting queue"
    interval: 1m
    input_series:
      - {series: 'broker_publishes_waiting{job="raftbroker", instance="n1:1"}', values: '2x30'}
    alert_rule_test:
      - {alertname: RaftBrokerTooManyPending, eval_time: 9m, exp_alerts: []}
      - alertname: RaftBrokerTooManyPending
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker}
            exp_annotations:
              summary: "Publishers are sending faster than raftbroker can accept"
              description: "2 publish requests are held back by flow control."
              runbook: "docs/operations/runbooks/performance.md#too-many-pending-publishes"
  - name: "RaftBrokerTooManyPending: a burst"
    interval: 1m
    input_series:
      - {series: 'broker_publishes_waiting{job="raftbroker", instance="n1:1"}', values: '0x5 500x3 0x20'}
    alert_rule_test:
      - {alertname: RaftBrokerTooManyPending, eval_time: 8m, exp_alerts: []}
      - {alertname: RaftBrokerTooManyPending, eval_time: 20m, exp_alerts: []}

  - name: "RaftBrokerInternalErrors: the first error of one method, and another error of a second method"
    interval: 1m
    input_series:
      - {series: 'broker_errors_total{job="raftbroker", instance="n1:1", method="Fetch", code="INTERNAL", reason=""}', values: '_x20 1x40'}
      - {series: 'broker_errors_total{job="raftbroker", instance="n2:1", method="Publish", code="INTERNAL", reason=""}', values: '4x40 5x20'}
    alert_rule_test:
      - {alertname: RaftBrokerInternalErrors, eval_time: 18m, exp_alerts: []}
      - alertname: RaftBrokerInternalErrors
        eval_time: 23m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker, instance: "n1:1", method: Fetch}
            exp_annotations:
              summary: "Node n1:1 is failing Fetch calls with INTERNAL"
              description: "This is a broker bug. See the node's log for the cause."
              runbook: "docs/operations/runbooks/requests.md#internal-errors"
      - alertname: RaftBrokerInternalErrors
        eval_time: 43m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker, instance: "n2:1", method: Publish}
            exp_annotations:
              summary: "Node n2:1 is failing Publish calls with INTERNAL"
              description: "This is a broker bug. See the node's log for the cause."
              runbook: "docs/operations/runbooks/requests.md#internal-errors"
  - name: "RaftBrokerInternalErrors: an old error; errors with other codes"
    interval: 1m
    input_series:
      - {series: 'broker_errors_total{job="raftbroker", instance="n1:1", method="Fetch", code="INTERNAL", reason=""}', values: '3x60'}
      - {series: 'broker_errors_total{job="raftbroker", instance="n1:1", method="Fetch", code="NOT_FOUND", reason="ID_RESERVED"}', values: '0+60x60'}
    alert_rule_test:
      - {alertname: RaftBrokerInternalErrors, eval_time: 40m, exp_alerts: []}

  - name: "RaftBrokerClientsRefused: a tenth of the publishes"
    interval: 1m
    input_series:
      - {series: 'broker_errors_total{job="raftbroker", instance="n1:1", method="Publish", code="INVALID_ARGUMENT", reason="SUBJECT_INVALID"}', values: '0+60x40'}
      - {series: 'broker_messages_published_total{job="raftbroker", instance="n1:1"}', values: '0+600x40'}
      - {series: 'broker_messages_fetched_total{job="raftbroker", instance="n1:1"}', values: '0x40'}
    alert_rule_test:
      - {alertname: RaftBrokerClientsRefused, eval_time: 15m, exp_alerts: []}
      - alertname: RaftBrokerClientsRefused
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker, reason: SUBJECT_INVALID}
            exp_annotations:
              summary: "Client requests to raftbroker are being rejected: SUBJECT_INVALID"
              description: "1 requests per second are rejected, more than 5% of the published and fetched messages."
              runbook: "docs/operations/runbooks/requests.md#invalid-client-requests"
  - name: "RaftBrokerClientsRefused: a hundredth of the publishes; very few; fetches of missing messages"
    interval: 1m
    input_series:
      - {series: 'broker_errors_total{job="raftbroker", instance="n1:1", method="Publish", code="INVALID_ARGUMENT", reason="SUBJECT_INVALID"}', values: '0+60x40'}
      - {series: 'broker_errors_total{job="raftbroker", instance="n1:1", method="Publish", code="INVALID_ARGUMENT", reason="IDEMPOTENCY_KEY_INVALID"}', values: '0+1x40'}
      - {series: 'broker_errors_total{job="raftbroker", instance="n1:1", method="Fetch", code="NOT_FOUND", reason="ID_NOT_PUBLISHED"}', values: '0+6000x40'}
      - {series: 'broker_messages_published_total{job="raftbroker", instance="n1:1"}', values: '0+3000x40'}
      - {series: 'broker_messages_fetched_total{job="raftbroker", instance="n1:1"}', values: '0+3000x40'}
    alert_rule_test:
      - {alertname: RaftBrokerClientsRefused, eval_time: 35m, exp_alerts: []}

  - name: "RaftBrokerCommitsRetried: two per second"
    interval: 1m
    input_series:
      - {series: 'broker_commit_retries_total{job="raftbroker", instance="n1:1"}', values: '0+120x30'}
    alert_rule_test:
      - {alertname: RaftBrokerCommitsRetried, eval_time: 9m, exp_alerts: []}
      - alertname: RaftBrokerCommitsRetried
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker}
            exp_annotations:
              summary: "Nodes of raftbroker are retrying submissions frequently"
              description: "2 submissions per second are not acknowledged in time and are retried."
              runbook: "docs/operations/runbooks/performance.md#high-publish-latency"
  - name: "RaftBrokerCommitsRetried: an election"
    interval: 1m
    input_series:
      - {series: 'broker_commit_retries_total{job="raftbroker", instance="n1:1"}', values: '0x5 2000x25'}
    alert_rule_test:
      - {alertname: RaftBrokerCommitsRetried, eval_time: 8m, exp_alerts: []}
      - {alertname: RaftBrokerCommitsRetried, eval_time: 20m, exp_alerts: []}

  - name: "RaftBrokerSubscriptionsLag: far behind, and not catching up"
    interval: 1m
    input_series:
      - {series: 'broker_subscription_lag_max_messages{job="raftbroker", instance="n1:1"}', values: '0+1000x40'}
    alert_rule_test:
      - {alertname: RaftBrokerSubscriptionsLag, eval_time: 15m, exp_alerts: []}
      - alertname: RaftBrokerSubscriptionsLag
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker, instance: "n1:1"}
            exp_annotations:
              summary: "A subscription on n1:1 is lagging"
              description: "The subscription is 35k messages behind the head of its subject and is not catching up."
              runbook: "docs/operations/runbooks/consumers.md#subscriber-lag"
  - name: "RaftBrokerSubscriptionsLag: a subscription that reads from the beginning; one that is slightly behind"
    interval: 1m
    input_series:
      - {series: 'broker_subscription_lag_max_messages{job="raftbroker", instance="n1:1"}', values: '900000-10000x60'}
      - {series: 'broker_subscription_lag_max_messages{job="raftbroker", instance="n2:1"}', values: '500x60'}
    alert_rule_test:
      - {alertname: RaftBrokerSubscriptionsLag, eval_time: 40m, exp_alerts: []}

  # --- Disk and archive ----------------------------------------------------------------------------------------------

  - name: "RaftBrokerDiskFills: full in half a day"
    interval: 1m
    input_series:
      - {series: 'broker_disk_free_bytes{job="raftbroker", instance="n1:1"}', values: '40000-50x200'}
      - {series: 'broker_disk_total_bytes{job="raftbroker", instance="n1:1"}', values: '100000x200'}
      - {series: 'broker_disk_reserve_bytes{job="raftbroker", instance="n1:1"}', values: '0x200'}
    alert_rule_test:
      - {alertname: RaftBrokerDiskFills, eval_time: 50m, exp_alerts: []}
      - alertname: RaftBrokerDiskFills
        eval_time: 1h40m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker, instance: "n1:1"}
            exp_annotations:
              summary: "The disk of n1:1 will be full within a day"
              description: "35% of the disk is free. At the rate of the last six hours, it will be full within a day."
              runbook: "docs/operations/runbooks/storage.md#disk-full"
  - name: "RaftBrokerDiskFills: fills more slowly; fills as fast but is mostly free; has 20 % free but does not fill"
    interval: 1m
    input_series:
      - {series: 'broker_disk_free_bytes{job="raftbroker", instance="n1:1"}', values: '40000-10x200'}
      - {series: 'broker_disk_total_bytes{job="raftbroker", instance="n1:1"}', values: '100000x200'}
      - {series: 'broker_disk_reserve_bytes{job="raftbroker", instance="n1:1"}', values: '0x200'}
      - {series: 'broker_disk_free_bytes{job="raftbroker", instance="n2:1"}', values: '90000-100x200'}
      - {series: 'broker_disk_total_bytes{job="raftbroker", instance="n2:1"}', values: '100000x200'}
      - {series: 'broker_disk_reserve_bytes{job="raftbroker", instance="n2:1"}', values: '0x200'}
      - {series: 'broker_disk_free_bytes{job="raftbroker", instance="n3:1"}', values: '20000x200'}
      - {series: 'broker_disk_total_bytes{job="raftbroker", instance="n3:1"}', values: '100000x200'}
      - {series: 'broker_disk_reserve_bytes{job="raftbroker", instance="n3:1"}', values: '0x200'}
    alert_rule_test:
      - {alertname: RaftBrokerDiskFills, eval_time: 3h, exp_alerts: []}

  - name: "RaftBrokerStoresOutgrowDisk: two stores have 40 GiB together, and 59 GiB are free above the reserve"
    interval: 1m
    input_series:
      - {series: 'broker_store_bytes{job="raftbroker", instance="n1:1", shard="0"}', values: '21474836480x90'}
      - {series: 'broker_store_bytes{job="raftbroker", instance="n1:1", shard="1"}', values: '21474836480x90'}
      - {series: 'broker_disk_free_bytes{job="raftbroker", instance="n1:1"}', values: '65498251264x90'}
      - {series: 'broker_disk_reserve_bytes{job="raftbroker", instance="n1:1"}', values: '2147483648x90'}
    alert_rule_test:
      - {alertname: RaftBrokerStoresOutgrowDisk, eval_time: 55m, exp_alerts: []}
      - alertname: RaftBrokerStoresOutgrowDisk
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker, instance: "n1:1"}
            exp_annotations:
              summary: "The shards on n1:1 are getting too large for its disk"
              description: "Their stores occupy 40GiB. A split needs the same amount of free space, and little or none would be left."
              runbook: "docs/operations/runbooks/storage.md#low-disk-headroom"
  - name: "RaftBrokerStoresOutgrowDisk: 38 GiB on each node, and 60 GiB are free above the reserve"
    interval: 1m
    input_series:
      - {series: 'broker_store_bytes{job="raftbroker", instance="n1:1", shard="0"}', values: '40802189312x90'}
      - {series: 'broker_disk_free_bytes{job="raftbroker", instance="n1:1"}', values: '66571993088x90'}
      - {series: 'broker_disk_reserve_bytes{job="raftbroker", instance="n1:1"}', values: '2147483648x90'}
      - {series: 'broker_store_bytes{job="raftbroker", instance="n2:1", shard="0"}', values: '40802189312x90'}
      - {series: 'broker_disk_free_bytes{job="raftbroker", instance="n2:1"}', values: '66571993088x90'}
      - {series: 'broker_disk_reserve_bytes{job="raftbroker", instance="n2:1"}', values: '2147483648x90'}
    alert_rule_test:
      - {alertname: RaftBrokerStoresOutgrowDisk, eval_time: 65m, exp_alerts: []}

  - name: "RaftBrokerDiskAlmostFull: 5 % are free"
    interval: 1m
    input_series:
      - {series: 'broker_disk_free_bytes{job="raftbroker", instance="n1:1"}', values: '150x20'}
      - {series: 'broker_disk_total_bytes{job="raftbroker", instance="n1:1"}', values: '1000x20'}
      - {series: 'broker_disk_reserve_bytes{job="raftbroker", instance="n1:1"}', values: '100x20'}
    alert_rule_test:
      - {alertname: RaftBrokerDiskAlmostFull, eval_time: 4m, exp_alerts: []}
      - alertname: RaftBrokerDiskAlmostFull
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: page, job: raftbroker, instance: "n1:1"}
            exp_annotations:
              summary: "The disk of n1:1 is almost full"
              description: "5% of the disk is free above the reserve. Publishes are rejected once the reserve is reached."
              runbook: "docs/operations/runbooks/storage.md#disk-full"
  - name: "RaftBrokerDiskAlmostFull: 20 % are free"
    interval: 1m
    input_series:
      - {series: 'broker_disk_free_bytes{job="raftbroker", instance="n1:1"}', values: '300x20'}
      - {series: 'broker_disk_total_bytes{job="raftbroker", instance="n1:1"}', values: '1000x20'}
      - {series: 'broker_disk_reserve_bytes{job="raftbroker", instance="n1:1"}', values: '100x20'}
    alert_rule_test:
      - {alertname: RaftBrokerDiskAlmostFull, eval_time: 15m, exp_alerts: []}

  - name: "RaftBrokerArchiveBacklogGrows: 2 GiB on each replica, and more each minute"
    interval: 1m
    input_series:
      - {series: 'broker_archive_backlog_bytes{job="raftbroker", instance="n1:1", shard="0"}', values: '2147483648+1048576x60'}
      - {series: 'broker_archive_backlog_bytes{job="raftbroker", instance="n2:1", shard="0"}', values: '2147483648+1048576x60'}
    alert_rule_test:
      - {alertname: RaftBrokerArchiveBacklogGrows, eval_time: 15m, exp_alerts: []}
      - alertname: RaftBrokerArchiveBacklogGrows
        eval_time: 32m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker}
            exp_annotations:
              summary: "The archive backlog of raftbroker is growing"
              description: "A node has 2.031GiB of unarchived messages. Above archive.maxBacklogBytes, publishes are rejected."
              runbook: "docs/operations/runbooks/storage.md#archive-backlog-growing"
  - name: "RaftBrokerArchiveBacklogGrows: draining; small and growing"
    interval: 1m
    input_series:
      - {series: 'broker_archive_backlog_bytes{job="raftbroker", instance="n1:1", shard="0"}', values: '4294967296-1048576x60'}
      - {series: 'broker_archive_backlog_bytes{job="raftbroker-2", instance="n1:1", shard="0"}', values: '0+1024x60'}
    alert_rule_test:
      - {alertname: RaftBrokerArchiveBacklogGrows, eval_time: 50m, exp_alerts: []}

  - name: "RaftBrokerArchiveFails: for twenty minutes"
    interval: 1m
    input_series:
      - {series: 'broker_archive_failures_total{job="raftbroker", instance="n1:1"}', values: '0x5 1+1x30'}
    alert_rule_test:
      - {alertname: RaftBrokerArchiveFails, eval_time: 12m, exp_alerts: []}
      - alertname: RaftBrokerArchiveFails
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker, instance: "n1:1"}
            exp_annotations:
              summary: "Archiving is failing on node n1:1"
              description: "10 archiver steps failed in the last ten minutes; /readyz shows the reason."
              runbook: "docs/operations/runbooks/storage.md#archive-backlog-growing"
  - name: "RaftBrokerArchiveFails: once, while a database was restarted"
    interval: 1m
    input_series:
      - {series: 'broker_archive_failures_total{job="raftbroker", instance="n1:1"}', values: '0x5 3x40'}
    alert_rule_test:
      - {alertname: RaftBrokerArchiveFails, eval_time: 10m, exp_alerts: []}
      - {alertname: RaftBrokerArchiveFails, eval_time: 30m, exp_alerts: []}

  # --- Groups --------------------------------------------------------------------------------------------------------

  - name: "RaftBrokerGroupStandsStill: one shard has a stuck subject, and changes its leader"
    interval: 1m
    input_series:
      - {series: 'broker_group_oldest_age_seconds{job="raftbroker", instance="n1:1", group="billing", shard="0"}', values: '0+60x17 stale'}
      - {series: 'broker_group_paused{job="raftbroker", instance="n1:1", group="billing", shard="0"}', values: '0x17 stale'}
      - {series: 'broker_group_oldest_age_seconds{job="raftbroker", instance="n2:1", group="billing", shard="0"}', values: '_x20 1200+60x10'}
      - {series: 'broker_group_paused{job="raftbroker", instance="n2:1", group="billing", shard="0"}', values: '_x20 0x10'}
      - {series: 'broker_group_oldest_age_seconds{job="raftbroker", instance="n3:1", group="billing", shard="1"}', values: '1x30'}
      - {series: 'broker_group_paused{job="raftbroker", instance="n3:1", group="billing", shard="1"}', values: '0x30'}
    alert_rule_test:
      - {alertname: RaftBrokerGroupStandsStill, eval_time: 20m, exp_alerts: []}
      - alertname: RaftBrokerGroupStandsStill
        eval_time: 22m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker, group: billing}
            exp_annotations:
              summary: "Group billing of raftbroker is stalled"
              description: "Its oldest message has been due for 22m 0s, and the group is not paused."
              runbook: "docs/operations/runbooks/consumers.md#consumer-group-stalled"
  - name: "RaftBrokerGroupStandsStill: a paused group; a group that is ten minutes behind"
    interval: 1m
    input_series:
      - {series: 'broker_group_oldest_age_seconds{job="raftbroker", instance="n1:1", group="billing", shard="0"}', values: '0+60x30'}
      - {series: 'broker_group_paused{job="raftbroker", instance="n1:1", group="billing", shard="0"}', values: '1x30'}
      - {series: 'broker_group_oldest_age_seconds{job="raftbroker", instance="n1:1", group="mail", shard="0"}', values: '600x30'}
      - {series: 'broker_group_paused{job="raftbroker", instance="n1:1", group="mail", shard="0"}', values: '0x30'}
    alert_rule_test:
      - {alertname: RaftBrokerGroupStandsStill, eval_time: 30m, exp_alerts: []}

  - name: "RaftBrokerGroupHasDeadLetters: the first value is a dead letter; a change of leader; it is dropped"
    interval: 1m
    input_series:
      - {series: 'broker_group_dead_letters{job="raftbroker", instance="n1:1", group="billing", shard="0"}', values: '_x5 1x4 stale'}
      - {series: 'broker_group_dead_letters{job="raftbroker", instance="n2:1", group="billing", shard="0"}', values: '_x11 1x4 0x10'}
      - {series: 'broker_group_dead_letters{job="raftbroker", instance="n3:1", group="billing", shard="1"}', values: '0x30'}
    alert_rule_test:
      - {alertname: RaftBrokerGroupHasDeadLetters, eval_time: 4m, exp_alerts: []}
      - alertname: RaftBrokerGroupHasDeadLetters
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker, group: billing}
            exp_annotations:
              summary: "Group billing of raftbroker has dead letters"
              description: "Dead letters waiting to be resent or dropped: 1."
              runbook: "docs/operations/runbooks/consumers.md#dead-letters"
      - alertname: RaftBrokerGroupHasDeadLetters
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker, group: billing}
            exp_annotations:
              summary: "Group billing of raftbroker has dead letters"
              description: "Dead letters waiting to be resent or dropped: 1."
              runbook: "docs/operations/runbooks/consumers.md#dead-letters"
      - alertname: RaftBrokerGroupHasDeadLetters
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker, group: billing}
            exp_annotations:
              summary: "Group billing of raftbroker has dead letters"
              description: "Dead letters waiting to be resent or dropped: 1."
              runbook: "docs/operations/runbooks/consumers.md#dead-letters"
      - {alertname: RaftBrokerGroupHasDeadLetters, eval_time: 20m, exp_alerts: []}

  - name: "RaftBrokerGroupLosesMessages: 7 are removed during a change of leader; another group is created again"
    interval: 1m
    input_series:
      - {series: 'broker_group_removed_messages_total{job="raftbroker", instance="n1:1", group="billing", shard="0"}', values: '5x9 stale'}
      - {series: 'broker_group_removed_messages_total{job="raftbroker", instance="n2:1", group="billing", shard="0"}', values: '_x10 12x70'}
      - {series: 'broker_group_removed_messages_total{job="raftbroker", instance="n1:1", group="mail", shard="0"}', values: '3x9 0x70'}
    alert_rule_test:
      - {alertname: RaftBrokerGroupLosesMessages, eval_time: 11m, exp_alerts: []}
      - alertname: RaftBrokerGroupLosesMessages
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker, group: billing}
            exp_annotations:
              summary: "Group billing of raftbroker is losing messages"
              description: "Messages that were removed in the last hour before the group had settled them: 7."
              runbook: "docs/operations/runbooks/consumers.md#messages-removed-before-processing"
      - {alertname: RaftBrokerGroupLosesMessages, eval_time: 75m, exp_alerts: []}

  # --- JVM -----------------------------------------------------------------------------------------------------------

  - name: "RaftBrokerHeapFull: 95 % remain after a full collection"
    interval: 1m
    input_series:
      - {series: 'jvm_gc_live_data_size_bytes{job="raftbroker", instance="n1:1"}', values: '95x30'}
      - {series: 'jvm_gc_max_data_size_bytes{job="raftbroker", instance="n1:1"}', values: '100x30'}
    alert_rule_test:
      - {alertname: RaftBrokerHeapFull, eval_time: 14m, exp_alerts: []}
      - alertname: RaftBrokerHeapFull
        eval_time: 17m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker, instance: "n1:1"}
            exp_annotations:
              summary: "The heap of n1:1 is full"
              description: "95% of the heap is in use after a full GC. If memory runs out, the node exits."
              runbook: "docs/operations/runbooks/nodes.md#memory-pressure"
  - name: "RaftBrokerHeapFull: half remains; another program"
    interval: 1m
    input_series:
      - {series: 'jvm_gc_live_data_size_bytes{job="raftbroker", instance="n1:1"}', values: '50x30'}
      - {series: 'jvm_gc_max_data_size_bytes{job="raftbroker", instance="n1:1"}', values: '100x30'}
      - {series: 'jvm_gc_live_data_size_bytes{job="other", instance="x:1"}', values: '99x30'}
      - {series: 'jvm_gc_max_data_size_bytes{job="other", instance="x:1"}', values: '100x30'}
    alert_rule_test:
      - {alertname: RaftBrokerHeapFull, eval_time: 25m, exp_alerts: []}

  - name: "RaftBrokerGcTakesLong: 20 % of the time"
    interval: 1m
    input_series:
      - {series: 'jvm_gc_pause_seconds_sum{job="raftbroker", instance="n1:1", action="end of major GC", cause="Allocation Failure", gc="MarkSweepCompact"}', values: '0+12x30'}
    alert_rule_test:
      - {alertname: RaftBrokerGcTakesLong, eval_time: 10m, exp_alerts: []}
      - alertname: RaftBrokerGcTakesLong
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker, instance: "n1:1"}
            exp_annotations:
              summary: "Node n1:1 is spending too much time in garbage collection"
              description: "GC pauses take 20% of the node's time."
              runbook: "docs/operations/runbooks/nodes.md#memory-pressure"
  - name: "RaftBrokerGcTakesLong: 5 % of the time"
    interval: 1m
    input_series:
      - {series: 'jvm_gc_pause_seconds_sum{job="raftbroker", instance="n1:1", action="end of major GC", cause="Allocation Failure", gc="MarkSweepCompact"}', values: '0+3x30'}
    alert_rule_test:
      - {alertname: RaftBrokerGcTakesLong, eval_time: 20m, exp_alerts: []}

  - name: "RaftBrokerFilesRunOut: 90 % in use"
    interval: 1m
    input_series:
      - {series: 'process_files_open_files{job="raftbroker", instance="n1:1"}', values: '900x20'}
      - {series: 'process_files_max_files{job="raftbroker", instance="n1:1"}', values: '1000x20'}
    alert_rule_test:
      - {alertname: RaftBrokerFilesRunOut, eval_time: 9m, exp_alerts: []}
      - alertname: RaftBrokerFilesRunOut
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: ticket, job: raftbroker, instance: "n1:1"}
            exp_annotations:
              summary: "Node n1:1 is running out of file descriptors"
              description: "90% of the file descriptor limit is in use."
              runbook: "docs/operations/runbooks/nodes.md#too-many-open-files"
  - name: "RaftBrokerFilesRunOut: 50 % in use; another program"
    interval: 1m
    input_series:
      - {series: 'process_files_open_files{job="raftbroker", instance="n1:1"}', values: '500x20'}
      - {series: 'process_files_max_files{job="raftbroker", instance="n1:1"}', values: '1000x20'}
      - {series: 'process_files_open_files{job="other", instance="x:1"}', values: '999x20'}
      - {series: 'process_files_max_files{job="other", instance="x:1"}', values: '1000x20'}
    alert_rule_test:
      - {alertname: RaftBrokerFilesRunOut, eval_time: 15m, exp_alerts: []}
