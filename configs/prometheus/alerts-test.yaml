# promtool test rules alerts-test.yaml
rule_files: [alerts.yaml]

tests:
  - name: a problem alerts once, with its urgency, and also while the leader changes
    interval: 1m
    input_series:
      - series: cluster_alerts{job="flotilla", instance="c1", code="mirror_behind", urgency="page"}
        values: 1+0x20 stale
      - series: cluster_alerts{job="flotilla", instance="c2", code="mirror_behind", urgency="page"}
        values: _x22 1+0x50
      - series: cluster_alerts{job="flotilla", instance="c2", code="bucket_failing", urgency="ticket"}
        values: 1+0x72
      - series: cluster_problems{job="flotilla", code="mirror_behind", severity="warning"}
        values: 1+0x72
      - series: mirror_lag_seconds{job="flotilla", mirror="east", topic="a"}
        values: 600+60x72
      - series: remote_bucket_failing{job="flotilla", instance="b1"}
        values: 1+0x72
    promql_expr_test:
      - expr: count by (alertname, code, severity) (count_over_time(ALERTS{alertstate="firing"}[69m30s]) == 70)
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="FlotillaProblem", code="mirror_behind", severity="page"}', value: 1}
          - {labels: '{alertname="FlotillaProblem", code="bucket_failing", severity="ticket"}', value: 1}
      - expr: count(ALERTS)
        eval_time: 70m
        exp_samples: [{value: 2}]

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
      - series: up{job="something-else", instance="x"}
        values: 0+0x60
    promql_expr_test:
      - expr: count by (alertname, instance, consumer_group, topic) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples:
          - {labels: '{alertname="FlotillaDiskFilling", instance="filling"}', value: 1}
          - {labels: '{alertname="FlotillaConsumerLagGrowing", consumer_group="level-5", topic="t"}', value: 1}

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

  - name: one record that is given up is reported for an hour
    interval: 1m
    input_series:
      - series: share_records_discarded_total{job="flotilla", group="g", topic="discarded"}
        values: 0 0 1+0x70
      - series: staged_finished_total{job="flotilla", topic="undecided", outcome="expired"}
        values: 0 0 1+0x70
      - series: staged_finished_total{job="flotilla", topic="healthy", outcome="delivered"}
        values: 0+100x72
    promql_expr_test:
      - expr: count by (alertname, topic) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="FlotillaShareRecordsDiscarded", topic="discarded"}', value: 1}
          - {labels: '{alertname="FlotillaHalfMessagesExpired", topic="undecided"}', value: 1}
      - expr: count(ALERTS)
        eval_time: 70m
        exp_samples: []

  - name: only repeated timeouts and nearly full coordinators are reported
    interval: 1m
    input_series:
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
          - {labels: '{alertname="FlotillaTransactionsTimingOut", job="flotilla-crashing"}', value: 1}
          - {labels: '{alertname="FlotillaTransactionalIdsFilling", job="flotilla-full"}', value: 1}

  - name: the bucket is reported when uploads wait or objects are lost, and not for normal lag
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
    promql_expr_test:
      - expr: count by (alertname, instance, topic) (max_over_time(ALERTS{alertstate="firing"}[20m]))
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="FlotillaUploadsBehind", topic="stuck"}', value: 1}
          - {labels: '{alertname="FlotillaRemoteObjectsDamaged", topic="lost"}', value: 1}
