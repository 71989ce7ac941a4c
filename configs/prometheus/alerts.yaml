# Alert rules for Flotilla; docs/operations/monitoring.md explains them.
#
# They expect one scrape job per cluster, whose name begins with "flotilla". Severity "page" needs an
# operator now, and "ticket" can wait for working hours.
groups:
  - name: flotilla-availability
    rules:
      - alert: FlotillaNodeDown
        expr: up{job=~"flotilla.*"} == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} does not respond"
          description: "Start the node, or replace it. See docs/operations/replace-broker.md."
      - alert: FlotillaNoControllerLeader
        expr: sum by (job) (metadata_leader{job=~"flotilla.*"}) == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The controllers of {{ $labels.job }} have no leader"
          description: "Topics are served, but the metadata cannot change. Start the controllers."
      - alert: FlotillaPartitionsUnavailable
        expr: max by (job) (partitions_without_leader{job=~"flotilla.*"}) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} have no leader"
          description: "They serve neither writes nor reads. `flotilla cluster status` says why."
      - alert: FlotillaPartitionsUnderReplicated
        expr: sum by (job) (partitions_under_replicated{job=~"flotilla.*"}) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} are under-replicated"
          description: "A replica is offline, out of sync, or not a voter yet."
      - alert: FlotillaNodeRestarting
        expr: changes(process_start_time_seconds{job=~"flotilla.*"}[30m]) > 3
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} restarted {{ $value }} times in 30 minutes"
          description: "Its log says why it exits."

  - name: flotilla-storage
    rules:
      - alert: FlotillaDiskLow
        expr: disk_is_low{job=~"flotilla.*"} > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is low on disk space and rejects writes"
          description: "Do not restart another broker. See docs/operations/disk-full.md."
      - alert: FlotillaDiskFilling
        expr: |
          predict_linear(disk_free_bytes{job=~"flotilla.*"}[2h], 24 * 3600) < 0
          and disk_free_bytes{job=~"flotilla.*"} / disk_total_bytes{job=~"flotilla.*"} < 0.3
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within a day"
          description: "topic_size_bytes shows which topics use it."
      - alert: FlotillaReplicaCorrupt
        expr: raft_replicas_damaged{job=~"flotilla.*"} > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has corruption that cannot be repaired in place"
          description: "Rebuild the replica. See docs/operations/replace-broker.md."
      - alert: FlotillaMetadataCorrupt
        expr: scrub_pages_total{job=~"flotilla.*", result="damaged"} > 0
        labels: {severity: ticket}
        annotations:
          summary: "The database of {{ $labels.instance }} is corrupt"
          description: "That controller will not start again. Its log says what to do."

  - name: flotilla-clients
    rules:
      - alert: FlotillaConsumerLagGrowing
        # The series moves to another broker with the group's coordinator.
        expr: |
          deriv(max by (job, consumer_group, topic) (consumer_group_lag{job=~"flotilla.*"})[15m:1m]) > 0
          and max by (job, consumer_group, topic) (consumer_group_lag{job=~"flotilla.*"}) > 1000
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "Group {{ $labels.consumer_group }} is falling behind on {{ $labels.topic }}"
          description: "See docs/operations/consumer-lag.md."
      - alert: FlotillaFileDescriptorsLow
        expr: process_open_fds{job=~"flotilla.*"} / process_max_fds{job=~"flotilla.*"} > 0.9
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} uses over 90% of its file descriptors"
          description: "Raise the limit before it rejects connections."

  - name: flotilla-security
    rules:
      - alert: FlotillaCertificateExpiring
        expr: tls_certificate_expiry_seconds{job=~"flotilla.*"} < 14 * 86400
        labels: {severity: ticket}
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires within 14 days"
          description: "Issue a new one; the node loads it without a restart."
      - alert: FlotillaReloadFailed
        expr: tls_reload_failed{job=~"flotilla.*"} > 0 or http_reload_failed{job=~"flotilla.*"} > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot use its new certificate or token"
          description: "It still uses the old ones, and would not start again. Its log names the file."
