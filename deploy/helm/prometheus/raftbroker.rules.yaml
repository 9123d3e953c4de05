# Recording and alert rules for RaftBroker. docs/operations/monitoring.md explains what they need and what each alert means.
# raftbroker.rules.test.yaml tests when each alert fires, and when it does not.
#
# Each cluster has its own scrape job, whose name begins with "raftbroker". Metrics that other programs also export (up,
# jvm_…, process_…) are read from these jobs only.
#
# severity: page    act now, even at night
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
      # The fraction of the disk that is still available for publishes.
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
      # The number of entries committed a minute ago that a replica still lacks. Not compared with the current index,
      # because nodes are scraped at different times: a healthy replica would seem to be seconds behind.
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
          summary: Prometheus is not scraping any RaftBroker node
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
            {{ $labels.instance }} of {{ $labels.job }} is not responding at /metrics. If its process has exited, its
            shards cannot tolerate another replica failure.
          runbook: docs/operations/runbooks/nodes.md#node-down
      - alert: RaftBrokerNodeRestarts
        expr: changes(process_start_time_seconds{job=~"raftbroker.*"}[1h]) > 2
        for: 1m
        labels:
          severity: ticket
        annotations:
          summary: RaftBroker node {{ $labels.instance }} is crash looping
          description: The node has started {{ $value }} times in the last hour.
          runbook: docs/operations/runbooks/nodes.md#crash-loop
      # Aggregated, because the condition moves with the shard's leader.
      - alert: RaftBrokerUnderReplicated
        expr: max by (job) (max_over_time(broker_condition{type="UNDER_REPLICATED"}[2m])) > 0
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: Shards of {{ $labels.job }} are under-replicated
          description: A shard has fewer replicas in service than the replication factor.
          runbook: docs/operations/runbooks/replication.md#shard-under-replicated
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
          summary: Members of {{ $labels.job }} are not being scraped
          description: A node reports {{ $value }} members that are up, but Prometheus has fewer targets.
          runbook: docs/operations/runbooks/nodes.md#missing-scrape-targets
      # Longer than a rolling upgrade takes.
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
          summary: Background task {{ $labels.task }} is failing or stuck on {{ $labels.instance }}
          description: Run brokerctl cluster to see the shard and the last error.
          runbook: docs/operations/runbooks/nodes.md#background-task-failing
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
          description: Once the certificate expires, neither clients nor peers can connect to the node.
          runbook: docs/operations/runbooks/nodes.md#certificate-expiring
      - alert: RaftBrokerBackupOld
        expr: time() - max by (job) (broker_backup_timestamp_seconds > 0) > 26 * 3600
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: The latest backup of {{ $labels.job }} is older than a day
          description: If all disks fail, all data written since that backup will be lost.
          runbook: docs/operations/runbooks/storage.md#backup-missing-or-stale
      - alert: RaftBrokerNoBackup
        expr: max by (job) (broker_backup_timestamp_seconds) == 0
        for: 26h
        labels:
          severity: ticket
        annotations:
          summary: No backup of {{ $labels.job }} has ever succeeded
          description: An accidental purge cannot be undone.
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
          description: No messages are being removed, so the disks will fill up.
          runbook: docs/operations/runbooks/storage.md#retention-paused
      - alert: RaftBrokerVersionSkew
        expr: count by (job) (count by (job, version) (broker_build_info)) > 1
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
        expr: job_shard:broker_shard_leader_known:max == 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: Shard {{ $labels.shard }} of {{ $labels.job }} has no leader
          description: No replica reports a leader. Publishes to the shard block, then fail with NO_QUORUM.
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
          description: >-
            Other nodes know the leader. This node cannot reach it or was not notified, so its publishes to the shard
            are blocked.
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
          (job_instance_shard:broker_shard_commit_index:behind1m > 0)
          unless on (job, instance, shard) (broker_shard_problem == 1)
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: The replica of shard {{ $labels.shard }} on {{ $labels.instance }} is lagging
          description: The replica is more than a minute behind and is missing {{ $value | humanize }} log entries.
          runbook: docs/operations/runbooks/replication.md#replica-lag
      # A rolling restart causes two elections for each node that led the shard.
      - alert: RaftBrokerElectionsTooOften
        expr: job_shard:broker_shard_term:rise15m > 6
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: Shard {{ $labels.shard }} of {{ $labels.job }} has frequent leader elections
          description: The Raft term has increased by {{ $value }} in 15 minutes. Publishes block during each election.
          runbook: docs/operations/runbooks/replication.md#frequent-leader-elections
      - alert: RaftBrokerLeadersUnbalanced
        expr: max by (job) (job_instance:broker_shard_leader:sum) - min by (job) (job_instance:broker_shard_leader:sum) > 1
        for: 30m
        labels:
          severity: ticket
        annotations:
          summary: Shard leadership in {{ $labels.job }} is unbalanced
          description: >-
            One node leads {{ $value }} more shards than another. Automatic leader balancing has not corrected this for
            30 minutes.
          runbook: docs/operations/runbooks/replication.md#leader-imbalance
      # The mean number of large entries in flight, from 0 to 3. The sum follows the leader from node to node.
      - alert: RaftBrokerLeaderBusy
        expr: sum by (job, shard) (rate(broker_shard_busy_seconds_total[5m])) > 0.5
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: The leader of shard {{ $labels.shard }} of {{ $labels.job }} is near capacity
          description: >-
            Its log entries have reached at least half of the maximum size. Under more load, publishes will queue.
          runbook: docs/operations/runbooks/performance.md#leader-overloaded

  - name: raftbroker-clients
    rules:
      # Requires at least 30 publishes within the five minutes. With fewer, a single slow publish would determine the
      # percentile.
      - alert: RaftBrokerPublishSlow
        expr: >-
          job:broker_publish_duration_seconds:p99_5m > 0.5
          and on (job) job:broker_publish_duration_seconds_count:rate5m > 0.1
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: Publish latency in {{ $labels.job }} is high
          description: The p99 publish latency is {{ $value | humanizeDuration }}.
          runbook: docs/operations/runbooks/performance.md#high-publish-latency
      - alert: RaftBrokerPublishVerySlow
        expr: >-
          job:broker_publish_duration_seconds:p99_5m > 2.5
          and on (job) job:broker_publish_duration_seconds_count:rate5m > 0.1
        for: 5m
        labels:
          severity: page
        annotations:
          summary: Publish latency in {{ $labels.job }} is very high
          description: The p99 publish latency is {{ $value | humanizeDuration }}, and clients are timing out.
          runbook: docs/operations/runbooks/performance.md#high-publish-latency
      # Only reasons that indicate a cluster problem rather than a bad request.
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
          summary: "{{ $labels.job }} is rejecting requests: {{ $labels.reason }}"
          description: >-
            {{ $value | humanize }} requests per second are rejected. See docs/reference/errors.md for the reason.
          runbook: docs/operations/runbooks/requests.md#requests-rejected
      - alert: RaftBrokerTooManyPending
        expr: sum by (job) (max_over_time(broker_publishes_waiting[2m])) > 0
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: Publishers are sending faster than {{ $labels.job }} can accept
          description: "{{ $value | humanize }} publish requests are held back by flow control."
          runbook: docs/operations/runbooks/performance.md#too-many-pending-publishes
      # An error counter first appears with its first error, which increase() does not count.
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
          summary: Node {{ $labels.instance }} is failing {{ $labels.method }} calls with INTERNAL
          description: This is a broker bug. See the node's log for the cause.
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
          summary: "Client requests to {{ $labels.job }} are being rejected: {{ $labels.reason }}"
          description: >-
            {{ $value | humanize }} requests per second are rejected, more than 5% of the published and fetched
            messages.
          runbook: docs/operations/runbooks/requests.md#invalid-client-requests
      - alert: RaftBrokerCommitsRetried
        expr: job:broker_commit_retries:rate5m > 1
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: Nodes of {{ $labels.job }} are retrying submissions frequently
          description: "{{ $value | humanize }} submissions per second are not acknowledged in time and are retried."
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
          (max by (job, group) (max_over_time(broker_group_oldest_age_seconds[3m])) > 15 * 60)
          unless (max by (job, group) (max_over_time(broker_group_paused[3m])) == 1)
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: Group {{ $labels.group }} of {{ $labels.job }} is stalled
          description: Its oldest message has been due for {{ $value | humanizeDuration }}, and the group is not paused.
          runbook: docs/operations/runbooks/consumers.md#consumer-group-stalled
      # Uses the count rather than its increase: a new series has no increase, and each dead letter needs a decision.
      - alert: RaftBrokerGroupHasDeadLetters
        expr: sum by (job, group) (max by (job, group, shard) (max_over_time(broker_group_dead_letters[3m]))) > 0
        for: 1m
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
          sum by (job, group) (
            max by (job, group, shard) (max_over_time(broker_group_removed_messages_total[3m]))
            - min by (job, group, shard) (min_over_time(broker_group_removed_messages_total[1h]))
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
      - alert: RaftBrokerDiskFills
        expr: >-
          (job_instance:broker_disk_free_bytes:ratio < 0.5)
          and (predict_linear(broker_disk_free_bytes[6h], 24 * 3600) < broker_disk_reserve_bytes)
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: The disk of {{ $labels.instance }} will be full within a day
          description: >-
            {{ $value | humanizePercentage }} of the disk is free. At the rate of the last six hours, it will be full
            within a day.
          runbook: docs/operations/runbooks/storage.md#disk-full
      # A split needs as much free space as the stores occupy. This fires at about 40 % of the disk, when the stores can
      # still grow by a quarter.
      - alert: RaftBrokerStoresOutgrowDisk
        expr: >-
          sum by (job, instance) (broker_store_bytes)
          > on (job, instance) (broker_disk_free_bytes - broker_disk_reserve_bytes) * 2 / 3
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: The shards on {{ $labels.instance }} are getting too large for its disk
          description: >-
            Their stores occupy {{ $value | humanize1024 }}B. A split needs the same amount of free space, and little or
            none would be left.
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
        expr: max by (job) (broker_archive_lost_messages) > 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: Cassandra is not returning archived messages of {{ $labels.job }}
          description: >-
            Reads of these messages fail, and groups are blocked. Run brokerctl storage check to list the messages.
          runbook: docs/operations/databases.md#lost-messages
      - alert: RaftBrokerArchiveUnderReplicated
        expr: max by (job) (broker_archive_under_replicated) > 0
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: The keyspace of {{ $labels.job }} is under-replicated
          description: The nodes are not evicting messages, so their disks will fill up.
          runbook: docs/operations/databases.md#replication
      # An eighth of the default of archive.maxBacklogBytes.
      - alert: RaftBrokerArchiveBacklogGrows
        expr: (job:broker_archive_backlog_bytes:max > 1024 * 1024 * 1024) and (deriv(job:broker_archive_backlog_bytes:max[30m]) > 0)
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: The archive backlog of {{ $labels.job }} is growing
          description: >-
            A node has {{ $value | humanize1024 }}B of unarchived messages. Above archive.maxBacklogBytes, publishes are
            rejected.
          runbook: docs/operations/runbooks/storage.md#archive-backlog-growing
      - alert: RaftBrokerArchiveFails
        expr: sum by (job, instance) (increase(broker_archive_failures_total[10m])) > 0
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: Archiving is failing on node {{ $labels.instance }}
          description: >-
            {{ $value | humanize }} archiver steps failed in the last ten minutes; /readyz shows the reason.
          runbook: docs/operations/runbooks/storage.md#archive-backlog-growing

  - name: raftbroker-jvm
    rules:
      # Heap usage after a full GC. Usage before a GC is not meaningful.
      - alert: RaftBrokerHeapFull
        expr: >-
          jvm_gc_live_data_size_bytes{job=~"raftbroker.*"} / jvm_gc_max_data_size_bytes{job=~"raftbroker.*"} > 0.9
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: The heap of {{ $labels.instance }} is full
          description: >-
            {{ $value | humanizePercentage }} of the heap is in use after a full GC. If memory runs out, the node exits.
          runbook: docs/operations/runbooks/nodes.md#memory-pressure
      - alert: RaftBrokerGcTakesLong
        expr: job_instance:jvm_gc_pause_seconds:ratio5m > 0.1
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: Node {{ $labels.instance }} is spending too much time in garbage collection
          description: GC pauses take {{ $value | humanizePercentage }} of the node's time.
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
