# promtool test rules alerts-test.yaml
rule_files: [alerts.yaml]

tests:
  - name: each lasting problem alerts by its severity
    interval: 1m
    input_series:
      - series: cluster_problems{job="flotilla", code="listener_missing", severity="critical"}
        values: 1+0x70
      - series: cluster_problems{job="flotilla", code="replica_leftover", severity="error"}
        values: 1+0x70
      - series: cluster_problems{job="flotilla", code="broker_rejected", severity="warning"}
        values: 1+0x70
      - series: cluster_problems{job="flotilla", code="broker_offline", severity="error"}
        values: 0+0x60 1+0x9
    promql_expr_test:
      - expr: count by (alertname, code) (ALERTS{alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="FlotillaCriticalProblem", code="listener_missing"}', value: 1}
          - {labels: '{alertname="FlotillaNotHealthy", code="replica_leftover"}', value: 1}
          - {labels: '{alertname="FlotillaWarning", code="broker_rejected"}', value: 1}

  - name: a short election pages no one, but a lost quorum does
    interval: 1m
    input_series:
      - series: metadata_leader{job="flotilla", instance="c1"}
        values: 1 0 0 0 0 0 0 0
      - series: metadata_leader{job="flotilla", instance="c2"}
        values: 0 0 1 1 0 0 0 0
    promql_expr_test:
      - expr: count(ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="FlotillaNoControllerLeader"}', value: 1}

  - name: a slow broker is named with its reason
    interval: 1m
    input_series:
      - series: broker_is_slow{job="flotilla", instance="b1", reason="disk"}
        values: 0 1 1 1
      - series: broker_is_slow{job="flotilla", instance="b1", reason="cpu"}
        values: 0 0 0 0
    promql_expr_test:
      - expr: count by (alertname, instance, reason) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="FlotillaBrokerSlow", instance="b1", reason="disk"}', value: 1}

  - name: only a disk that keeps filling, a lag that keeps growing, and our own nodes are reported
    interval: 1m
    input_series:
      - series: disk_free_bytes{job="flotilla", instance="filling"}
        values: 2000-10x60
      - series: disk_total_bytes{job="flotilla", instance="filling"}
        values: 10000+0x60
      - series: disk_free_bytes{job="flotilla", instance="steady"}
        values: 2000+0x60
      - series: disk_total_bytes{job="flotilla", instance="steady"}
        values: 10000+0x60
      - series: consumer_group_lag{job="flotilla", consumer_group="level-5", topic="t"}
        values: 2000+100x60
      - series: consumer_group_lag{job="flotilla", consumer_group="recovering", topic="t"}
        values: 9000-100x60
      - series: consumer_group_lag{job="flotilla", consumer_group="nightly", topic="t"}
        values: 2000+100x60
      - series: consumer_group_lag_seconds{job="flotilla", consumer_group="nightly", topic="t"}
        values: 60+60x60
      - series: consumer_group_findings{job="flotilla", consumer_group="slow", topic="t", code="group_falling_behind"}
        values: 1+0x60
      - series: consumer_group_findings{job="flotilla", consumer_group="burst", code="group_falling_behind"}
        values: _x45 1+0x10
      - series: consumer_group_findings{job="flotilla", consumer_group="hung", code="group_rebalance_stalled"}
        values: 1+0x60
      - series: consumer_group_findings{job="flotilla", consumer_group="late", code="group_overtaken"}
        values: _x49 1 1
      - series: up{job="something-else", instance="x"}
        values: 0+0x60
    promql_expr_test:
      - expr: count by (alertname, instance, consumer_group, topic) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples:
          - {labels: '{alertname="FlotillaDiskFilling", instance="filling"}', value: 1}
          - {labels: '{alertname="FlotillaConsumerLagGrowing", consumer_group="slow", topic="t"}', value: 1}
          - {labels: '{alertname="FlotillaConsumerLagGrowing", consumer_group="level-5", topic="t"}', value: 1}
          - {labels: '{alertname="FlotillaConsumerGroupStuck", consumer_group="hung"}', value: 1}
          - {labels: '{alertname="FlotillaConsumerGroupOvertaken", consumer_group="late"}', value: 1}

  - name: a dead consumer fires after its limit of 15 minutes, and also by the expression of 0.5.0
    interval: 1m
    input_series:
      - series: consumer_group_lag{job="flotilla", consumer_group="dead", topic="t"}
        values: 0+1200x60
      - series: consumer_group_lag_seconds{job="flotilla", consumer_group="dead", topic="t"}
        values: 0+60x60
      - series: consumer_group_findings{job="flotilla", consumer_group="dead", topic="t", code="group_falling_behind"}
        values: _x16 1+0x44
    promql_expr_test:
      - expr: count by (alertname, consumer_group) (ALERTS{alertstate="firing"})
        eval_time: 47m
        exp_samples:
          - {labels: '{alertname="FlotillaConsumerLagGrowing", consumer_group="dead"}', value: 1}
      - expr: |
          count_over_time((
            deriv(max by (job, consumer_group, topic) (consumer_group_lag{job=~"flotilla.*"})[15m:1m]) > 0
            and max by (job, consumer_group, topic) (consumer_group_lag{job=~"flotilla.*"}) > 1000)[40m:1m]) >= bool 30
        eval_time: 33m
        exp_samples:
          - {labels: '{job="flotilla", consumer_group="dead", topic="t"}', value: 1}

  - name: forwarding pages only while records keep waiting
    interval: 1m
    input_series:
      - series: forward_oldest_seconds{job="flotilla", instance="b1", topic="stalled"}
        values: 0+60x10
      - series: forward_oldest_seconds{job="flotilla", instance="b1", topic="failover"}
        values: 0 0 0 0 10 70 0 0 0 0 0
    promql_expr_test:
      - expr: count by (alertname, topic, severity) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="FlotillaForwardingStalled", topic="stalled", severity="page"}', value: 1}

  - name: the lag of a share group is summed over the brokers
    interval: 1m
    input_series:
      - series: share_group_lag{job="flotilla", instance="b1", group="slow", topic="t"}
        values: 600+1x60
      - series: share_group_lag{job="flotilla", instance="b2", group="slow", topic="t"}
        values: 600+1x60
      - series: share_group_lag{job="flotilla", instance="b1", group="recovering", topic="t"}
        values: 2000+10x60
      - series: share_group_lag{job="flotilla", instance="b2", group="recovering", topic="t"}
        values: 9000-100x60
    promql_expr_test:
      - expr: count by (alertname, group) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples:
          - {labels: '{alertname="FlotillaShareLagGrowing", group="slow"}', value: 1}

  - name: one old message is reported, in whichever partition it waits
    interval: 1m
    input_series:
      - series: queue_oldest_message_age_seconds{job="flotilla", instance="b1", group="stuck.sqs", topic="stuck"}
        values: 3000+60x30
      - series: queue_oldest_message_age_seconds{job="flotilla", instance="b1", group="dead.sqs", topic="dead"}
        values: 3000+60x30
      - series: dead_letter_topic_info{job="flotilla", instance="b2", group="stuck.sqs", topic="dead"}
        values: 1+0x30
      - series: queue_oldest_message_age_seconds{job="flotilla", instance="b2", group="stuck.sqs", topic="stuck"}
        values: 0+0x30
      - series: queue_oldest_message_age_seconds{job="flotilla", instance="b1", group="busy.sqs", topic="busy"}
        values: 2000+0x30
      - series: queue_oldest_message_age_seconds{job="flotilla", instance="b2", group="busy.sqs", topic="busy"}
        values: 2000+0x30
    promql_expr_test:
      - expr: count(ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: []
      - expr: count by (alertname, topic) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="FlotillaQueueMessageOld", topic="stuck"}', value: 1}

  - name: one record that is given up is reported for an hour
    interval: 1m
    input_series:
      - series: share_records_expired_total{job="flotilla", group="g", topic="expired"}
        values: 0 0 1+0x70
      - series: share_records_discarded_total{job="flotilla", group="g", topic="discarded"}
        values: 0 0 1+0x70
      - series: dead_letters_total{job="flotilla", group="g", topic="dead", reason="rejected"}
        values: 0 0 1+0x70
      - series: staged_finished_total{job="flotilla", topic="undecided", outcome="expired"}
        values: 0 0 1+0x70
      - series: staged_finished_total{job="flotilla", topic="healthy", outcome="delivered"}
        values: 0+100x72
    promql_expr_test:
      - expr: count by (alertname, topic) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="FlotillaShareRecordsExpired", topic="expired"}', value: 1}
          - {labels: '{alertname="FlotillaShareRecordsDiscarded", topic="discarded"}', value: 1}
          - {labels: '{alertname="FlotillaDeadLetters", topic="dead"}', value: 1}
          - {labels: '{alertname="FlotillaHalfMessagesExpired", topic="undecided"}', value: 1}
      - expr: count(ALERTS)
        eval_time: 70m
        exp_samples: []

  - name: only long transactions, repeated timeouts and nearly full coordinators are reported
    interval: 1m
    input_series:
      - series: partition_oldest_transaction_seconds{job="flotilla", topic="blocked", partition="0"}
        values: 0+60x40
      - series: partition_oldest_transaction_seconds{job="flotilla", topic="busy", partition="0"}
        values: 30+0x40
      - series: transactions_total{job="flotilla-crashing", outcome="timeout"}
        values: 0+1x40
      - series: transactions_total{job="flotilla", outcome="timeout"}
        values: 0 1+0x39
      - series: transactions_total{job="flotilla", outcome="commit"}
        values: 0+100x40
      - series: transactional_ids_used_ratio{job="flotilla-full"}
        values: 0.9+0x40
      - series: transactional_ids_used_ratio{job="flotilla"}
        values: 0.5+0x40
    promql_expr_test:
      - expr: count by (alertname, job, topic) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples:
          - {labels: '{alertname="FlotillaTransactionOpenTooLong", job="flotilla", topic="blocked"}', value: 1}
          - {labels: '{alertname="FlotillaTransactionsTimingOut", job="flotilla-crashing"}', value: 1}
          - {labels: '{alertname="FlotillaTransactionalIdsFilling", job="flotilla-full"}', value: 1}

  - name: a mirror is reported when it stays behind or blocked, and not for a short outage
    interval: 1m
    input_series:
      - series: mirror_lag_seconds{job="flotilla", mirror="silent", topic="a"}
        values: 0+60x20
      - series: mirror_lag_seconds{job="flotilla", mirror="silent", topic="b"}
        values: 0+60x20
      - series: mirror_lag_seconds{job="flotilla", mirror="recovered", topic="c"}
        values: 0+60x8 0+0x11
      - series: mirror_partitions_blocked{job="flotilla", mirror="recovered", topic="c"}
        values: 0+0x10 1 0+0x8
      - series: mirror_partitions_blocked{job="flotilla", mirror="stuck", topic="d"}
        values: 0 1+0x19
      - series: mirror_failover_age_seconds{job="flotilla", mirror="silent", part="records"}
        values: 0+60x20
      - series: mirror_failover_age_seconds{job="flotilla", mirror="drilled", part="offsets"}
        values: 0+60x20
      - series: mirror_findings{job="flotilla", mirror="promoted", topic="e", kind="source_written"}
        values: 1+0x20
      - series: mirror_findings{job="flotilla", mirror="recovered", topic="", kind="source_unreachable"}
        values: 1+0x8 stale
    promql_expr_test:
      - expr: count by (alertname, mirror, topic) (max_over_time(ALERTS{alertstate="firing"}[20m]))
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="FlotillaMirrorBehind", mirror="silent"}', value: 1}
          - {labels: '{alertname="FlotillaMirrorStale", mirror="drilled"}', value: 1}
          - {labels: '{alertname="FlotillaMirrorBlocked", mirror="stuck", topic="d"}', value: 1}
          - {labels: '{alertname="FlotillaMirrorIncomplete", mirror="promoted", topic="e"}', value: 1}

  - name: a restore is reported when it would be too old or would fail, and not for its normal age
    interval: 1m
    input_series:
      - series: remote_restore_age_seconds{job="flotilla", part="offsets"}
        values: 1500+60x20
      - series: remote_restore_age_seconds{job="flotilla", part="records"}
        values: 0+60x5 0+60x5 0+60x5 0+60x2
      - series: remote_restore_faults{job="flotilla"}
        values: 0 1+0x19
    promql_expr_test:
      - expr: count by (alertname, part) (max_over_time(ALERTS{alertstate="firing"}[20m]))
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="FlotillaRestoreTooOld", part="offsets"}', value: 1}
          - {labels: '{alertname="FlotillaRestoreWouldFail"}', value: 1}

  - name: the bucket is reported when it keeps failing or has lost objects, and not for normal lag or one failure
    interval: 1m
    input_series:
      - series: remote_upload_lag_seconds{job="flotilla", topic="stuck"}
        values: 1500+60x20
      - series: remote_upload_lag_seconds{job="flotilla", topic="normal"}
        values: 0+60x5 0+60x5 0+60x5 0+60x2
      - series: remote_objects_damaged{job="flotilla", topic="lost"}
        values: 0 1+0x19
      - series: remote_objects_damaged{job="flotilla", topic="uploaded-again"}
        values: 0 1 0+0x18
      - series: remote_backup_lag_seconds{job="flotilla", instance="leader"}
        values: 1500+60x20
      - series: remote_bucket_failing{job="flotilla", instance="denied"}
        values: 1+0x20
      - series: remote_bucket_failing{job="flotilla", instance="recovered"}
        values: 0 1 1 1 0+0x16
    promql_expr_test:
      - expr: count by (alertname, instance, topic) (max_over_time(ALERTS{alertstate="firing"}[20m]))
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="FlotillaUploadsBehind", topic="stuck"}', value: 1}
          - {labels: '{alertname="FlotillaRemoteObjectsDamaged", topic="lost"}', value: 1}
          - {labels: '{alertname="FlotillaMetadataBackupBehind"}', value: 1}
          - {labels: '{alertname="FlotillaBucketFailing", instance="denied"}', value: 1}
