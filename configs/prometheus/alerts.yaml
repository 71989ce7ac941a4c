# Alert rules for Flotilla; docs/operations/monitoring.md explains them.
#
# They expect one scrape job per cluster, whose name begins with "flotilla". Severity "page" needs an
# operator now, and "ticket" can wait for working hours.
groups:
  - name: flotilla-problems
    rules:
      # The controller leader has applied the urgency and the hold-down time of each code. The range
      # bridges a change of leader.
      - alert: FlotillaProblem
        expr: max by (job, code, urgency) (max_over_time(cluster_alerts{job=~"flotilla.*"}[2m])) > 0
        labels: {severity: "{{ $labels.urgency }}"}
        annotations:
          summary: "{{ $labels.job }} has the problem {{ $labels.code }}"
          description: "`flotilla cluster status` prints the remedy. See docs/reference/problems.md."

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
      - alert: FlotillaNodeRestarting
        expr: changes(process_start_time_seconds{job=~"flotilla.*"}[30m]) > 3
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} restarted {{ $value }} times in 30 minutes"
          description: "Its log says why it exits."

  - name: flotilla-storage
    rules:
      - alert: FlotillaDiskFilling
        expr: |
          predict_linear(disk_free_bytes{job=~"flotilla.*"}[2h], 24 * 3600) < 0
          and disk_free_bytes{job=~"flotilla.*"} / disk_total_bytes{job=~"flotilla.*"} < 0.3
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within a day"
          description: "topic_size_bytes shows which topics use it."
      - alert: FlotillaMetadataCorrupt
        expr: scrub_pages_total{job=~"flotilla.*", result="damaged"} > 0
        labels: {severity: ticket}
        annotations:
          summary: "The database of {{ $labels.instance }} is corrupt"
          description: "That controller will not start again. Its log says what to do."

  - name: flotilla-clients
    rules:
      # The series moves to another broker with the group's coordinator.
      - alert: FlotillaConsumerLagGrowing
        # Only for a lag whose age is unknown. Any other is group_falling_behind beyond its limit.
        expr: |
          deriv(max by (job, consumer_group, topic) (consumer_group_lag{job=~"flotilla.*"})[15m:1m]) > 0
          and max by (job, consumer_group, topic) (consumer_group_lag{job=~"flotilla.*"}) > 1000
          unless on (job, consumer_group, topic) consumer_group_lag_seconds{job=~"flotilla.*"}
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "Group {{ $labels.consumer_group }} is falling behind on {{ $labels.topic }}"
          description: "flotilla group describe names the cause. See docs/reference/group-lag.md."
      - alert: FlotillaFileDescriptorsLow
        expr: process_open_fds{job=~"flotilla.*"} / process_max_fds{job=~"flotilla.*"} > 0.9
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} uses over 90% of its file descriptors"
          description: "Raise the limit before it rejects connections."

  - name: flotilla-queues
    rules:
      - alert: FlotillaShareLagGrowing
        # Each broker reports the partitions that it leads.
        expr: |
          deriv(sum by (job, group, topic) (share_group_lag{job=~"flotilla.*"})[15m:1m]) > 0
          and sum by (job, group, topic) (share_group_lag{job=~"flotilla.*"}) > 1000
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "Share group {{ $labels.group }} is falling behind on {{ $labels.topic }}"
          description: "Add workers. `flotilla group pending` shows the records that are being retried."
      - alert: FlotillaShareRecordsDiscarded
        expr: sum by (job, group, topic) (increase(share_records_discarded_total{job=~"flotilla.*"}[1h])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Share group {{ $labels.group }} gave up records of {{ $labels.topic }} without a dead letter"
          description: "Keep them with `flotilla group config --dead-letters`. See docs/queues/retries.md."
      - alert: FlotillaHalfMessagesExpired
        expr: sum by (job, topic) (increase(staged_finished_total{job=~"flotilla.*", outcome="expired"}[1h])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Half messages of {{ $labels.topic }} were canceled because no decision arrived"
          description: "The application does not answer its check requests. See docs/queues/outbox.md."

  - name: flotilla-transactions
    rules:
      - alert: FlotillaTransactionsTimingOut
        expr: sum by (job) (increase(transactions_total{job=~"flotilla.*", outcome="timeout"}[15m])) > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "Transactions of {{ $labels.job }} keep timing out"
          description: "A producer keeps crashing, or needs a longer transaction.timeout.ms."
      - alert: FlotillaTransactionalIdsFilling
        expr: max by (job) (transactional_ids_used_ratio{job=~"flotilla.*"}) > 0.8
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.job }} uses over 80% of its memory for transactional ids"
          description: "At 100% new ids are refused. Reuse ids, or lower transactional.id.expiration.ms."

  - name: flotilla-tiered-storage
    rules:
      # Raise the threshold if remote.upload_every is longer than its default of five minutes.
      - alert: FlotillaUploadsBehind
        expr: max by (topic) (remote_upload_lag_seconds{job=~"flotilla.*"}) > 1800
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "Records of {{ $labels.topic }} have waited more than 30 minutes for their upload"
          description: "They stay on the disks, and a restore would lose them. `flotilla remote status` says why."
      - alert: FlotillaRemoteObjectsDamaged
        expr: max by (topic) (remote_objects_damaged{job=~"flotilla.*"}) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "Objects of {{ $labels.topic }} are missing or corrupt in the bucket"
          description: "Consumers cannot read past them. `flotilla remote status TOPIC` names the key and the offsets."
