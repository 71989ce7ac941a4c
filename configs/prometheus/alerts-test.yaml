# promtool test rules alerts-test.yaml
rule_files: [alerts.yaml]

tests:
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
      - series: consumer_group_lag{job="flotilla", consumer_group="slow", topic="t"}
        values: 2000+100x60
      - series: consumer_group_lag{job="flotilla", consumer_group="recovering", topic="t"}
        values: 9000-100x60
      - series: up{job="something-else", instance="x"}
        values: 0+0x60
    promql_expr_test:
      - expr: count by (alertname, instance, consumer_group) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples:
          - {labels: '{alertname="FlotillaDiskFilling", instance="filling"}', value: 1}
          - {labels: '{alertname="FlotillaConsumerLagGrowing", consumer_group="slow"}', value: 1}
