# Alert rules for Flotilla; docs/operations/monitoring.md explains them.
#
# They expect one scrape job per cluster, whose name begins with "flotilla". Severity "page" needs an
# operator now, and "ticket" can wait for working hours.
groups:
  # These cover every code of the table of problems. Those that they leave out have a rule below.
  - name: flotilla-problems
    rules:
      - alert: FlotillaCriticalProblem
        expr: >-
          max by (job, code) (cluster_problems{job=~"flotilla.*", severity="critical",
          code!~"controllers_unavailable|partition_unavailable|forwarding_stalled|transaction_overdue"}) > 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.job }} has the problem {{ $labels.code }}"
          description: "`flotilla cluster status` prints the remedy. See docs/reference/problems.md."
      - alert: FlotillaNotHealthy
        expr: >-
          max by (job, code) (cluster_problems{job=~"flotilla.*", severity="error",
          code!~"broker_disk_full|broker_slow|partition_changing"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.job }} has the problem {{ $labels.code }}"
          description: "`flotilla cluster status` prints the remedy. See docs/reference/problems.md."
      - alert: FlotillaWarning
        expr: >-
          max by (job, code) (cluster_problems{job=~"flotilla.*", severity="warning",
          code!~"certificate_expiring|certificate_unusable"}) > 0
        for: 1h
        labels: {severity: ticket}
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
      - alert: FlotillaBrokerSlow
        expr: broker_is_slow{job=~"flotilla.*"} > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is much slower than its peers ({{ $labels.reason }})"
          description: "It has given up its leaderships. See docs/operations/broker-maintenance.md."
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
      # The series moves to another broker with the group's coordinator.
      - alert: FlotillaConsumerLagGrowing
        # A group without a consumer is group_falling_behind once it exceeds its lag limit.
        # The second part covers a lag whose age is unknown.
        expr: |
          max by (job, consumer_group, topic) (
            consumer_group_findings{job=~"flotilla.*", code="group_falling_behind"}) > 0
          or (
            deriv(max by (job, consumer_group, topic) (consumer_group_lag{job=~"flotilla.*"})[15m:1m]) > 0
            and max by (job, consumer_group, topic) (consumer_group_lag{job=~"flotilla.*"}) > 1000
            unless on (job, consumer_group, topic) consumer_group_lag_seconds{job=~"flotilla.*"})
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "Group {{ $labels.consumer_group }} is falling behind on {{ $labels.topic }}"
          description: "flotilla group describe names the cause. See docs/reference/group-lag.md."
      - alert: FlotillaConsumerGroupStuck
        expr: |
          max by (job, consumer_group) (
            consumer_group_findings{job=~"flotilla.*", code=~"group_(stuck|blocked_by_transaction|rebalance_.+)"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Group {{ $labels.consumer_group }} is stuck, or keeps rebalancing"
          description: "flotilla group describe names the cause. See docs/reference/group-lag.md."
      - alert: FlotillaConsumerGroupOvertaken
        expr: |
          max by (job, consumer_group) (
            consumer_group_findings{job=~"flotilla.*", code="group_overtaken"}) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Group {{ $labels.consumer_group }} has missed deleted records"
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
      - alert: FlotillaForwardingStalled
        expr: max by (job, topic) (forward_oldest_seconds{job=~"flotilla.*"}) > 60
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "Delayed messages or dead letters of {{ $labels.topic }} cannot reach their target"
          description: "They wait, and none is lost. `flotilla cluster status` says why."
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
      - alert: FlotillaQueueMessageOld
        expr: |
          max by (job, group, topic) (queue_oldest_message_age_seconds{job=~"flotilla.*"}) > 3600
          unless on (job, topic) dead_letter_topic_info{job=~"flotilla.*"}
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "A message of {{ $labels.topic }} has been unfinished for over an hour"
          description: "No worker takes it, or its job hangs or keeps failing. `flotilla queue list` shows the queue."
      - alert: FlotillaShareRecordsExpired
        expr: sum by (job, group, topic) (increase(share_records_expired_total{job=~"flotilla.*"}[1h])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Records left {{ $labels.topic }} before share group {{ $labels.group }} had finished them"
          description: "Raise the topic's retention above the longest backlog, or add workers."
      - alert: FlotillaShareRecordsDiscarded
        expr: sum by (job, group, topic) (increase(share_records_discarded_total{job=~"flotilla.*"}[1h])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Share group {{ $labels.group }} gave up records of {{ $labels.topic }} without a dead letter"
          description: "Keep them with `flotilla group config --dead-letters`. See docs/queues/retries.md."
      - alert: FlotillaDeadLetters
        expr: sum by (job, group, topic) (increase(dead_letters_total{job=~"flotilla.*"}[1h])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Share group {{ $labels.group }} has new dead letters from {{ $labels.topic }}"
          description: "`flotilla dlq list` shows them. See docs/queues/retries.md."
      - alert: FlotillaHalfMessagesExpired
        expr: sum by (job, topic) (increase(staged_finished_total{job=~"flotilla.*", outcome="expired"}[1h])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Half messages of {{ $labels.topic }} were canceled because no decision arrived"
          description: "The application does not answer its check requests. See docs/queues/outbox.md."

  - name: flotilla-transactions
    rules:
      - alert: FlotillaTransactionOpenTooLong
        # Raise the threshold above the checkpoint interval of Flink jobs.
        expr: max by (job, topic) (partition_oldest_transaction_seconds{job=~"flotilla.*"}) > 900
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "An open transaction has held back read_committed consumers of {{ $labels.topic }} for 15 minutes"
          description: "`flotilla transaction list --topic` names it. See docs/transactions.md."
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

  - name: flotilla-mirrors
    rules:
      - alert: FlotillaMirrorBehind
        # Set the threshold to the data loss that a failover may cause. It also fires during the first
        # copy, while a mirror is paused, and while its source is unreachable.
        expr: max by (job, mirror) (mirror_lag_seconds{job=~"flotilla.*"}) > 300
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "Mirror {{ $labels.mirror }} is more than five minutes behind its source"
          description: "`flotilla mirror status` says why. See docs/operations/disaster-recovery.md."
      - alert: FlotillaMirrorStale
        # Unlike the lag, this covers group offsets, settings, ACLs, and partitions without a leader.
        expr: >-
          max by (job, mirror, part) (mirror_failover_age_seconds{job=~"flotilla.*"}) > 300
          unless on (job, mirror) mirror_lag_seconds{job=~"flotilla.*"} > 300
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "A failover of mirror {{ $labels.mirror }} would bring back {{ $labels.part }} older than five minutes"
          description: "`flotilla mirror status` says why. See docs/operations/disaster-recovery.md."
      - alert: FlotillaMirrorBlocked
        expr: sum by (job, mirror, topic) (mirror_partitions_blocked{job=~"flotilla.*"}) > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "Mirror {{ $labels.mirror }} has stopped copying {{ $labels.topic }}"
          description: "`flotilla mirror status` gives the reason. See docs/reference/mirroring.md."
      - alert: FlotillaMirrorIncomplete
        # No lag shows these: a topic is not copied at all, records or ACLs are missing here, or a
        # client uses the wrong cluster.
        expr: >-
          max by (job, mirror, topic, kind) (mirror_findings{job=~"flotilla.*",
          kind=~"topic_exists|topic_refused|source_deleted|records_lost|setting_not_copied|acl_refused|acls_not_copied|quotas_not_copied|users_not_copied|laxer_than_source|group_settings_not_copied|schemas_not_copied|source_written|group_diverged|group_not_copied|consumer_left_behind"})
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "Mirror {{ $labels.mirror }} reports {{ $labels.kind }} {{ $labels.topic }}"
          description: "`flotilla mirror status` has the details. See docs/reference/mirroring.md."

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
      - alert: FlotillaMetadataBackupBehind
        expr: max(remote_backup_lag_seconds{job=~"flotilla.*"}) > 1800
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The bucket's backup of the metadata is more than 30 minutes behind"
          description: "A restore would lose the newer topics and users. `flotilla cluster status` says why."
      - alert: FlotillaRestoreTooOld
        expr: max by (part) (remote_restore_age_seconds{job=~"flotilla.*"}) > 1800
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "A restore would lose more than 30 minutes of {{ $labels.part }}"
          description: "`flotilla remote status` says what holds up the backup."
      - alert: FlotillaRestoreWouldFail
        expr: max(remote_restore_faults{job=~"flotilla.*"}) > 0
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "A restore from the bucket would fail or be incomplete"
          description: "An object is missing or corrupt, or the backup keys differ. `flotilla remote status` says which."
      - alert: FlotillaBucketFailing
        expr: remote_bucket_failing{job=~"flotilla.*"} > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot use the bucket"
          description: "`flotilla remote status` has the store's message. See docs/reference/buckets.md."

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
