# Recording and alert rules for RaftBroker. docs/operations/monitoring.md explains what they need and what each alert means.
# raftbroker.rules.test.yaml tests the recording rules, and deploy/tests/test_alerts.py tests the alerts.
#
# The labels namespace, which is optional, and job identify a cluster. Metrics that other programs also export (up, jvm_…,
# process_…) are read only from jobs whose names begin with "raftbroker".
#
# An alert waits longer than the range that it reads, so that it does not fire after a brief event has ended.
#
# severity: page    act now, even at night
#           ticket  act on the next working day
groups:
  # A name has three parts: the labels that remain, the metric, and the operation.
  - name: raftbroker-records
    rules:
      # Nodes
      - record: job:up:count
        expr: count by (namespace, job) (up{job=~"raftbroker.*"})
      - record: job_state:broker_members:max
        expr: max by (namespace, job, state) (broker_members)
      # The fraction of the disk that is still available for publishes.
      - record: job_instance:broker_disk_free_bytes:ratio
        expr: clamp_min(broker_disk_free_bytes - broker_disk_reserve_bytes, 0) / broker_disk_total_bytes

      # Shards
      - record: job_instance:broker_shard_leader:sum
        expr: sum by (namespace, job, instance) (broker_shard_leader)
      - record: job_shard:broker_shard_leader:sum
        expr: sum by (namespace, job, shard) (broker_shard_leader)
      - record: job_shard:broker_shard_leader_known:max
        expr: max by (namespace, job, shard) (broker_shard_leader_known)
      - record: job_shard:broker_shard_term:max
        expr: max by (namespace, job, shard) (broker_shard_term)
      # Per shard, not per replica, because the term of a new replica jumps from 0 to the current one.
      - record: job_shard:broker_shard_term:rise15m
        expr: >-
          max_over_time(job_shard:broker_shard_term:max[15m])
          - min_over_time(job_shard:broker_shard_term:max[15m])
      - record: job_shard:broker_shard_commit_index:max
        expr: max by (namespace, job, shard) (broker_shard_commit_index)
      # The number of entries committed a minute ago that a replica still lacks. Not compared with the current index,
      # because nodes are scraped at different times: a healthy replica would seem to be seconds behind.
      - record: job_instance_shard:broker_shard_commit_index:behind1m
        expr: >-
          clamp_min(
            (job_shard:broker_shard_commit_index:max offset 1m)
            - on (namespace, job, shard) group_right () broker_shard_commit_index,
          0)
      - record: job_instance_shard:broker_shard_applied_index:behind
        expr: clamp_min(broker_shard_commit_index - broker_shard_applied_index, 0)
      - record: job_shard:broker_store_bytes:max
        expr: max by (namespace, job, shard) (broker_store_bytes)

      # Clients
      - record: job:broker_messages_published:rate5m
        expr: sum by (namespace, job) (rate(broker_messages_published_total[5m]))
      - record: job:broker_publish_bytes:rate5m
        expr: sum by (namespace, job) (rate(broker_publish_bytes_total[5m]))
      - record: job:broker_messages_fetched:rate5m
        expr: sum by (namespace, job) (rate(broker_messages_fetched_total[5m]))
      - record: job:broker_messages_delivered:rate5m
        expr: sum by (namespace, job) (rate(broker_messages_delivered_total[5m]))
      - record: job:broker_publish_duration_seconds_count:rate5m
        expr: sum by (namespace, job) (rate(broker_publish_duration_seconds_count[5m]))
      - record: job:broker_publish_duration_seconds:p50_5m
        expr: histogram_quantile(0.5, sum by (namespace, job, le) (rate(broker_publish_duration_seconds_bucket[5m])))
      - record: job:broker_publish_duration_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (namespace, job, le) (rate(broker_publish_duration_seconds_bucket[5m])))
      - record: job_instance:broker_publish_duration_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (namespace, job, instance, le) (rate(broker_publish_duration_seconds_bucket[5m])))
      - record: job:broker_fetch_duration_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (namespace, job, le) (rate(broker_fetch_duration_seconds_bucket[5m])))
      - record: job:broker_commit_duration_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (namespace, job, le) (rate(broker_commit_duration_seconds_bucket[5m])))
      - record: job:broker_commit_batch_messages:mean5m
        expr: >-
          sum by (namespace, job) (rate(broker_commit_batch_messages_sum[5m]))
          / sum by (namespace, job) (rate(broker_commit_batch_messages_count[5m]))
      - record: job:broker_commit_retries:rate5m
        expr: sum by (namespace, job) (rate(broker_commit_retries_total[5m]))
      # Includes errors sent to other nodes, so a forwarded call may count on both nodes.
      - record: job_code_reason:broker_errors:rate5m
        expr: sum by (namespace, job, code, reason) (rate(broker_errors_total[5m]))
      - record: job:broker_subscriptions:sum
        expr: sum by (namespace, job) (broker_subscriptions)
      - record: job:broker_subscription_lag_messages:sum
        expr: sum by (namespace, job) (broker_subscription_lag_messages)

      # Archive. Each replica holds the whole archive backlog of its shard. archive.maxBacklogBytes limits the sum on each node.
      - record: job:broker_archive_backlog_bytes:max
        expr: max by (namespace, job) (sum by (namespace, job, instance) (broker_archive_backlog_bytes))
      - record: job:broker_messages_archived:rate5m
        expr: sum by (namespace, job) (rate(broker_messages_archived_total[5m]))
      - record: job:broker_archive_step_duration_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (namespace, job, le) (rate(broker_archive_step_duration_seconds_bucket[5m])))

      # JVM
      # A pool without its own limit reports -1.
      - record: job_instance:jvm_heap_used_bytes:ratio
        expr: >-
          sum by (namespace, job, instance) (jvm_memory_used_bytes{job=~"raftbroker.*", area="heap"})
          / sum by (namespace, job, instance) (jvm_memory_max_bytes{job=~"raftbroker.*", area="heap"} > 0)
      - record: job_instance:jvm_gc_pause_seconds:ratio5m
        expr: sum by (namespace, job, instance) (rate(jvm_gc_pause_seconds_sum{job=~"raftbroker.*"}[5m]))

  - name: raftbroker-nodes
    rules:
      # Longer than a restart takes. The target of a dead pod vanishes, so the other members report it too, and
      # the last two conditions cover the loss of all pods. last_over_time bridges a restart of the last node.
      - alert: RaftBrokerNodeDown
        expr: >-
          up{job=~"raftbroker.*"} == 0
          or (
            max by (namespace, job, member) (broker_member_down)
            or max by (namespace, job, member) (last_over_time(broker_member_down[2m]))
          ) == 1
          or max by (namespace, job) (up{job=~"raftbroker.*"}) == 0
          or absent(up{job=~"raftbroker.*"})
        for: 5m
        labels:
          severity: page
        annotations:
          summary: A node of {{ $labels.job }} is down
          description: >-
            {{ or $labels.member $labels.instance "Every node" }} is unreachable for Prometheus or the other members.
            Its shards cannot tolerate another replica failure.
          runbook: docs/operations/runbooks/nodes.md#node-down
      - alert: RaftBrokerNodeRestarts
        expr: >-
          changes(process_start_time_seconds{job=~"raftbroker.*"}[1h]) > 2
          and changes(process_start_time_seconds{job=~"raftbroker.*"}[20m]) > 0
        for: 22m
        labels:
          severity: ticket
        annotations:
          summary: RaftBroker node {{ $labels.instance }} is crash looping
          description: The node has started {{ $value }} times in the last hour, and keeps restarting.
          runbook: docs/operations/runbooks/nodes.md#crash-loop
      # Aggregated, because the condition moves with the shard's leader.
      - alert: RaftBrokerUnderReplicated
        expr: max by (namespace, job) (max_over_time(broker_condition{type="UNDER_REPLICATED"}[2m])) > 0
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: Shards of {{ $labels.job }} are under-replicated
          description: A shard has fewer replicas in service than the replication factor.
          runbook: docs/operations/runbooks/replication.md#shard-under-replicated
      - alert: RaftBrokerDiskSlow
        expr: max_over_time(broker_condition{type="SLOW_DISK"}[2m]) > 0
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: The disk of {{ $labels.instance }} is much slower than its peers'
          description: Publishes are slow if this node leads, or as soon as another node is down.
          runbook: docs/operations/runbooks/storage.md#slow-or-stalled-disk
      - alert: RaftBrokerTargetsMissing
        expr: job_state:broker_members:max{state="up"} > on (namespace, job) job:up:count
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: Members of {{ $labels.job }} are not being scraped
          description: A node reports {{ $value }} members that are up, but Prometheus has fewer targets.
          runbook: docs/operations/runbooks/nodes.md#missing-scrape-targets
      - alert: RaftBrokerClockWrong
        expr: broker_clock_skew_seconds != 0
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: Clock skew detected on {{ $labels.instance }}
          description: >-
            The clock differs by {{ $value | humanizeDuration }} from the cluster time, which the node uses instead.
          runbook: docs/operations/runbooks/nodes.md#clock-skew
      - alert: RaftBrokerTaskFailing
        expr: broker_task_problem == 1
        for: 3m
        labels:
          severity: ticket
        annotations:
          summary: Background task {{ $labels.task }} is failing, stuck or overdue on {{ $labels.instance }}
          description: Run brokerctl cluster to see the shard and the last error.
          runbook: docs/operations/runbooks/nodes.md#background-task-failing
      - alert: RaftBrokerLogLinesDropped
        expr: increase(broker_log_dropped_lines_total[1h]) > 0
        for: 1m
        labels:
          severity: ticket
        annotations:
          summary: Node {{ $labels.instance }} has dropped {{ $labels.kind }} log lines
          description: Its standard error was not being read, or could not be written. The lines are lost.
          runbook: docs/operations/runbooks/nodes.md#log-lines-dropped
      - alert: RaftBrokerClusterIdsDiffer
        expr: broker_foreign_nodes > 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: Nodes with a different cluster ID are contacting {{ $labels.instance }}
          description: Two clusters share one name, and may assign the same message IDs.
          runbook: docs/operations/runbooks/nodes.md#cluster-id-mismatch
      - alert: RaftBrokerClocksJumped
        expr: quantile by (namespace, job) (0.5, broker_clock_skew_seconds) > 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: Most clocks of {{ $labels.job }} have jumped forward
          description: Unless they are corrected within 15 minutes of the jump, the cluster adopts their time, and messages expire accordingly.
          runbook: docs/operations/runbooks/nodes.md#clock-skew
      - alert: RaftBrokerCertificateExpiring
        expr: >-
          broker_certificate_expiry_timestamp_seconds - time() < 7 * 86400
          or envoy_server_days_until_first_cert_expiring{job="broker-envoy"} < 7
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: A certificate of {{ $labels.instance }} expires within a week
          description: Once the certificate or one of its CAs expires, new connections fail.
          runbook: docs/operations/runbooks/nodes.md#certificate-expiring
      - alert: RaftBrokerBackupOld
        expr: time() - max by (namespace, job) (broker_backup_timestamp_seconds) > 24 * 3600
        for: 2h
        labels:
          severity: ticket
        annotations:
          summary: No backup of {{ $labels.job }} has succeeded in the last day
          description: If all disks fail, all data written since the latest backup will be lost.
          runbook: docs/operations/runbooks/storage.md#backup-missing-or-stale
      - alert: RaftBrokerInt32IdsRunningOut
        expr: max by (namespace, job) (increase(broker_int32_limit_warnings_total[1d])) > 0
        for: 1m
        labels:
          severity: ticket
        annotations:
          summary: A subject of {{ $labels.job }} has used three quarters of the int32 IDs
          description: Clients of the original contract receive wrong IDs beyond 2,147,483,647.
          runbook: docs/operations/runbooks/requests.md#int32-id-exhaustion
      - alert: RaftBrokerRetentionPaused
        expr: max by (namespace, job) (broker_retention_paused) > 0
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: Retention of {{ $labels.job }} is still paused after a recovery
          description: No messages are being removed, so the disks will fill up.
          runbook: docs/operations/runbooks/storage.md#retention-paused
      # A node that was down needs some time to catch up.
      - alert: RaftBrokerErasureOverdue
        expr: broker_erasure_overdue_seconds > 0
        for: 30m
        labels:
          severity: ticket
        annotations:
          summary: Removed messages are still on the disk of {{ $labels.instance }}
          description: Their deletion deadline ended {{ $value | humanizeDuration }} ago.
          runbook: docs/operations/runbooks/storage.md#erasure-overdue
      # Longer than a rolling upgrade takes.
      - alert: RaftBrokerVersionSkew
        expr: count by (namespace, job) (count by (namespace, job, version) (broker_build_info)) > 1
        for: 2h
        labels:
          severity: ticket
        annotations:
          summary: Nodes of {{ $labels.job }} are running different versions
          description: The nodes run {{ $value }} versions. This is normal only during an upgrade.
          runbook: docs/operations/runbooks/nodes.md#version-skew

  - name: raftbroker-shards
    rules:
      # An election takes seconds. Uses what the replicas report, because Prometheus may not reach a healthy leader.
      - alert: RaftBrokerShardWithoutLeader
        expr: (job_shard:broker_shard_leader_known:max or last_over_time(job_shard:broker_shard_leader_known:max[2m])) == 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: Shard {{ $labels.shard }} of {{ $labels.job }} has no leader
          description: No replica reports a leader. Publishes to the shard block, then fail with NO_QUORUM.
          runbook: docs/operations/runbooks/replication.md#shard-has-no-leader
      # A replica usually recovers by itself within ten minutes.
      - alert: RaftBrokerReplicaOutOfService
        expr: broker_shard_problem == 1
        for: 10m
        labels:
          severity: page
        annotations:
          summary: The replica of shard {{ $labels.shard }} on {{ $labels.instance }} is out of service
          description: >-
            The node's /readyz endpoint shows the reason. Until the replica recovers, the shard cannot tolerate another
            replica failure.
          runbook: docs/operations/runbooks/replication.md#replica-out-of-service
      - alert: RaftBrokerReplicaLags
        expr: >-
          (
            job_instance_shard:broker_shard_commit_index:behind1m > 0
            or broker_shard_leader_known == 0 unless on (namespace, job, shard) job_shard:broker_shard_leader_known:max == 0
          ) unless on (namespace, job, instance, shard) broker_shard_problem == 1
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: The replica of shard {{ $labels.shard }} on {{ $labels.instance }} is lagging
          description: The replica is more than a minute behind, or cannot reach the leader that other nodes know.
          runbook: docs/operations/runbooks/replication.md#replica-lag
      # A rolling restart causes two elections for each node that led the shard.
      - alert: RaftBrokerElectionsTooOften
        expr: job_shard:broker_shard_term:rise15m > 6
        for: 20m
        labels:
          severity: ticket
        annotations:
          summary: Shard {{ $labels.shard }} of {{ $labels.job }} has frequent leader elections
          description: The Raft term has increased by {{ $value }} in 15 minutes. Publishes block during each election.
          runbook: docs/operations/runbooks/replication.md#frequent-leader-elections

  - name: raftbroker-clients
    rules:
      # Requires at least 30 publishes within the five minutes. With fewer, a single slow publish would determine the
      # percentile.
      - alert: RaftBrokerPublishSlow
        expr: >-
          (job:broker_publish_duration_seconds:p99_5m > 0.5 and job:broker_publish_duration_seconds_count:rate5m > 0.1)
          or job:broker_commit_retries:rate5m > 1
          or sum by (namespace, job) (max_over_time(broker_publishes_waiting[2m])) > 0
          or max by (namespace, job) (sum by (namespace, job, shard) (rate(broker_shard_busy_seconds_total[5m]))) > 0.5
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: Publishing in {{ $labels.job }} is slow or near capacity
          description: >-
            The p99 latency exceeds 0.5 s, submissions are retried, flow control holds back publishes, or a
            leader is busy more than half of the time.
          runbook: docs/operations/runbooks/performance.md#high-publish-latency
      - alert: RaftBrokerPublishVerySlow
        expr: >-
          job:broker_publish_duration_seconds:p99_5m > 2.5
          and on (namespace, job) job:broker_publish_duration_seconds_count:rate5m > 0.1
        for: 7m
        labels:
          severity: page
        annotations:
          summary: Publish latency in {{ $labels.job }} is very high
          description: The p99 publish latency is {{ $value | humanizeDuration }}, and clients are timing out.
          runbook: docs/operations/runbooks/performance.md#high-publish-latency
      # Only reasons that indicate a cluster problem rather than a bad request.
      - alert: RaftBrokerRequestsRefused
        expr: >-
          sum by (namespace, job, reason) (
            job_code_reason:broker_errors:rate5m{
              reason=~"NO_QUORUM|TIMED_OUT|REPLICA_UNAVAILABLE|DISK_FULL|ARCHIVE_BACKLOG_FULL|ARCHIVE_UNAVAILABLE|ARCHIVE_NOT_OPEN"}
          ) > 0.1
        for: 7m
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.job }} is rejecting requests: {{ $labels.reason }}"
          description: >-
            {{ $value | humanize }} requests per second are rejected. See docs/reference/errors.md for the reason.
          runbook: docs/operations/runbooks/requests.md#requests-rejected
      # An error counter first appears with its first error, which increase() does not count.
      - alert: RaftBrokerInternalErrors
        expr: >-
          sum by (namespace, job, instance, method) (
            broker_errors_total{code="INTERNAL"} unless (broker_errors_total{code="INTERNAL"} offset 15m)
            or increase(broker_errors_total{code="INTERNAL"}[15m])
          ) > 0
        for: 1m
        labels:
          severity: ticket
        annotations:
          summary: Node {{ $labels.instance }} is failing {{ $labels.method }} calls with INTERNAL
          description: This is a broker bug. See the node's log for the cause.
          runbook: docs/operations/runbooks/requests.md#internal-errors
      # A subscription that reads old messages is far behind, too, but it catches up.
      - alert: RaftBrokerSubscriptionsLag
        expr: >-
          (broker_subscription_lag_max_messages > 10000)
          and (deriv(broker_subscription_lag_max_messages[15m]) >= 0)
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: A subscription on {{ $labels.instance }} is lagging
          description: >-
            The subscription is {{ $value | humanize }} messages behind the head of its subject and is not catching up.
          runbook: docs/operations/runbooks/consumers.md#subscriber-lag

  # Only the leader of a shard reports its groups. max_over_time bridges the gap until a new leader has counted them.
  - name: raftbroker-groups
    rules:
      # Uses message age rather than the settlement rate: one subject may be stuck while all others make progress. With
      # the default settings, a message that always fails becomes a dead letter after about 9 minutes.
      - alert: RaftBrokerGroupStandsStill
        expr: >-
          (max by (namespace, job, group) (max_over_time(broker_group_oldest_age_seconds[3m])) > 15 * 60)
          unless (max by (namespace, job, group) (max_over_time(broker_group_paused[3m])) == 1)
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: Group {{ $labels.group }} of {{ $labels.job }} is stalled
          description: Its oldest message has been due for {{ $value | humanizeDuration }}, and the group is not paused.
          runbook: docs/operations/runbooks/consumers.md#consumer-group-stalled
      # Uses the count rather than its increase: a new series has no increase, and each dead letter needs a decision.
      - alert: RaftBrokerGroupHasDeadLetters
        expr: sum by (namespace, job, group) (max by (namespace, job, group, shard) (max_over_time(broker_group_dead_letters[3m]))) > 0
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: Group {{ $labels.group }} of {{ $labels.job }} has dead letters
          description: "Dead letters waiting to be resent or dropped: {{ $value | humanize }}."
          runbook: docs/operations/runbooks/consumers.md#dead-letters
      # Avoids increase(): the count moves to another instance with the leader, and a new series has no increase. The
      # alert waits longer than 3 minutes, because a recreated group counts from 0.
      - alert: RaftBrokerGroupLosesMessages
        expr: >-
          sum by (namespace, job, group) (
            max by (namespace, job, group, shard) (max_over_time(broker_group_removed_messages_total[3m]))
            - min by (namespace, job, group, shard) (min_over_time(broker_group_removed_messages_total[1h]))
          ) > 0
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: Group {{ $labels.group }} of {{ $labels.job }} is losing messages
          description: "Messages that were removed in the last hour before the group had settled them: {{ $value | humanize }}."
          runbook: docs/operations/runbooks/consumers.md#messages-removed-before-processing

  - name: raftbroker-disk-and-archive
    rules:
      # The second condition is the sizing rule: a fifth of the disk stays free for the Raft log and for compactions.
      - alert: RaftBrokerDiskFills
        expr: >-
          max by (namespace, job, instance) (
            job_instance:broker_disk_free_bytes:ratio < 0.5
            and predict_linear(broker_disk_free_bytes[6h], 24 * 3600) < broker_disk_reserve_bytes
          )
          or sum by (namespace, job, instance) (broker_store_bytes)
          > on (namespace, job, instance) (broker_disk_free_bytes - broker_disk_reserve_bytes) * 4
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: The disk of {{ $labels.instance }} needs more space
          description: >-
            At the rate of the last six hours, the disk will be full within a day, or its stores occupy more than
            four fifths of it.
          runbook: docs/operations/runbooks/storage.md#low-disk-headroom
      - alert: RaftBrokerDiskAlmostFull
        expr: job_instance:broker_disk_free_bytes:ratio < 0.1
        for: 5m
        labels:
          severity: page
        annotations:
          summary: The disk of {{ $labels.instance }} is almost full
          description: >-
            {{ $value | humanizePercentage }} of the disk is free above the reserve. Publishes are rejected once the
            reserve is reached.
          runbook: docs/operations/runbooks/storage.md#disk-full
      - alert: RaftBrokerArchiveLostMessages
        expr: max by (namespace, job) (broker_archive_lost_messages) > 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: Cassandra is not returning archived messages of {{ $labels.job }}
          description: >-
            Reads of these messages fail, and groups are blocked. Run brokerctl storage check to list the messages.
          runbook: docs/operations/databases.md#lost-messages
      # 1 GiB is an eighth of the default of archive.maxBacklogBytes.
      - alert: RaftBrokerArchiveFails
        expr: >-
          sum by (namespace, job) (increase(broker_archive_failures_total[5m])) > 0
          or (job:broker_archive_backlog_bytes:max > 1024 ^ 3 and deriv(job:broker_archive_backlog_bytes:max[30m]) > 0)
          or max by (namespace, job) (broker_archive_under_replicated) > 0
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: The databases of {{ $labels.job }} need attention
          description: >-
            Archiving fails or falls behind, or the keyspace is under-replicated, so the disks will fill up. Run
            brokerctl cluster to see the reason.
          runbook: docs/operations/runbooks/storage.md#archive-backlog-growing

  - name: raftbroker-jvm
    rules:
      # Heap usage after a full GC. Usage before a GC is not meaningful.
      - alert: RaftBrokerHeapFull
        expr: >-
          max by (namespace, job, instance) (
            jvm_gc_live_data_size_bytes{job=~"raftbroker.*"} / jvm_gc_max_data_size_bytes{job=~"raftbroker.*"}
          ) > 0.9
          or job_instance:jvm_gc_pause_seconds:ratio5m > 0.1
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: The heap of {{ $labels.instance }} is full
          description: >-
            More than 90% of the heap is in use after a full GC, or GC pauses take more than 10% of the time. If
            memory runs out, the node exits.
          runbook: docs/operations/runbooks/nodes.md#memory-pressure
      - alert: RaftBrokerFilesRunOut
        expr: process_files_open_files{job=~"raftbroker.*"} / process_files_max_files{job=~"raftbroker.*"} > 0.8
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: Node {{ $labels.instance }} is running out of file descriptors
          description: "{{ $value | humanizePercentage }} of the file descriptor limit is in use."
          runbook: docs/operations/runbooks/nodes.md#too-many-open-files
