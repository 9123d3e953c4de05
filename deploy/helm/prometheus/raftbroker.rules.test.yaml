# promtool test rules raftbroker.rules.test.yaml
#
# Checks a value of every recording rule. deploy/tests/test_alerts.py tests the alerts.
# promtool compares numbers exactly. In series, a+bxn means a, a+b, a+2b, … for n more steps, and _ is a failed scrape.
rule_files: [raftbroker.rules.yaml]
evaluation_interval: 1m

tests:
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
