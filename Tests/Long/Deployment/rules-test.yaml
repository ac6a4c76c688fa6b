# For `promtool test rules`: each alert is quiet just below its limit, fires, and clears. One value a minute.
rule_files: [../../../deploy/prometheus/rules.yaml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="distlog", instance="a"}', values: 1 0 1 0x4 1}
      - {series: 'up{job="other"}', values: 0x9}
    alert_rule_test:
      - {alertname: DistlogServerDown, eval_time: 4m, exp_alerts: []}
      - {alertname: DistlogServerDown, eval_time: 8m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DistlogServerDown", alertstate="firing"})', eval_time: 5m, exp_samples: [{value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'up{job="distlog", instance="a"}', values: 1x9}
      - {series: 'distlog_raft_has_leader{job="distlog", instance="a"}', values: 0x9}
      - {series: 'distlog_raft_has_leader{job="distlog", instance="b"}', values: 1x2 0x2 1}
      - {series: 'distlog_raft_has_leader{job="distlog-other"}', values: 1x9}
    alert_rule_test:
      - {alertname: DistlogNoLeader, eval_time: 3m, exp_alerts: []}
      - {alertname: DistlogNoLeader, eval_time: 6m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DistlogNoLeader", alertstate="firing"})', eval_time: 4m, exp_samples: [{value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'up{job="distlog", instance="a"}', values: 1 0x2 1}
      - {series: 'distlog_raft_has_leader{job="distlog", instance="a"}', values: 1 stale _ _ 1}
    alert_rule_test:
      - {alertname: DistlogNoLeader, eval_time: 0m, exp_alerts: []}
      - {alertname: DistlogNoLeader, eval_time: 4m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DistlogNoLeader", alertstate="firing"})', eval_time: 2m, exp_samples: [{value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_raft_leader_changes_total{job="distlog", instance="a"}', values: 0x15 4x4 8x20}
    alert_rule_test:
      - {alertname: DistlogLeaderFlapping, eval_time: 20m, exp_alerts: []}
      - {alertname: DistlogLeaderFlapping, eval_time: 38m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DistlogLeaderFlapping", alertstate="firing"})', eval_time: 23m, exp_samples: [{value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_raft_peer_lag_entries{job="distlog", instance="a", peer="b"}', values: 1000x6 1001x6 0}
    alert_rule_test:
      - {alertname: DistlogFollowerBehind, eval_time: 11m, exp_alerts: []}
      - {alertname: DistlogFollowerBehind, eval_time: 14m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DistlogFollowerBehind", alertstate="firing"})', eval_time: 12m, exp_samples: [{value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_alarm{job="distlog", instance="a", kind="DISK_LOW"}', values: 1x6 stale}
    alert_rule_test:
      - {alertname: DistlogDiskLow, eval_time: 4m, exp_alerts: []}
      - {alertname: DistlogDiskLow, eval_time: 7m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DistlogDiskLow", alertstate="firing"})', eval_time: 5m, exp_samples: [{value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_storage_writes_blocked{job="distlog", instance="a"}', values: 0x1 1x1 0}
    alert_rule_test:
      - {alertname: DistlogWritesBlocked, eval_time: 2m, exp_alerts: []}
      - {alertname: DistlogWritesBlocked, eval_time: 4m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DistlogWritesBlocked", alertstate="firing"})', eval_time: 3m, exp_samples: [{value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_storage_append_duration_seconds_bucket{job="distlog", instance="a", le="0.1"}', values: 0+995x15 15825+900x15 30325+1000x9}
      - {series: 'distlog_storage_append_duration_seconds_bucket{job="distlog", instance="a", le="0.25"}', values: 0+1000x41}
      - {series: 'distlog_storage_append_duration_seconds_bucket{job="distlog", instance="a", le="+Inf"}', values: 0+1000x41}
    alert_rule_test:
      - {alertname: DistlogSlowSync, eval_time: 20m, exp_alerts: []}
      - {alertname: DistlogSlowSync, eval_time: 40m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DistlogSlowSync", alertstate="firing"})', eval_time: 30m, exp_samples: [{value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_log_crc_errors_total{job="distlog", instance="a"}', values: 0x70 1x70}
    alert_rule_test:
      - {alertname: DistlogLogDamaged, eval_time: 70m, exp_alerts: []}
      - {alertname: DistlogLogDamaged, eval_time: 135m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DistlogLogDamaged", alertstate="firing"})', eval_time: 71m, exp_samples: [{value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_log_crc_errors_total{job="distlog", instance="a"}', values: _ 1x70}
    alert_rule_test:
      - {alertname: DistlogLogDamaged, eval_time: 0m, exp_alerts: []}
      - {alertname: DistlogLogDamaged, eval_time: 65m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DistlogLogDamaged", alertstate="firing"})', eval_time: 1m, exp_samples: [{value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_alarm{job="distlog", instance="a", kind="CERTIFICATE_EXPIRES"}', values: _x11 1x8 stale}
    alert_rule_test:
      - {alertname: DistlogCertificateExpires, eval_time: 15m, exp_alerts: []}
      - {alertname: DistlogCertificateExpires, eval_time: 20m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DistlogCertificateExpires", alertstate="firing"})', eval_time: 16m, exp_samples: [{value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_group_lag_records{job="distlog", instance="a", group="g"}', values: 3x20}
      - {series: 'distlog_group_members{job="distlog", instance="a", group="g"}', values: 0x16 1}
    alert_rule_test:
      - {alertname: DistlogGroupWithoutMembers, eval_time: 14m, exp_alerts: []}
      - {alertname: DistlogGroupWithoutMembers, eval_time: 17m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DistlogGroupWithoutMembers", alertstate="firing"})', eval_time: 15m, exp_samples: [{value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_group_blocked_slots{job="distlog", instance="a", group="g"}', values: 1x6 0}
    alert_rule_test:
      - {alertname: DistlogGroupBlocked, eval_time: 4m, exp_alerts: []}
      - {alertname: DistlogGroupBlocked, eval_time: 7m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DistlogGroupBlocked", alertstate="firing"})', eval_time: 5m, exp_samples: [{value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_group_dead_letters_total{job="distlog", instance="a", group="g"}', values: 0x2 1x20}
    alert_rule_test:
      - {alertname: DistlogGroupDeadLetters, eval_time: 2m, exp_alerts: []}
      - {alertname: DistlogGroupDeadLetters, eval_time: 20m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DistlogGroupDeadLetters", alertstate="firing"})', eval_time: 3m, exp_samples: [{value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_group_lost_records{job="distlog", instance="a", group="g"}', values: 0x2 5 0x20}
    alert_rule_test:
      - {alertname: DistlogConsumerLostRecords, eval_time: 3m, exp_alerts: []}
      - {alertname: DistlogConsumerLostRecords, eval_time: 20m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DistlogConsumerLostRecords", alertstate="firing"})', eval_time: 4m, exp_samples: [{value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_cursor_lost_records{job="distlog", instance="a", cursor="c"}', values: 0x2 5 0x20}
    alert_rule_test:
      - {alertname: DistlogConsumerLostRecords, eval_time: 3m, exp_alerts: []}
      - {alertname: DistlogConsumerLostRecords, eval_time: 20m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DistlogConsumerLostRecords", alertstate="firing"})', eval_time: 4m, exp_samples: [{value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_alarm{job="distlog", instance="a", kind="CLOCK"}', values: 1x3 stale}
      - {series: 'distlog_alarm{job="distlog", instance="a", kind="DISK_LOW"}', values: 1x9}
    alert_rule_test:
      - {alertname: DistlogAlarm, eval_time: 1m, exp_alerts: []}
      - {alertname: DistlogAlarm, eval_time: 4m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DistlogAlarm", alertstate="firing"})', eval_time: 2m, exp_samples: [{value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'up{job="distlog"}', values: 1x2 stale _x3 1}
    alert_rule_test:
      - {alertname: DistlogServerDown, eval_time: 4m, exp_alerts: []}
      - {alertname: DistlogServerDown, eval_time: 7m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DistlogServerDown", alertstate="firing"})', eval_time: 5m, exp_samples: [{value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_raft_peer_last_contact_seconds{job="distlog", peer="b"}', values: 5x2 6+60x3 0}
    alert_rule_test:
      - {alertname: DistlogMemberSilent, eval_time: 4m, exp_alerts: []}
      - {alertname: DistlogMemberSilent, eval_time: 7m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="DistlogMemberSilent", alertstate="firing"})', eval_time: 5m, exp_samples: [{value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_group_missed_records_total{job="distlog", instance="a", group="g"}', values: 0x20 5x20}
    alert_rule_test:
      - {alertname: DistlogConsumerLostRecords, eval_time: 21m, exp_alerts: []}
      - {alertname: DistlogConsumerLostRecords, eval_time: 38m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertname!="DistlogServerDown", alertstate="firing"})', eval_time: 22m,
         exp_samples: [{labels: '{alertname="DistlogConsumerLostRecords"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_group_missed_records_total{job="distlog", instance="a", group="g"}', values: _ 5x20}
    alert_rule_test:
      - {alertname: DistlogConsumerLostRecords, eval_time: 1m, exp_alerts: []}
      - {alertname: DistlogConsumerLostRecords, eval_time: 17m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertname!="DistlogServerDown", alertstate="firing"})', eval_time: 2m,
         exp_samples: [{labels: '{alertname="DistlogConsumerLostRecords"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_group_dead_letters_waiting{job="distlog", instance="a", group="g"}', values: 2x61 0}
    alert_rule_test:
      - {alertname: DistlogGroupDeadLettersWaiting, eval_time: 59m, exp_alerts: []}
      - {alertname: DistlogGroupDeadLettersWaiting, eval_time: 62m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertname!="DistlogServerDown", alertstate="firing"})', eval_time: 60m,
         exp_samples: [{labels: '{alertname="DistlogGroupDeadLettersWaiting"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_alarm{job="distlog", instance="a", kind="GROUP_FAILING"}', values: 1x3 stale}
    alert_rule_test:
      - {alertname: DistlogGroupFailing, eval_time: 0m, exp_alerts: []}
      - {alertname: DistlogGroupFailing, eval_time: 4m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertname!="DistlogServerDown", alertstate="firing"})', eval_time: 3m,
         exp_samples: [{labels: '{alertname="DistlogGroupFailing"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_group_isolated_slots{job="distlog", instance="a", group="g"}', values: 4x9}
      - {series: 'distlog_group_lag_records{job="distlog", instance="a", group="g"}', values: 3x6 0}
    alert_rule_test:
      - {alertname: DistlogGroupIsolated, eval_time: 4m, exp_alerts: []}
      - {alertname: DistlogGroupIsolated, eval_time: 7m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertname!="DistlogServerDown", alertstate="firing"})', eval_time: 5m,
         exp_samples: [{labels: '{alertname="DistlogGroupIsolated"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_group_paused{job="distlog", instance="a", group="g"}', values: 1x61 0}
      - {series: 'distlog_group_lag_records{job="distlog", instance="a", group="g"}', values: 3x62}
      - {series: 'distlog_group_members{job="distlog", instance="a", group="g"}', values: 0x62}
      - {series: 'distlog_group_blocked_slots{job="distlog", instance="a", group="g"}', values: 1x62}
      - {series: 'distlog_group_isolated_slots{job="distlog", instance="a", group="g"}', values: 1x62}
    alert_rule_test:
      - {alertname: DistlogGroupPaused, eval_time: 59m, exp_alerts: []}
      - {alertname: DistlogGroupPaused, eval_time: 62m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertname!="DistlogServerDown", alertstate="firing"})', eval_time: 60m,
         exp_samples: [{labels: '{alertname="DistlogGroupPaused"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_transaction_open_seconds{job="distlog", instance="a", transaction="t%201"}', values: _ 60+60x5 stale}
      - {series: 'distlog_transaction_open_seconds{job="distlog", instance="b", transaction="t%201"}', values: _x7 420 stale}
    alert_rule_test:
      - {alertname: DistlogTransactionOpen, eval_time: 5m, exp_alerts: []}
      - alertname: DistlogTransactionOpen
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: distlog, transaction: t%201, severity: warning}
            exp_annotations:
              summary: "The transaction t%201 has been open for 7m 0s, and readers of its logs wait."
              runbook: docs/operations.md#a-transaction-stays-open
      - {alertname: DistlogTransactionOpen, eval_time: 8m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertname!="DistlogServerDown", alertstate="firing"})', eval_time: 6m,
         exp_samples: [{labels: '{alertname="DistlogTransactionOpen"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_alarm{job="distlog", instance="a", kind="BUCKET_BEHIND"}', values: 1x2 stale}
    alert_rule_test:
      - {alertname: DistlogBucketBehind, eval_time: 1m, exp_alerts: []}
      - {alertname: DistlogBucketBehind, eval_time: 3m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertname!="DistlogServerDown", alertstate="firing"})', eval_time: 2m,
         exp_samples: [{labels: '{alertname="DistlogBucketBehind"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_alarm{job="distlog", instance="a", kind="BUCKET_NOT_OWNED"}', values: 1x10 stale}
    alert_rule_test:
      - {alertname: DistlogBucketNotOwned, eval_time: 9m, exp_alerts: []}
      - {alertname: DistlogBucketNotOwned, eval_time: 11m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertname!="DistlogServerDown", alertstate="firing"})', eval_time: 10m,
         exp_samples: [{labels: '{alertname="DistlogBucketNotOwned"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_alarm{job="distlog", instance="a", kind="BUCKET_DAMAGED"}', values: 1x2 stale}
    alert_rule_test:
      - {alertname: DistlogBucketDamaged, eval_time: 1m, exp_alerts: []}
      - {alertname: DistlogBucketDamaged, eval_time: 3m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertname!="DistlogServerDown", alertstate="firing"})', eval_time: 2m,
         exp_samples: [{labels: '{alertname="DistlogBucketDamaged"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_queue_jobs{job="distlog", instance="a", queue="q", state="dead"}', values: 2x5 0}
      - {series: 'distlog_queue_jobs{job="distlog", instance="a", queue="q", state="delayed"}', values: 9x6}
    alert_rule_test:
      - {alertname: DistlogQueueDeadJobs, eval_time: 4m, exp_alerts: []}
      - {alertname: DistlogQueueDeadJobs, eval_time: 6m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertname!="DistlogServerDown", alertstate="firing"})', eval_time: 5m,
         exp_samples: [{labels: '{alertname="DistlogQueueDeadJobs"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_queue_oldest_ready_seconds{job="distlog", instance="a", queue="q"}', values: 300 301x10 300}
      - {series: 'distlog_queue_workers{job="distlog", instance="a", queue="q"}', values: 2x12}
      - {series: 'distlog_queue_jobs{job="distlog", instance="a", queue="q", state="ready"}', values: 5x12}
    alert_rule_test:
      - {alertname: DistlogQueueJobsWait, eval_time: 10m, exp_alerts: []}
      - {alertname: DistlogQueueJobsWait, eval_time: 12m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertname!="DistlogServerDown", alertstate="firing"})', eval_time: 11m,
         exp_samples: [{labels: '{alertname="DistlogQueueJobsWait"}', value: 1}]}
  # Workers crash in a loop, and are up for one minute in five. Then they stay away.
  - interval: 1m
    input_series:
      - {series: 'distlog_queue_oldest_ready_seconds{job="distlog", instance="a", queue="q"}', values: 301+60x35}
      - {series: 'distlog_queue_workers{job="distlog", instance="a", queue="q"}', values: 1 0x3 1 0x3 1 0x3 1 0x3 1 0x14}
      - {series: 'distlog_queue_jobs{job="distlog", instance="a", queue="q", state="ready"}', values: 5x35}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertname!="DistlogServerDown", alertstate="firing"})', eval_time: 10m,
         exp_samples: [{labels: '{alertname="DistlogQueueJobsWait"}', value: 1}]}
      - {expr: 'count by (alertname) (ALERTS{alertname!="DistlogServerDown", alertstate="firing"})', eval_time: 19m,
         exp_samples: [{labels: '{alertname="DistlogQueueJobsWait"}', value: 1}]}
      - {expr: 'count by (alertname) (ALERTS{alertname!="DistlogServerDown", alertstate="firing"})', eval_time: 30m,
         exp_samples: [{labels: '{alertname="DistlogQueueJobsWait"}', value: 1}]}
      - {expr: 'count by (alertname) (ALERTS{alertname!="DistlogServerDown", alertstate="firing"})', eval_time: 32m,
         exp_samples: [{labels: '{alertname="DistlogQueueWithoutWorkers"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_queue_jobs{job="distlog", instance="a", queue="q", state="ready"}', values: 5x11}
      - {series: 'distlog_queue_workers{job="distlog", instance="a", queue="q"}', values: 0x10 1}
      - {series: 'distlog_queue_oldest_ready_seconds{job="distlog", instance="a", queue="q"}', values: 900x10 0}
    alert_rule_test:
      - {alertname: DistlogQueueWithoutWorkers, eval_time: 9m, exp_alerts: []}
      - {alertname: DistlogQueueWithoutWorkers, eval_time: 11m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertname!="DistlogServerDown", alertstate="firing"})', eval_time: 10m,
         exp_samples: [{labels: '{alertname="DistlogQueueWithoutWorkers"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_queue_paused{job="distlog", instance="a", queue="q"}', values: 1x61 0}
      - {series: 'distlog_queue_jobs{job="distlog", instance="a", queue="q", state="ready"}', values: 5x62}
      - {series: 'distlog_queue_workers{job="distlog", instance="a", queue="q"}', values: 0x30 1x31}
      - {series: 'distlog_queue_oldest_ready_seconds{job="distlog", instance="a", queue="q"}', values: 900x62}
    alert_rule_test:
      - {alertname: DistlogQueuePaused, eval_time: 59m, exp_alerts: []}
      - {alertname: DistlogQueuePaused, eval_time: 62m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertname!="DistlogServerDown", alertstate="firing"})', eval_time: 60m,
         exp_samples: [{labels: '{alertname="DistlogQueuePaused"}', value: 1}]}
  # The leader changes after five minutes, and a time is skipped after ten.
  - interval: 1m
    input_series:
      - {series: 'distlog_schedule_skipped_total{job="distlog", instance="a", queue="q", schedule="s"}', values: 3x4 stale}
      - {series: 'distlog_schedule_skipped_total{job="distlog", instance="b", queue="q", schedule="s"}', values: _x5 3x4 4x65}
    alert_rule_test:
      - {alertname: DistlogScheduleSkips, eval_time: 9m, exp_alerts: []}
      - {alertname: DistlogScheduleSkips, eval_time: 72m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertname!="DistlogServerDown", alertstate="firing"})', eval_time: 10m,
         exp_samples: [{labels: '{alertname="DistlogScheduleSkips"}', value: 1}]}
  - interval: 1m
    input_series:
      - {series: 'distlog_alarm{job="distlog", instance="a", kind="QUEUE_FULL"}', values: 1x3 stale}
    alert_rule_test:
      - {alertname: DistlogQueueFull, eval_time: 0m, exp_alerts: []}
      - {alertname: DistlogQueueFull, eval_time: 4m, exp_alerts: []}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertname!="DistlogServerDown", alertstate="firing"})', eval_time: 3m,
         exp_samples: [{labels: '{alertname="DistlogQueueFull"}', value: 1}]}
