# A copy of deploy/prometheus/rules.yaml for the Prometheus Operator. Add the labels that its ruleSelector asks for.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: distlog
  labels: {app.kubernetes.io/name: distlog}
spec:
  groups:
    - name: distlog
      rules:
        - record: instance:distlog_storage_append_duration_seconds:p99
          expr: histogram_quantile(0.99, rate(distlog_storage_append_duration_seconds_bucket[5m]))

        - alert: DistlogServerDown
          expr: up{job=~"distlog.*"} == 0 or absent(up{job=~"distlog.*"})
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: 'Prometheus does not reach {{ or $labels.instance "any server" }}.'
            runbook: docs/operations.md#find-out-what-is-wrong

        - alert: DistlogNoLeader
          expr: count by (namespace, job) (up{job=~"distlog.*"}) unless on (namespace, job) distlog_raft_has_leader == 1
          for: 30s
          labels: {severity: critical}
          annotations:
            summary: "No server knows a leader, so writes have stopped."
            runbook: docs/operations.md#writes-have-stopped

        - alert: DistlogLeaderFlapping
          expr: max by (namespace, job) (increase(distlog_raft_leader_changes_total[15m])) > 5
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: "The leader has changed more than five times in 15 minutes. Often a disk is slow."
            runbook: docs/operations.md#a-disk-is-slow-or-broken

        - alert: DistlogMemberSilent
          expr: max by (namespace, job, peer) (distlog_raft_peer_last_contact_seconds) > 5
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: "{{ $labels.peer }} does not answer the leader: it is down, cut off, or has lost its data folder."
            runbook: docs/operations.md#find-out-what-is-wrong

        - alert: DistlogFollowerBehind
          expr: max by (namespace, job, peer) (distlog_raft_peer_lag_entries) > 1000
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "{{ $labels.peer }} lacks more than 1,000 entries of the log."
            runbook: docs/operations.md#find-out-what-is-wrong

        - alert: DistlogDiskLow
          expr: distlog_alarm{kind="DISK_LOW"} == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "The disk of {{ $labels.instance }} has less free space than storage.low."
            runbook: docs/operations.md#a-disk-is-full

        - alert: DistlogWritesBlocked
          expr: distlog_storage_writes_blocked == 1
          for: 30s
          labels: {severity: critical}
          annotations:
            summary: "The disk of {{ $labels.instance }} is full or has failed."
            runbook: docs/operations.md#alarms

        - alert: DistlogSlowSync
          expr: instance:distlog_storage_append_duration_seconds:p99 > 0.1
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: "More than 1 % of the disk writes of {{ $labels.instance }} take over 100 ms."
            runbook: docs/operations.md#a-disk-is-slow-or-broken

        - alert: DistlogLogDamaged
          # The second part finds damage that a new server had counted before its first scrape.
          expr: increase(distlog_log_crc_errors_total[1h]) > 0 or distlog_log_crc_errors_total > 0 unless distlog_log_crc_errors_total offset 1h
          labels: {severity: critical}
          annotations:
            summary: "{{ $labels.instance }} has found damaged records. Check its disk, even if they were repaired."
            runbook: docs/operations.md#a-servers-log-is-damaged

        - alert: DistlogCertificateExpires
          expr: distlog_alarm{kind="CERTIFICATE_EXPIRES"} == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "The certificate of {{ $labels.instance }} expires soon."
            runbook: docs/operations.md#certificates

        - alert: DistlogConsumerLostRecords
          # The gauges are 0 again once a consumer has passed the gap. The last part finds a loss before a group's first scrape.
          expr: max by (namespace, job, log, cursor) (max_over_time(distlog_cursor_lost_records[15m])) > 0
            or max by (namespace, job, group) (max_over_time(distlog_group_lost_records[15m])) > 0
            or max by (namespace, job, group) (increase(distlog_group_missed_records_total[15m])) > 0
            or max by (namespace, job, group) (distlog_group_missed_records_total unless distlog_group_missed_records_total offset 15m) > 0
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: "Records{{ with $labels.log }} of {{ . }}{{ end }} were deleted before the consumer {{ $labels.cursor }}{{ $labels.group }} read them."
            runbook: docs/operations.md#limit-what-is-kept

        - alert: DistlogGroupBlocked
          expr: max by (namespace, job, group) (distlog_group_blocked_slots) > 0
            unless on (namespace, job, group) distlog_group_paused == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "Failing records block {{ $value }} slots of the group {{ $labels.group }}."
            runbook: docs/operations.md#a-group-is-blocked

        - alert: DistlogGroupWithoutMembers
          expr: min by (namespace, job, group) (distlog_group_lag_records) > 0 and max by (namespace, job, group) (distlog_group_members) == 0
            unless on (namespace, job, group) distlog_group_paused == 1
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: "The group {{ $labels.group }} has no members, and {{ $value }} records wait."
            runbook: docs/operations.md#a-group-is-blocked

        - alert: DistlogGroupDeadLetters
          expr: max by (namespace, job, group) (increase(distlog_group_dead_letters_total[15m])) > 0
          labels: {severity: warning}
          annotations:
            summary: "The group {{ $labels.group }} has moved records to its dead-letter log."
            runbook: docs/operations.md#a-group-is-blocked

        - alert: DistlogGroupDeadLettersWaiting
          expr: min by (namespace, job, group) (distlog_group_dead_letters_waiting) > 0
          for: 1h
          labels: {severity: warning}
          annotations:
            summary: "{{ $value }} dead letters of the group {{ $labels.group }} wait to be redriven or discarded."
            runbook: docs/operations.md#a-group-is-blocked

        - alert: DistlogGroupFailing
          expr: max by (namespace, job) (distlog_alarm{kind="GROUP_FAILING"}) == 1
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: "Records of a group keep failing and none succeeds. Repair or pause it: after ten minutes it gives records up."
            runbook: docs/operations.md#a-group-is-blocked

        - alert: DistlogGroupIsolated
          expr: max by (namespace, job, group) (distlog_group_isolated_slots) > 0 and min by (namespace, job, group) (distlog_group_lag_records) > 0
            unless on (namespace, job, group) distlog_group_paused == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "Workers of the group {{ $labels.group }} have died or hung, so {{ $value }} slots take one record at a time."
            runbook: docs/operations.md#a-group-is-blocked

        - alert: DistlogGroupPaused
          expr: min by (namespace, job, group) (distlog_group_paused) == 1
          for: 1h
          labels: {severity: warning}
          annotations:
            summary: "The group {{ $labels.group }} is still paused."
            runbook: docs/operations.md#a-group-is-blocked

        - alert: DistlogQueueDeadJobs
          expr: max by (namespace, job, queue) (distlog_queue_jobs{state="dead"}) > 0
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "{{ $value }} dead jobs of the queue {{ $labels.queue }} wait to be redriven or discarded."
            runbook: docs/operations.md#dead-jobs

        # Workers that crash in a loop count until DistlogQueueWithoutWorkers takes over.
        - alert: DistlogQueueJobsWait
          expr: max by (namespace, job, queue) (distlog_queue_oldest_ready_seconds) > 300
            and max by (namespace, job, queue) (max_over_time(distlog_queue_workers[11m])) > 0
            unless on (namespace, job, queue) distlog_queue_paused == 1
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: "The workers of the queue {{ $labels.queue }} are behind: a job has been due for {{ $value | humanizeDuration }}."
            runbook: docs/operations.md#jobs-wait

        - alert: DistlogQueueWithoutWorkers
          expr: max by (namespace, job, queue) (distlog_queue_jobs{state="ready"}) > 0
            and max by (namespace, job, queue) (distlog_queue_workers) == 0
            unless on (namespace, job, queue) distlog_queue_paused == 1
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: "The queue {{ $labels.queue }} has no workers, and {{ $value }} jobs wait."
            runbook: docs/operations.md#jobs-wait

        - alert: DistlogQueuePaused
          expr: max by (namespace, job, queue) (distlog_queue_paused) == 1
          for: 1h
          labels: {severity: warning}
          annotations:
            summary: "The queue {{ $labels.queue }} is still paused."
            runbook: docs/operations.md#jobs-wait

        - alert: DistlogScheduleSkips
          expr: max by (namespace, job, queue, schedule) (distlog_schedule_skipped_total)
            > min by (namespace, job, queue, schedule) (min_over_time(distlog_schedule_skipped_total[1h]))
            unless on (namespace, job, queue) distlog_queue_paused == 1
          labels: {severity: warning}
          annotations:
            summary: "The schedule {{ $labels.schedule }} of the queue {{ $labels.queue }} has skipped a time, because its last job had not finished."
            runbook: docs/operations.md#jobs-wait

        - alert: DistlogQueueFull
          expr: max by (namespace, job) (distlog_alarm{kind="QUEUE_FULL"}) == 1
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: "A queue is at or near its limit of unfinished jobs, at which producers are refused."
            runbook: docs/operations.md#a-queue-is-full

        - alert: DistlogTransactionOpen
          # Flink keeps a transaction open from one checkpoint to the next: stay above that interval.
          expr: max by (namespace, job, transaction) (distlog_transaction_open_seconds) > 300
          labels: {severity: warning}
          annotations:
            summary: "The transaction {{ $labels.transaction }} has been open for {{ $value | humanizeDuration }}, and readers of its logs wait."
            runbook: docs/operations.md#a-transaction-stays-open

        - alert: DistlogBucketBehind
          expr: max by (namespace, job) (distlog_alarm{kind="BUCKET_BEHIND"}) == 1
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: "Uploads to the bucket or deletions are late, or a server cannot read it."
            runbook: docs/operations.md#the-bucket-is-behind

        - alert: DistlogBucketNotOwned
          expr: max by (namespace, job) (distlog_alarm{kind="BUCKET_NOT_OWNED"}) == 1
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: "The cluster does not own its bucket, so it uploads nothing."
            runbook: docs/operations.md#the-bucket-is-not-owned

        - alert: DistlogBucketDamaged
          expr: max by (namespace, job) (distlog_alarm{kind="BUCKET_DAMAGED"}) == 1
          for: 2m
          labels: {severity: critical}
          annotations:
            summary: "An object of the bucket is damaged or missing, and was not rewritten."
            runbook: docs/operations.md#the-bucket-is-damaged

        - alert: DistlogAlarm
          expr: distlog_alarm{kind!~"DISK_LOW|DISK_FULL|STORAGE_FAILED|CERTIFICATE_EXPIRES|GROUP_BLOCKED|GROUP_FAILING|QUEUE_FULL|BUCKET_.*"} == 1
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: "{{ $labels.instance }} has the alarm {{ $labels.kind }}."
            runbook: docs/operations.md#alarms
