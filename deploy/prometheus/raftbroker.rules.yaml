# Recording and alert rules for RaftBroker. docs/operations/monitoring.md explains what they need and what each alert means.
# raftbroker.rules.test.yaml tests when each alert fires, and when it does not.
#
# Each cluster has its own scrape job, whose name begins with "raftbroker". Metrics that other programs also have (up, jvm_…,
# process_…) are read from these jobs only.
#
# severity: page    act now, also at night
#           ticket  act on the next working day
groups:
  # A name has three parts: the labels that remain, the metric, and the operation.
  - name: raftbroker-records
    rules:
      # Nodes
      - record: job:up:count
        expr: count by (job) (up{job=~"raftbroker.*"})
      - record: job_state:broker_members:max
        expr: max by (job, state) (broker_members)
      # The part of the disk that publishes can still use.
      - record: job_instance:broker_disk_free_bytes:ratio
        expr: clamp_min(broker_disk_free_bytes - broker_disk_reserve_bytes, 0) / broker_disk_total_bytes

      # Shards
      - record: job_instance:broker_shard_leader:sum
        expr: sum by (job, instance) (broker_shard_leader)
      - record: job_shard:broker_shard_leader:sum
        expr: sum by (job, shard) (broker_shard_leader)
      - record: job_shard:broker_shard_leader_known:max
        expr: max by (job, shard) (broker_shard_leader_known)
      - record: job_shard:broker_shard_term:max
        expr: max by (job, shard) (broker_shard_term)
      # Per shard, not per replica, because the term of a new replica jumps from 0 to the current one.
      - record: job_shard:broker_shard_term:rise15m
        expr: >-
          max_over_time(job_shard:broker_shard_term:max[15m])
          - min_over_time(job_shard:broker_shard_term:max[15m])
      - record: job_shard:broker_shard_commit_index:max
        expr: max by (job, shard) (broker_shard_commit_index)
      # How many of the entries that were committed a minute ago a replica does not have yet. Not compared with the current index,
      # because nodes are scraped at different moments: a healthy replica would seem to be seconds behind.
      - record: job_instance_shard:broker_shard_commit_index:behind1m
        expr: >-
          clamp_min(
            (job_shard:broker_shard_commit_index:max offset 1m)
            - on (job, shard) group_right () broker_shard_commit_index,
          0)
      - record: job_instance_shard:broker_shard_applied_index:behind
        expr: clamp_min(broker_shard_commit_index - broker_shard_applied_index, 0)
      - record: job_shard:broker_store_bytes:max
        expr: max by (job, shard) (broker_store_bytes)

      # Clients
      - record: job:broker_messages_published:rate5m
        expr: sum by (job) (rate(broker_messages_published_total[5m]))
      - record: job:broker_publish_bytes:rate5m
        expr: sum by (job) (rate(broker_publish_bytes_total[5m]))
      - record: job:broker_messages_fetched:rate5m
        expr: sum by (job) (rate(broker_messages_fetched_total[5m]))
      - record: job:broker_messages_delivered:rate5m
        expr: sum by (job) (rate(broker_messages_delivered_total[5m]))
      - record: job:broker_publish_duration_seconds_count:rate5m
        expr: sum by (job) (rate(broker_publish_duration_seconds_count[5m]))
      - record: job:broker_publish_duration_seconds:p50_5m
        expr: histogram_quantile(0.5, sum by (job, le) (rate(broker_publish_duration_seconds_bucket[5m])))
      - record: job:broker_publish_duration_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (job, le) (rate(broker_publish_duration_seconds_bucket[5m])))
      - record: job_instance:broker_publish_duration_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(broker_publish_duration_seconds_bucket[5m])))
      - record: job:broker_fetch_duration_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (job, le) (rate(broker_fetch_duration_seconds_bucket[5m])))
      - record: job:broker_commit_duration_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (job, le) (rate(broker_commit_duration_seconds_bucket[5m])))
      - record: job:broker_commit_batch_messages:mean5m
        expr: >-
          sum by (job) (rate(broker_commit_batch_messages_sum[5m]))
          / sum by (job) (rate(broker_commit_batch_messages_count[5m]))
      - record: job:broker_commit_retries:rate5m
        expr: sum by (job) (rate(broker_commit_retries_total[5m]))
      # Includes errors sent to other nodes, so a forwarded call may count on both nodes.
      - record: job_code_reason:broker_errors:rate5m
        expr: sum by (job, code, reason) (rate(broker_errors_total[5m]))
      - record: job:broker_subscriptions:sum
        expr: sum by (job) (broker_subscriptions)
      - record: job:broker_subscription_lag_messages:sum
        expr: sum by (job) (broker_subscription_lag_messages)

      # Archive. Each replica holds the whole archive backlog of its shard. archive.maxBacklogBytes limits the sum on each node.
      - record: job:broker_archive_backlog_bytes:max
        expr: max by (job) (sum by (job, instance) (broker_archive_backlog_bytes))
      - record: job:broker_messages_archived:rate5m
        expr: sum by (job) (rate(broker_messages_archived_total[5m]))
      - record: job:broker_archive_step_duration_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (job, le) (rate(broker_archive_step_duration_seconds_bucket[5m])))

      # JVM
      # A pool without its own limit reports -1.
      - record: job_instance:jvm_heap_used_bytes:ratio
        expr: >-
          sum by (job, instance) (jvm_memory_used_bytes{job=~"raftbroker.*", area="heap"})
          / sum by (job, instance) (jvm_memory_max_bytes{job=~"raftbroker.*", area="heap"} > 0)
      - record: job_instance:jvm_gc_pause_seconds:ratio5m
        expr: sum by (job, instance) (rate(jvm_gc_pause_seconds_sum{job=~"raftbroker.*"}[5m]))

  - name: raftbroker-nodes
    rules:
      - alert: RaftBrokerNotScraped
        expr: absent(up{job=~"raftbroker.*"})
        for: 10m
        labels:
          severity: page
        annotations:
          summary: Prometheus scrapes no RaftBroker node
          description: No target has a job whose name begins with "raftbroker". None of the other alerts can fire.
          runbook: docs/operations/runbooks/nodes.md#missing-scrape-targets
      # Longer than a restart takes.
      - alert: RaftBrokerNodeDown
        expr: up{job=~"raftbroker.*"} == 0
        for: 5m
        labels:
          severity: page
        annotations:
          summary: RaftBroker node {{ $labels.instance }} is down
          description: >-
            {{ $labels.instance }} of {{ $labels.job }} does not answer at /metrics. If its process has ended, its
            shards cannot lose another replica.
          runbook: docs/operations/runbooks/nodes.md#node-down
      - alert: RaftBrokerNodeRestarts
        expr: changes(process_start_time_seconds{job=~"raftbroker.*"}[1h]) > 2
        for: 1m
        labels:
          severity: ticket
        annotations:
          summary: RaftBroker node {{ $labels.instance }} restarts repeatedly
          description: It was started {{ $value }} times within an hour.
          runbook: docs/operations/runbooks/nodes.md#crash-loop
      - alert: RaftBrokerMemberFailed
        expr: job_state:broker_members:max{state="failed"} > 0
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: Members of {{ $labels.job }} have failed
          description: A node reports {{ $value }} failed members. They were killed, or the node cannot reach them.
          runbook: docs/operations/runbooks/nodes.md#node-down
      - alert: RaftBrokerTargetsMissing
        expr: job_state:broker_members:max{state="up"} > on (job) job:up:count
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: Members of {{ $labels.job }} are not scraped
          description: A node reports {{ $value }} members that are up, but Prometheus has fewer targets.
          runbook: docs/operations/runbooks/nodes.md#missing-scrape-targets
      # Longer than an upgrade takes, one node after the other.
      - alert: RaftBrokerClockWrong
        expr: broker_clock_skew_seconds != 0
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: The clock of {{ $labels.instance }} is wrong
          description: It differs by {{ $value | humanizeDuration }} from the cluster time, which the node uses instead.
          runbook: docs/operations/runbooks/nodes.md#clock-skew
      - alert: RaftBrokerTaskFailing
        expr: broker_task_problem == 1
        for: 3m
        labels:
          severity: ticket
        annotations:
          summary: Background task {{ $labels.task }} is failing or stuck on {{ $labels.instance }}
          description: Run brokerctl cluster to see the shard and the last error.
          runbook: docs/operations/runbooks/nodes.md#background-task-failing
      - alert: RaftBrokerClusterIdsDiffer
        expr: broker_foreign_nodes > 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: Nodes with another cluster ID are contacting {{ $labels.instance }}
          description: Two clusters share one name, and may assign the same message IDs.
          runbook: docs/operations/runbooks/nodes.md#cluster-id-mismatch
      - alert: RaftBrokerClocksJumped
        expr: quantile by (job) (0.5, broker_clock_skew_seconds) > 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: Most clocks of {{ $labels.job }} have jumped forward
          description: Unless they are corrected within 15 minutes of the jump, the cluster adopts their time, and messages expire accordingly.
          runbook: docs/operations/runbooks/nodes.md#clock-skew
      - alert: RaftBrokerCertificateExpiring
        expr: broker_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: The certificate of {{ $labels.instance }} expires within a week
          description: Afterwards, neither clients nor other nodes can connect to it.
          runbook: docs/operations/runbooks/nodes.md#certificate-expiring
      - alert: RaftBrokerBackupOld
        expr: time() - max by (job) (broker_backup_timestamp_seconds > 0) > 26 * 3600
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: The latest backup of {{ $labels.job }} is older than a day
          description: The loss of all disks would lose everything since then.
          runbook: docs/operations/runbooks/storage.md#backup-missing-or-stale
      - alert: RaftBrokerNoBackup
        expr: max by (job) (broker_backup_timestamp_seconds) == 0
        for: 26h
        labels:
          severity: ticket
        annotations:
          summary: No backup of {{ $labels.job }} has ever succeeded
          description: A mistaken purge cannot be undone.
          runbook: docs/operations/runbooks/storage.md#backup-missing-or-stale
      - alert: RaftBrokerInt32IdsRunningOut
        expr: max by (job) (increase(broker_int32_limit_warnings_total[1d])) > 0
        for: 1m
        labels:
          severity: ticket
        annotations:
          summary: A subject of {{ $labels.job }} has used three quarters of the int32 IDs
          description: Clients of the original contract receive wrong IDs beyond 2,147,483,647.
          runbook: docs/operations/runbooks/requests.md#int32-id-exhaustion
      - alert: RaftBrokerRetentionPaused
        expr: max by (job) (broker_retention_paused) > 0
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: Retention of {{ $labels.job }} is still paused after a recovery
          description: No messages are removed, so the disks fill up.
          runbook: docs/operations/runbooks/storage.md#retention-paused
      - alert: RaftBrokerVersionSkew
        expr: count by (job) (count by (job, version) (broker_build_info)) > 1
        for: 2h
        labels:
          severity: ticket
        annotations:
          summary: Nodes of {{ $labels.job }} run different versions
          description: The nodes run {{ $value }} versions. This is normal only during an upgrade.
          runbook: docs/operations/runbooks/nodes.md#version-skew

  - name: raftbroker-shards
    rules:
      # An election takes seconds. Uses what the replicas report, because Prometheus may not reach a healthy leader.
      - alert: RaftBrokerShardWithoutLeader
        expr: job_shard:broker_shard_leader_known:max == 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: Shard {{ $labels.shard }} of {{ $labels.job }} has no leader
          description: No replica knows a leader. Publishes to the shard wait, then fail with NO_QUORUM.
          runbook: docs/operations/runbooks/replication.md#shard-has-no-leader
      - alert: RaftBrokerLeaderUnknown
        expr: >-
          (broker_shard_leader_known == 0)
          unless on (job, instance, shard) (broker_shard_problem == 1)
          unless on (job, shard) (job_shard:broker_shard_leader_known:max == 0)
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: Node {{ $labels.instance }} does not know the leader of shard {{ $labels.shard }}
          description: Other nodes know it. This node cannot reach the leader or was not informed. Its publishes to the shard wait.
          runbook: docs/operations/runbooks/replication.md#shard-has-no-leader
      # A replica usually recovers by itself within ten minutes.
      - alert: RaftBrokerReplicaOutOfService
        expr: broker_shard_problem == 1
        for: 10m
        labels:
          severity: page
        annotations:
          summary: The replica of shard {{ $labels.shard }} on {{ $labels.instance }} is out of service
          description: /readyz of the node shows the reason. Until the replica is back, the shard cannot lose another one.
          runbook: docs/operations/runbooks/replication.md#replica-out-of-service
      - alert: RaftBrokerReplicaLags
        expr: >-
          (job_instance_shard:broker_shard_commit_index:behind1m > 0)
          unless on (job, instance, shard) (broker_shard_problem == 1)
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: The replica of shard {{ $labels.shard }} on {{ $labels.instance }} lags
          description: It is more than a minute behind and lacks {{ $value | humanize }} log entries.
          runbook: docs/operations/runbooks/replication.md#replica-lag
      # A rolling restart causes two elections for each node that led the shard.
      - alert: RaftBrokerElectionsTooOften
        expr: job_shard:broker_shard_term:rise15m > 6
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: Shard {{ $labels.shard }} of {{ $labels.job }} elects leaders too often
          description: Its term has risen by {{ $value }} within 15 minutes. Publishes wait during each election.
          runbook: docs/operations/runbooks/replication.md#frequent-leader-elections
      - alert: RaftBrokerLeadersUnbalanced
        expr: max by (job) (job_instance:broker_shard_leader:sum) - min by (job) (job_instance:broker_shard_leader:sum) > 1
        for: 30m
        labels:
          severity: ticket
        annotations:
          summary: One node of {{ $labels.job }} leads more shards than another
          description: It leads {{ $value }} more. The nodes should spread leaders automatically, but have not done so for half an hour.
          runbook: docs/operations/runbooks/replication.md#leader-imbalance
      # The mean number of large entries in flight, from 0 to 3. The sum follows the leader from node to node.
      - alert: RaftBrokerLeaderBusy
        expr: sum by (job, shard) (rate(broker_shard_busy_seconds_total[5m])) > 0.5
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: The leader of shard {{ $labels.shard }} of {{ $labels.job }} is near its limit
          description: Its log entries have grown to half of their largest size or more. With more load, publishes will queue.
          runbook: docs/operations/runbooks/performance.md#leader-overloaded

  - name: raftbroker-clients
    rules:
      # Requires at least 30 publishes within the five minutes. With fewer, a single slow one would set the percentile.
      - alert: RaftBrokerPublishSlow
        expr: >-
          job:broker_publish_duration_seconds:p99_5m > 0.5
          and on (job) job:broker_publish_duration_seconds_count:rate5m > 0.1
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: Publishing to {{ $labels.job }} is slow
          description: One of a hundred publishes takes longer than {{ $value | humanizeDuration }}.
          runbook: docs/operations/runbooks/performance.md#high-publish-latency
      - alert: RaftBrokerPublishVerySlow
        expr: >-
          job:broker_publish_duration_seconds:p99_5m > 2.5
          and on (job) job:broker_publish_duration_seconds_count:rate5m > 0.1
        for: 5m
        labels:
          severity: page
        annotations:
          summary: Publishing to {{ $labels.job }} is very slow
          description: One of a hundred publishes takes longer than {{ $value | humanizeDuration }}, and clients time out.
          runbook: docs/operations/runbooks/performance.md#high-publish-latency
      # Only reasons that mean a problem of the cluster, not of the request.
      - alert: RaftBrokerRequestsRefused
        expr: >-
          sum by (job, reason) (
            job_code_reason:broker_errors:rate5m{
              reason=~"NO_QUORUM|TIMED_OUT|REPLICA_UNAVAILABLE|DISK_FULL|ARCHIVE_BACKLOG_FULL|ARCHIVE_UNAVAILABLE|ARCHIVE_NOT_OPEN"}
          ) > 0.1
        for: 5m
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.job }} refuses requests: {{ $labels.reason }}"
          description: "{{ $value | humanize }} per second. docs/reference/errors.md explains the reason."
          runbook: docs/operations/runbooks/requests.md#requests-rejected
      - alert: RaftBrokerTooManyPending
        expr: sum by (job) (job_code_reason:broker_errors:rate5m{reason="TOO_MANY_PENDING"}) > 1
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: Publishers send faster than {{ $labels.job }} accepts
          description: "{{ $value | humanize }} messages per second are refused with TOO_MANY_PENDING."
          runbook: docs/operations/runbooks/performance.md#too-many-pending-publishes
      # A counter of errors first appears with its first error, which increase() does not count.
      - alert: RaftBrokerInternalErrors
        expr: >-
          sum by (job, instance, method) (
            broker_errors_total{code="INTERNAL"} unless (broker_errors_total{code="INTERNAL"} offset 15m)
            or increase(broker_errors_total{code="INTERNAL"}[15m])
          ) > 0
        for: 1m
        labels:
          severity: ticket
        annotations:
          summary: Node {{ $labels.instance }} answers {{ $labels.method }} with INTERNAL
          description: This is a defect of the broker. The node's log has the cause.
          runbook: docs/operations/runbooks/requests.md#internal-errors
      - alert: RaftBrokerClientsRefused
        expr: >-
          (sum by (job, reason) (job_code_reason:broker_errors:rate5m{code=~"INVALID_ARGUMENT|PERMISSION_DENIED"}) > 0.1)
          > on (job) group_left ()
          0.05 * (job:broker_messages_published:rate5m + job:broker_messages_fetched:rate5m)
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: "Clients of {{ $labels.job }} send requests that are refused: {{ $labels.reason }}"
          description: "{{ $value | humanize }} per second, more than 5% of the published and fetched messages."
          runbook: docs/operations/runbooks/requests.md#invalid-client-requests
      - alert: RaftBrokerCommitsRetried
        expr: job:broker_commit_retries:rate5m > 1
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: Nodes of {{ $labels.job }} repeat submissions often
          description: "{{ $value | humanize }} submissions per second are not acknowledged in time and are sent again."
          runbook: docs/operations/runbooks/performance.md#high-publish-latency
      # A subscription that reads old messages is far behind, too, but it catches up.
      - alert: RaftBrokerSubscriptionsLag
        expr: >-
          (broker_subscription_lag_max_messages > 10000)
          and (deriv(broker_subscription_lag_max_messages[15m]) >= 0)
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: A subscription at {{ $labels.instance }} does not keep up
          description: It is {{ $value | humanize }} messages behind the head of its subject, and does not catch up.
          runbook: docs/operations/runbooks/consumers.md#subscriber-lag

  # Only the leader of a shard reports its groups. max_over_time bridges the gap until a new leader has counted them.
  - name: raftbroker-groups
    rules:
      # The age, not the rate of settled messages: one subject may be stuck while all others flow. With the default settings, a message
      # that always fails becomes a dead letter after about 9 minutes.
      - alert: RaftBrokerGroupStandsStill
        expr: >-
          (max by (job, group) (max_over_time(broker_group_oldest_age_seconds[3m])) > 15 * 60)
          unless (max by (job, group) (max_over_time(broker_group_paused[3m])) == 1)
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: Group {{ $labels.group }} of {{ $labels.job }} stands still
          description: Its oldest message has been due for {{ $value | humanizeDuration }}, and the group is not paused.
          runbook: docs/operations/runbooks/consumers.md#consumer-group-stalled
      # The number, not its increase: a new series has no increase, and each dead letter needs a decision.
      - alert: RaftBrokerGroupHasDeadLetters
        expr: sum by (job, group) (max by (job, group, shard) (max_over_time(broker_group_dead_letters[3m]))) > 0
        for: 1m
        labels:
          severity: ticket
        annotations:
          summary: Group {{ $labels.group }} of {{ $labels.job }} has dead letters
          description: "Dead letters that wait to be resent or dropped: {{ $value | humanize }}."
          runbook: docs/operations/runbooks/consumers.md#dead-letters
      # Not increase(): the count moves to another instance with the leader, and a new series has no increase. It waits for longer than
      # 3 minutes, because a group that is created again counts from 0.
      - alert: RaftBrokerGroupLosesMessages
        expr: >-
          sum by (job, group) (
            max by (job, group, shard) (max_over_time(broker_group_removed_messages_total[3m]))
            - min by (job, group, shard) (min_over_time(broker_group_removed_messages_total[1h]))
          ) > 0
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: Group {{ $labels.group }} of {{ $labels.job }} loses messages
          description: "Messages that were removed in the last hour before the group had settled them: {{ $value | humanize }}."
          runbook: docs/operations/runbooks/consumers.md#messages-removed-before-processing

  - name: raftbroker-disk-and-archive
    rules:
      - alert: RaftBrokerDiskFills
        expr: >-
          (job_instance:broker_disk_free_bytes:ratio < 0.5)
          and (predict_linear(broker_disk_free_bytes[6h], 24 * 3600) < broker_disk_reserve_bytes)
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: The disk of {{ $labels.instance }} will be full within a day
          description: "{{ $value | humanizePercentage }} are free. At the rate of the last six hours, it will be full within a day."
          runbook: docs/operations/runbooks/storage.md#disk-full
      # A split needs as much free space as the stores have. This fires at about 40 % of the disk, and they can grow by a quarter more.
      - alert: RaftBrokerStoresOutgrowDisk
        expr: >-
          sum by (job, instance) (broker_store_bytes)
          > on (job, instance) (broker_disk_free_bytes - broker_disk_reserve_bytes) * 2 / 3
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: The shards on {{ $labels.instance }} are getting too large for its disk
          description: Their stores have {{ $value | humanize1024 }}B. A split needs as much free space, and little or none would be left.
          runbook: docs/operations/runbooks/storage.md#low-disk-headroom
      - alert: RaftBrokerDiskAlmostFull
        expr: job_instance:broker_disk_free_bytes:ratio < 0.1
        for: 5m
        labels:
          severity: page
        annotations:
          summary: The disk of {{ $labels.instance }} is almost full
          description: "{{ $value | humanizePercentage }} are free above the reserve. At the reserve, publishes are refused."
          runbook: docs/operations/runbooks/storage.md#disk-full
      - alert: RaftBrokerArchiveLostMessages
        expr: max by (job) (broker_archive_lost_messages) > 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: Cassandra does not return archived messages of {{ $labels.job }}
          description: Reads of these messages fail, and groups wait. Run brokerctl storage check to list them.
          runbook: docs/operations/databases.md#lost-messages
      - alert: RaftBrokerArchiveUnderReplicated
        expr: max by (job) (broker_archive_under_replicated) > 0
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: The keyspace of {{ $labels.job }} keeps too few copies
          description: The nodes evict nothing, so their disks will fill.
          runbook: docs/operations/databases.md#replication
      # An eighth of the default of archive.maxBacklogBytes.
      - alert: RaftBrokerArchiveBacklogGrows
        expr: (job:broker_archive_backlog_bytes:max > 1024 * 1024 * 1024) and (deriv(job:broker_archive_backlog_bytes:max[30m]) > 0)
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: The archive backlog of {{ $labels.job }} grows
          description: >-
            {{ $value | humanize1024 }}B on a node are not archived yet. Above archive.maxBacklogBytes, publishes are refused.
          runbook: docs/operations/runbooks/storage.md#archive-backlog-growing
      - alert: RaftBrokerArchiveFails
        expr: sum by (job, instance) (increase(broker_archive_failures_total[10m])) > 0
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: Node {{ $labels.instance }} cannot archive
          description: "{{ $value | humanize }} steps of its archivers failed within ten minutes; /readyz shows the reason."
          runbook: docs/operations/runbooks/storage.md#archive-backlog-growing

  - name: raftbroker-jvm
    rules:
      # The memory in use after a full collection. The use before a collection says little.
      - alert: RaftBrokerHeapFull
        expr: >-
          jvm_gc_live_data_size_bytes{job=~"raftbroker.*"} / jvm_gc_max_data_size_bytes{job=~"raftbroker.*"} > 0.9
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: The heap of {{ $labels.instance }} is full
          description: "{{ $value | humanizePercentage }} of it are in use after a full collection. If memory runs out, the node stops."
          runbook: docs/operations/runbooks/nodes.md#memory-pressure
      - alert: RaftBrokerGcTakesLong
        expr: job_instance:jvm_gc_pause_seconds:ratio5m > 0.1
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: Node {{ $labels.instance }} pauses too long for garbage collection
          description: "Pauses take {{ $value | humanizePercentage }} of its time."
          runbook: docs/operations/runbooks/nodes.md#memory-pressure
      - alert: RaftBrokerFilesRunOut
        expr: process_files_open_files{job=~"raftbroker.*"} / process_files_max_files{job=~"raftbroker.*"} > 0.8
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: Node {{ $labels.instance }} is running out of open files
          description: "{{ $value | humanizePercentage }} of the files that the process may open are in use."
          runbook: docs/operations/runbooks/nodes.md#too-many-open-files
