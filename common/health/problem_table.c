#include "common/health/problem_table.h"

#include "common/base/assert.h"
#include "common/base/feature_level.h"

/* clang-format off */
#define PAGE_AFTER(minutes) { PROBLEM_URGENCY_PAGE, minutes, .is_stated = true }
#define TICKET_AFTER(minutes) { PROBLEM_URGENCY_TICKET, minutes, .is_stated = true }
#define NO_ALERT { PROBLEM_URGENCY_NONE, .is_stated = true }

static const struct problem_alerting default_alerting[] = {
    [PROBLEM_SEVERITY_WARNING] = TICKET_AFTER(60),
    [PROBLEM_SEVERITY_ERROR] = TICKET_AFTER(15),
    [PROBLEM_SEVERITY_CRITICAL] = PAGE_AFTER(2),
};

static const struct problem_row rows[PROBLEM_CODES] = {
    /* Controllers */
    [PROBLEM_CONTROLLERS_UNAVAILABLE] = {
        "controllers_unavailable", PROBLEM_SEVERITY_CRITICAL, "cluster",
        .alerting = PAGE_AFTER(1),
        .forbids_stop = true,
        .meaning = "No controller leader responds, so the metadata cannot change and nothing "
                   "else is known. No alert can be sent, so only the missing heartbeat reports it.",
        .remedy = "Start the controllers. If most are permanently lost, recover them.",
        .page = "operations/recover-controllers.md",
    },
    [PROBLEM_CONTROLLER_OFFLINE] = {
        "controller_offline", PROBLEM_SEVERITY_ERROR, "controller",
        .alerting = PAGE_AFTER(10),
        .forbids_stop = true,
        .meaning = "The leader is not connected to this member of the quorum.",
        .remedy = "Start it.",
        .page = "operations/recover-controllers.md",
    },
    [PROBLEM_CONTROLLER_DATA_LOST] = {
        "controller_data_lost", PROBLEM_SEVERITY_ERROR, "controller",
        .alerting = PAGE_AFTER(10),
        .forbids_stop = true,
        .meaning = "The controller runs with a new data directory.",
        .remedy = "Mount the old one, or run `flotilla controller add --replaces`.",
        .page = "operations/recover-controllers.md",
    },
    [PROBLEM_CONTROLLER_NOT_IN_SYNC] = {
        "controller_not_in_sync", PROBLEM_SEVERITY_ERROR, "controller",
        .forbids_stop = true,
        .meaning = "The controller is joining, leaving or catching up, or cannot use its log.",
        .remedy = "Wait with `flotilla cluster status --wait --check`.",
    },
    [PROBLEM_CONTROLLER_NOT_MEMBER] = {
        "controller_not_member", PROBLEM_SEVERITY_ERROR, "controller",
        .forbids_stop = true,
        .meaning = "The option `controllers` lists it, but the quorum does not.",
        .remedy = "Run `flotilla controller add`, or correct the option.",
        .page = "operations/recover-controllers.md",
    },
    [PROBLEM_NOTIFICATIONS_FAILING] = {
        "notifications_failing", PROBLEM_SEVERITY_WARNING, "cluster",
        .alerting = TICKET_AFTER(5),
        .meaning = "A controller cannot use `notify.file`, their files differ, or a receiver has failed for 15 minutes.",
        .remedy = "Correct the file, and run `flotilla notify test`.",
    },

    /* Brokers */
    [PROBLEM_NO_ACTIVE_BROKER] = {
        "no_active_broker", PROBLEM_SEVERITY_CRITICAL, "cluster",
        .meaning = "No broker can take records.",
        .remedy = "Start a broker, or remove the cause that the message names.",
    },
    [PROBLEM_BROKER_OFFLINE] = {
        "broker_offline", PROBLEM_SEVERITY_ERROR, "broker",
        .alerting = PAGE_AFTER(10),
        .forbids_stop = true,
        .meaning = "The broker has no session, or is shutting down.",
        .remedy = "Start it. If it is permanently lost, replace or decommission it.",
        .page = "operations/replace-broker.md",
    },
    [PROBLEM_BROKER_IN_MAINTENANCE] = {
        "broker_in_maintenance", PROBLEM_SEVERITY_ERROR, "broker",
        .alerting = TICKET_AFTER(240),
        .forbids_stop = true,
        .meaning = "The broker has stopped cleanly in maintenance mode.",
        .remedy = "Start it when the work is done.",
        .page = "operations/broker-maintenance.md",
    },
    [PROBLEM_BROKER_LEFT_IN_MAINTENANCE] = {
        "broker_left_in_maintenance", PROBLEM_SEVERITY_WARNING, "broker",
        .alerting = TICKET_AFTER(180),
        .meaning = "The broker has run in maintenance mode for an hour.",
        .remedy = "End the mode.",
        .page = "operations/broker-maintenance.md",
    },
    [PROBLEM_BROKER_UNREPORTED] = {
        "broker_unreported", PROBLEM_SEVERITY_ERROR, "broker",
        .forbids_stop = true,
        .meaning = "The controller leader has no recent heartbeat of the broker, so its state is "
                   "unknown.",
        .remedy = "Wait with `flotilla cluster status --wait --check`.",
    },
    [PROBLEM_BROKER_DATA_LOST] = {
        "broker_data_lost", PROBLEM_SEVERITY_ERROR, "broker",
        .alerting = PAGE_AFTER(10),
        .forbids_stop = true,
        .meaning = "The broker runs with a new data directory, and awaits replacement.",
        .remedy = "Mount the old one, or run `flotilla broker replace`. That needs `--force` if a "
                  "partition may need the old directory for a majority.",
        .page = "operations/replace-broker.md",
    },
    [PROBLEM_BROKER_DISK_FULL] = {
        "broker_disk_full", PROBLEM_SEVERITY_ERROR, "broker",
        .alerting = PAGE_AFTER(1),
        .forbids_stop = true, .makes_unready = true,
        .meaning = "The broker has less than `low_disk` free, and has left the write quorums.",
        .remedy = "Free some space.",
        .page = "operations/disk-full.md",
    },
    [PROBLEM_BROKER_DISK_FILLING] = {
        "broker_disk_filling", PROBLEM_SEVERITY_WARNING, "broker",
        .alerting = TICKET_AFTER(5),
        .meaning = "The broker's disk is 85% full, and has less free than 10 GiB or than its logs take.",
        .remedy = "Free some space.",
        .page = "operations/disk-full.md",
    },
    [PROBLEM_BROKER_CLEANUP_FAILING] = {
        "broker_cleanup_failing", PROBLEM_SEVERITY_ERROR, "broker",
        .meaning = "A compaction, a checkpoint or the erasure of a deleted replica has failed, so "
                   "deleted records stay on the broker's disk, and may still be readable.",
        .remedy = "Free some space, or repair what the message names. The broker retries within "
                  "ten minutes.",
        .page = "operations/disk-full.md",
    },
    [PROBLEM_BROKER_SLOW] = {
        "broker_slow", PROBLEM_SEVERITY_ERROR, "broker",
        .alerting = TICKET_AFTER(1),
        .forbids_stop = true,
        .meaning = "The broker is much slower than its peers, and has given up its leaderships.",
        .remedy = "Repair its disk, CPU or network.",
        .page = "operations/broker-maintenance.md",
    },
    [PROBLEM_BROKER_REJECTED] = {
        "broker_rejected", PROBLEM_SEVERITY_WARNING, "broker",
        .meaning = "The controller leader has just rejected the handshake of a process with this "
                   "id.",
        .remedy = "Stop that process, or correct its configuration.",
    },
    [PROBLEM_BROKER_DEFAULT_DIFFERS] = {
        "broker_default_differs", PROBLEM_SEVERITY_WARNING, "broker",
        .meaning = "A default retention or replication factor in the broker's file is not the one in force.",
        .remedy = "Make the brokers' files agree.",
        .page = "reference/topic-settings.md",
    },
    [PROBLEM_CONTROLLER_DEFAULT_DIFFERS] = {
        "controller_default_differs", PROBLEM_SEVERITY_WARNING, "controller",
        .meaning = "The controller's `default.replication.factor` is not that of the majority, which applies.",
        .remedy = "Make the controllers' files agree.",
        .page = "reference/topic-settings.md",
    },

    /* Any node */
    [PROBLEM_NODE_RESTARTING] = {
        "node_restarting", PROBLEM_SEVERITY_WARNING, "node",
        .alerting = PAGE_AFTER(0),
        .meaning = "The node has crashed or been killed four times in an hour, or restarted ten "
                   "times, over at least five minutes. It stays listed for 20 minutes after "
                   "the last time.",
        .remedy = "Read its log, and check whether it runs out of memory.",
    },

    /* Copies of data directories */
    [PROBLEM_BROKER_OUTDATED] = {
        "broker_outdated", PROBLEM_SEVERITY_ERROR, "broker",
        .alerting = PAGE_AFTER(10),
        .forbids_stop = true,
        .meaning = "The broker's data directory is an outdated copy, such as a restored snapshot. "
                   "The broker neither votes nor serves, and keeps its data.",
        .remedy = "Run `flotilla broker replace`. If a partition needs the copy, run "
                  "`flotilla broker accept`, which is lossy.",
        .page = "operations/restore-snapshots.md",
    },
    [PROBLEM_CONTROLLER_OUTDATED] = {
        "controller_outdated", PROBLEM_SEVERITY_ERROR, "controller",
        .alerting = PAGE_AFTER(10),
        .forbids_stop = true,
        .meaning = "The controller's data directory is an outdated copy, so it does not vote.",
        .remedy = "Run `flotilla controller replace`.",
        .page = "operations/restore-snapshots.md",
    },
    [PROBLEM_METADATA_OUTDATED] = {
        "metadata_outdated", PROBLEM_SEVERITY_CRITICAL, "cluster",
        .forbids_stop = true,
        .meaning = "The controllers run from a snapshot, and lack changes that a broker knows. "
                   "They reject that broker and new partitions. The broker serves from its "
                   "cached metadata.",
        .remedy = "Stop the controllers, and run `flotilla-controller --recover` on one. Then start the others with empty data directories, and add them.",
        .page = "operations/restore-snapshots.md",
    },
    [PROBLEM_NODE_CLONED] = {
        "node_cloned", PROBLEM_SEVERITY_WARNING, "address",
        .meaning = "A second process runs from a copy of a node's data directory, and is kept out.",
        .remedy = "Stop that process.",
        .page = "operations/restore-snapshots.md",
    },
    [PROBLEM_NODE_DISPUTED] = {
        "node_disputed", PROBLEM_SEVERITY_ERROR, "node",
        .forbids_stop = true,
        .meaning = "A peer has seen a later state of this node's data directory. The node keeps "
                   "running, because that peer contradicts other nodes too.",
        .remedy = "If the node was restored, restart it, and it becomes outdated. To give up the "
                  "later state instead, empty the peer's data directory.",
        .page = "operations/restore-snapshots.md",
    },

    /* Listeners */
    [PROBLEM_LISTENER_MISSING] = {
        "listener_missing", PROBLEM_SEVERITY_CRITICAL, "broker",
        .meaning = "The broker lacks a listener that others have, so its clients cannot reach "
                   "what this broker leads.",
        .remedy = "Add the listener, and restart the broker.",
    },
    [PROBLEM_LISTENER_ADDRESS_SHARED] = {
        "listener_address_shared", PROBLEM_SEVERITY_CRITICAL, "broker",
        .meaning = "Two brokers advertise the same address to clients.",
        .remedy = "Correct `advertised`, and restart the broker.",
    },
    [PROBLEM_LISTENER_UNREACHABLE] = {
        "listener_unreachable", PROBLEM_SEVERITY_CRITICAL, "broker",
        .is_seen_by_client = true,
        .meaning = "The broker does not respond at an advertised address, or another one does.",
        .remedy = "Open the firewall, or correct `advertised`.",
    },
    [PROBLEM_LISTENER_UNCHECKED] = {
        "listener_unchecked", PROBLEM_SEVERITY_WARNING, "listener",
        .is_seen_by_client = true,
        .meaning = "The command cannot use this listener from its machine, or with its TLS "
                   "settings.",
        .remedy = "Run `flotilla cluster status --check --listener NAME` where its clients run.",
    },
    [PROBLEM_LISTENER_FULL] = {
        "listener_full", PROBLEM_SEVERITY_WARNING, "listener",
        .meaning = "In the last minute, a limit has made the listener close a connection or refuse "
                   "a long poll.",
        .remedy = "Raise the limit that the node's log names, or spread the clients over more nodes.",
    },
    [PROBLEM_LISTENER_MECHANISM_MISSING] = {
        "listener_mechanism_missing", PROBLEM_SEVERITY_ERROR, "broker",
        .feature_level = FEATURE_LEVEL_8,
        .meaning = "The broker's listener lacks a login mechanism that others offer. The broker is "
                   "new, or none has restarted for an hour.",
        .remedy = "Give all brokers the same `authentication`.",
    },
    [PROBLEM_LISTENER_MECHANISMS_DIFFER] = {
        "listener_mechanisms_differ", PROBLEM_SEVERITY_WARNING, "broker",
        .meaning = "A listener's login mechanisms differ while the brokers restart.",
        .remedy = "Finish the rolling change.",
    },

    /* Certificates */
    [PROBLEM_CERTIFICATE_EXPIRED] = {
        "certificate_expired", PROBLEM_SEVERITY_ERROR, "node",
        .alerting = PAGE_AFTER(1),
        .meaning = "A certificate that the node presents or trusts has expired.",
        .remedy = "Renew it.",
        .page = "operations/rotate-certificates.md",
    },
    [PROBLEM_CERTIFICATE_EXPIRING] = {
        "certificate_expiring", PROBLEM_SEVERITY_WARNING, "node",
        .meaning = "Such a certificate expires within 30 days.",
        .remedy = "Renew it.",
        .page = "operations/rotate-certificates.md",
    },
    [PROBLEM_CERTIFICATE_UNUSABLE] = {
        "certificate_unusable", PROBLEM_SEVERITY_WARNING, "node",
        .alerting = TICKET_AFTER(5),
        .meaning = "The node cannot load its new certificate files or HTTP token file, and still uses the old ones.",
        .remedy = "Correct the file that its log names, before it restarts.",
    },
    [PROBLEM_CONFIG_NOT_APPLIED] = {
        "config_not_applied", PROBLEM_SEVERITY_WARNING, "node",
        .meaning = "At its last SIGHUP, the node found an invalid configuration, or changes that need a restart.",
        .remedy = "Correct the error that its log names and reload again, or restart the node.",
        .page = "operations/security.md",
    },

    /* Access */
    [PROBLEM_AUTHORIZATION_INCOMPLETE] = {
        "authorization_incomplete", PROBLEM_SEVERITY_WARNING, "cluster",
        .meaning = "Some node enforces ACLs, but a node is laxer or accepts nodes without TLS, or the "
                   "nodes differ in what no majority decides, such as `tls.ca`.",
        .remedy = "Finish the rolling change within a day.",
        .page = "operations/security.md",
    },
    [PROBLEM_AUTHORIZATION_UNENFORCED] = {
        "authorization_unenforced", PROBLEM_SEVERITY_ERROR, "cluster",
        .feature_level = FEATURE_LEVEL_8,
        .meaning = "That has lasted for a day.",
        .remedy = "Reconfigure the node that the message names.",
        .page = "operations/security.md",
    },
    [PROBLEM_SECURITY_OPTIONS_DIFFER] = {
        "security_options_differ", PROBLEM_SEVERITY_WARNING, "cluster",
        .meaning = "The nodes differ in options, CAs or keys that decide access.",
        .remedy = "Finish the rolling change.",
        .page = "operations/security.md",
    },
    [PROBLEM_GROUP_DENY_DISARMED] = {
        "group_deny_disarmed", PROBLEM_SEVERITY_ERROR, "cluster",
        .meaning = "A Deny ACL names a group of users, but no node reads groups from tokens, or some node accepts tokens without reading them.",
        .remedy = "Set the same `oauth.groups_claim` on every node that accepts tokens. Or deny each member, and delete the ACL.",
        .page = "operations/single-sign-on.md",
    },
    [PROBLEM_DENY_NEVER_MATCHES] = {
        "deny_never_matches", PROBLEM_SEVERITY_ERROR, "cluster",
        .feature_level = FEATURE_LEVEL_8,
        .meaning = "A stored Deny can match no request.",
        .remedy = "Replace it, and the others that `flotilla acl list` marks.",
        .page = "reference/cli-input.md",
    },
    [PROBLEM_DENY_NAMES_SUPER_USER] = {
        "deny_names_super_user", PROBLEM_SEVERITY_WARNING, "cluster",
        .meaning = "A stored Deny names a super user.",
        .remedy = "Delete it, or remove the user from `super_users`.",
        .page = "reference/cli-input.md",
    },
    /* It has no feature level, because a rolling upgrade must stop before it reaches the brokers. */
    [PROBLEM_DENY_STOPS_STAGING] = {
        "deny_stops_staging", PROBLEM_SEVERITY_ERROR, "cluster",
        .meaning = "A Deny binds the token's user who set a staging topic's target, or its owner is locked out, so the topic rejects its producers.",
        .remedy = "Have another user repeat the setting.",
        .page = "operations/users-and-acls.md",
    },

    /* Partitions and replicas */
    [PROBLEM_PARTITION_UNAVAILABLE] = {
        "partition_unavailable", PROBLEM_SEVERITY_CRITICAL, "partition",
        .alerting = PAGE_AFTER(1),
        .forbids_stop = true,
        .meaning = "The partition has no leader.",
        .remedy = "Start its brokers. If they are permanently lost, run `flotilla partition "
                  "recover`, `topic restore` or `topic delete`, which are lossy.",
        .page = "operations/recover-partition.md",
    },
    [PROBLEM_PARTITION_DEGRADED] = {
        "partition_degraded", PROBLEM_SEVERITY_ERROR, "partition",
        .forbids_stop = true,
        .meaning = "The partition has a leader, but a replica cannot follow it.",
        .remedy = "Start that broker, or repair what the message names.",
    },
    [PROBLEM_PARTITION_CHANGING] = {
        "partition_changing", PROBLEM_SEVERITY_ERROR, "partition",
        .alerting = NO_ALERT,
        .forbids_stop = true,
        .meaning = "Replicas are starting, moving or catching up, or the leader is about to "
                   "change.",
        .remedy = "Wait with `flotilla cluster status --wait --check`.",
    },
    [PROBLEM_PARTITION_SHARES_MACHINE] = {
        "partition_shares_machine", PROBLEM_SEVERITY_ERROR, "partition",
        .meaning = "Two replicas are on one machine, although another machine has none.",
        .remedy = "Run `flotilla cluster rebalance`.",
        .page = "reference/machines.md",
    },
    [PROBLEM_PARTITION_QUORUM_EXPOSED] = {
        "partition_quorum_exposed", PROBLEM_SEVERITY_ERROR, "partition",
        .meaning = "The quorum needlessly depends on one machine or rack.",
        .remedy = "Run `flotilla cluster rebalance`.",
        .page = "reference/machines.md",
    },
    [PROBLEM_REPLICA_DAMAGED] = {
        "replica_damaged", PROBLEM_SEVERITY_ERROR, "partition",
        .alerting = TICKET_AFTER(5),
        .forbids_stop = true, .makes_unready = true,
        .meaning = "A replica's log is missing, or has corruption that cannot be repaired in "
                   "place.",
        .remedy = "Run `flotilla partition replace`, or wait for `replace_after`.",
        .page = "operations/replace-broker.md",
    },
    [PROBLEM_REPLICA_OFFLINE] = {
        "replica_offline", PROBLEM_SEVERITY_ERROR, "partition",
        .forbids_stop = true, .makes_unready = true,
        .meaning = "A replica has stopped, because its disk is full or a file cannot be opened.",
        .remedy = "Free some space, or repair the permission, mount or limit. The broker retries "
                  "by itself.",
        .page = "operations/disk-full.md",
    },
    [PROBLEM_REPLICA_LEFTOVER] = {
        "replica_leftover", PROBLEM_SEVERITY_ERROR, "topic",
        .meaning = "A broker runs a replica of a partition that the metadata lacks and that has "
                   "no leader. Its topic was deleted or missed before a recovery of the "
                   "controllers.",
        .remedy = "Start all brokers. If the topic was deleted, run `flotilla topic discard`, "
                  "which is lossy.",
        .page = "operations/recover-controllers.md",
    },

    /* Topics */
    [PROBLEM_TOPIC_DELETING] = {
        "topic_deleting", PROBLEM_SEVERITY_WARNING, "topic",
        .meaning = "The topic is being deleted, and its name is not free yet.",
        .remedy = "Wait with `flotilla cluster status --wait --check`.",
    },
    [PROBLEM_TOPIC_TWO_REPLICAS] = {
        "topic_two_replicas", PROBLEM_SEVERITY_WARNING, "topic",
        .forbids_stop = true,
        .meaning = "A partition has two replicas, so it is unavailable while either broker is down.",
        .remedy = "Run `flotilla topic replication TOPIC 3`.",
        .page = "operations/change-replication.md",
    },
    [PROBLEM_TOPIC_NOT_ADOPTED] = {
        "topic_not_adopted", PROBLEM_SEVERITY_ERROR, "topic",
        .meaning = "Brokers run partitions that a recovery of the controllers missed.",
        .remedy = "Run `flotilla topic adopt`.",
        .page = "operations/recover-controllers.md",
    },
    [PROBLEM_RETENTION_PAUSED] = {
        "retention_paused", PROBLEM_SEVERITY_WARNING, "cluster",
        .meaning = "Retention and compaction delete nothing since a forced recovery of the controllers.",
        .remedy = "Check the topics' settings, then run `flotilla cluster config --unset retention.paused`.",
        .page = "operations/recover-controllers.md",
    },
    [PROBLEM_UPGRADE_UNFINALIZED] = {
        "upgrade_unfinalized", PROBLEM_SEVERITY_WARNING, "cluster",
        .meaning = "The controller leader has run a new release for a week, but the upgrade is not finalized.",
        .remedy = "Upgrade every node, and run `flotilla cluster upgrade --finalize`.",
        .page = "operations/upgrades.md",
    },
    [PROBLEM_TOPIC_SCHEMA_MISSING] = {
        "topic_schema_missing", PROBLEM_SEVERITY_CRITICAL, "topic",
        .meaning = "The topic validates schemas, but its subject has no version, so it rejects "
                   "every record. A topic that has had neither records nor a schema is exempt.",
        .remedy = "Register the schema, or turn the validation off with `flotilla topic config`.",
        .page = "operations/register-schemas.md",
    },
    [PROBLEM_TRANSACTION_OVERDUE] = {
        "transaction_overdue", PROBLEM_SEVERITY_CRITICAL, "partition",
        .meaning = "A transaction has outlived `transaction.max.timeout.ms`, and blocks "
                   "`read_committed` consumers.",
        .remedy = "Run `flotilla transaction abort`, which is lossy.",
        .page = "transactions.md",
    },
    [PROBLEM_FORWARDING_STALLED] = {
        "forwarding_stalled", PROBLEM_SEVERITY_CRITICAL, "partition",
        .meaning = "Delayed messages or dead letters cannot reach their target. None is lost.",
        .remedy = "Repair the target.",
        .page = "reference/queues.md",
    },

    /* Groups. A fault of one application must not stop a rolling restart. */
    [PROBLEM_STREAMS_GROUP_NOT_READY] = {
        "streams_group_not_ready", PROBLEM_SEVERITY_WARNING, "group",
        .meaning = "A Kafka Streams application cannot start: a topic is missing or has the wrong "
                   "partition count, or the topology is invalid. Or it runs with a changelog that "
                   "is not compacted. It stays listed for five minutes after its last attempt.",
        .remedy = "Correct what the message names, and start the application again.",
        .page = "reference/streams-groups.md",
    },
    [PROBLEM_QUEUE_FULL] = {
        "queue_full", PROBLEM_SEVERITY_WARNING, "topic",
        .meaning = "A topic with queue retention rejects new records, because the backlog of a "
                   "partition has reached `retention.bytes`.",
        .remedy = "Add workers, raise the limit, or remove a share group that is no longer used.",
        .page = "reference/queue-retention.md",
    },
    [PROBLEM_QUEUE_ABANDONED] = {
        "queue_abandoned", PROBLEM_SEVERITY_WARNING, "topic",
        .meaning = "A topic with queue retention keeps records on a low "
                   "disk, because a share group makes no progress or none exists. Or another topic "
                   "keeps records beyond the default `retention.ms`, because a share group or a "
                   "subscription has not finished them.",
        .remedy = "Start the group's workers, or remove the group from the topic. For a "
                  "subscription, end its wait.",
        .page = "reference/queue-retention.md",
    },
    [PROBLEM_QUEUE_RECORDS_EXPIRED] = {
        "queue_records_expired", PROBLEM_SEVERITY_WARNING, "topic",
        .alerting = TICKET_AFTER(0),
        .meaning = "Retention or a queue's period has deleted records that a share group had not "
                   "finished. It stays listed for a day after the last loss, unless the queue's "
                   "records no longer expire. It also lists a subscription whose backlog was "
                   "trimmed, or deleted with its topic.",
        .remedy = "For an SQS queue, run `flotilla queue config QUEUE --retention never`. For another "
                  "topic, raise the retention, or set `flotilla.queue.retention=true` and unset "
                  "`flotilla.queue.period.ms`. For a subscription, end its wait.",
        .page = "reference/queue-retention.md",
    },
    [PROBLEM_QUEUE_RECORDS_EXHAUSTED] = {
        "queue_records_exhausted", PROBLEM_SEVERITY_WARNING, "topic",
        .meaning = "A queue keeps records that have reached the "
                   "delivery limit of a share group without a dead-letter topic.",
        .remedy = "Give the group a dead-letter topic, or raise `share.delivery.count.limit`.",
        .page = "reference/queue-retention.md",
    },
    [PROBLEM_QUEUE_WINDOW_FULL] = {
        "queue_window_full", PROBLEM_SEVERITY_WARNING, "topic",
        .meaning = "A share group gets no new records from a partition, because 65,536 are in "
                   "flight, wait for another attempt or wait behind their key, or all groups "
                   "together hold 393,216.",
        .remedy = "Finish the records that the workers hold, give failing ones a dead-letter "
 "queue, or use more keys.",
        .page = "reference/queues.md",
    },
    [PROBLEM_DEAD_LETTERS_UNPROTECTED] = {
        "dead_letters_unprotected", PROBLEM_SEVERITY_WARNING, "topic",
        .meaning = "The failed jobs of a topic with queue retention stay in that topic, because "
                   "their dead-letter topic has ordinary retention, which would delete them.",
        .remedy = "Set `flotilla.queue.retention` on the dead-letter topic: `true`, or `false` to "
                  "let them expire.",
        .page = "reference/queue-retention.md",
    },
    [PROBLEM_DEAD_LETTERS_UNTIERED] = {
        "dead_letters_untiered", PROBLEM_SEVERITY_WARNING, "topic",
        .meaning = "A tiered topic's dead letters go to a topic that is not tiered, so a restore "
                   "would lose them.",
        .remedy = "Set `remote.storage.enable` on the dead-letter topic: `true`, or `false` to "
                  "accept the loss.",
        .page = "reference/queues.md",
    },

    /* Mirrors. They are warnings, so that a lost source does not stop a rolling restart. */
    [PROBLEM_MIRROR_SOURCE_UNREADABLE] = {
        "mirror_source_unreadable", PROBLEM_SEVERITY_WARNING, "mirror",
        .meaning = "The mirror cannot reach its source, or cannot log in.",
        .remedy = "Repair the source or the login. If the source is lost, fail over.",
        .page = "operations/disaster-recovery.md",
    },
    [PROBLEM_MIRROR_INCOMPLETE] = {
        "mirror_incomplete", PROBLEM_SEVERITY_WARNING, "mirror",
        .alerting = TICKET_AFTER(2),
        .meaning = "A topic, group, setting, user, ACL, quota or schema of the source is not copied.",
        .remedy = "Run the command that the problem names, or remove the cause.",
        .page = "reference/mirroring.md",
    },
    [PROBLEM_MIRROR_BEHIND] = {
        "mirror_behind", PROBLEM_SEVERITY_WARNING, "mirror",
        .alerting = PAGE_AFTER(5),
        .meaning = "A part of the copy has not been known to be current for five minutes.",
        .remedy = "Resume the mirror, repair the source or the login, end the source's open "
                  "transaction, or wait for the copy. If the source is lost, fail over.",
        .page = "operations/disaster-recovery.md",
    },
    [PROBLEM_MIRROR_SOURCE_USED] = {
        "mirror_source_used", PROBLEM_SEVERITY_WARNING, "mirror",
        .alerting = TICKET_AFTER(2),
        .meaning = "After a switch, the source has records or consumers that this cluster lacks.",
        .remedy = "Move its clients here. `flotilla mirror return` saves a Flotilla's records.",
        .page = "operations/disaster-recovery.md",
    },

    /* The bucket */
    [PROBLEM_RESTORE_RUNNING] = {
        "restore_running", PROBLEM_SEVERITY_ERROR, "cluster",
        .meaning = "The cluster is being restored from its bucket, and takes no writes.",
        .remedy = "Wait with `flotilla cluster status --wait --check`.",
        .page = "operations/restore-cluster.md",
    },
    [PROBLEM_BUCKET_FAILING] = {
        "bucket_failing", PROBLEM_SEVERITY_WARNING, "node",
        .alerting = TICKET_AFTER(5),
        .meaning = "A node's requests to the bucket fail.",
        .remedy = "Run `flotilla remote check`, and repair the store or the credentials. After a move, the message asks for `flotilla remote claim` instead.",
        .page = "operations/connect-bucket.md",
    },
    [PROBLEM_BUCKET_FENCED] = {
        "bucket_fenced", PROBLEM_SEVERITY_WARNING, "node",
        .alerting = TICKET_AFTER(5),
        .meaning = "Another cluster owns the bucket's prefix, so nothing is uploaded.",
        .remedy = "Stop this cluster if a restore has replaced it. Otherwise give it its own `remote.prefix`.",
        .page = "operations/connect-bucket.md",
    },
    [PROBLEM_BUCKET_MISMATCH] = {
        "bucket_mismatch", PROBLEM_SEVERITY_WARNING, "node",
        .meaning = "A broker has another bucket than the controller leader, or a node has none although topics are tiered.",
        .remedy = "Give all nodes the same `remote` options.",
        .page = "operations/connect-bucket.md",
    },
    [PROBLEM_TIERING_FAILING] = {
        "tiering_failing", PROBLEM_SEVERITY_WARNING, "partition",
        .meaning = "A replica cannot upload, read or delete its objects, or a restore has left some out.",
        .remedy = "Remove the cause in the message. `flotilla remote status` has the details.",
        .page = "reference/buckets.md",
    },
    [PROBLEM_BACKUP_LATE] = {
        "backup_late", PROBLEM_SEVERITY_WARNING, "cluster",
        .alerting = TICKET_AFTER(10),
        .meaning = "A restore would bring back older records, offsets or metadata than usual.",
        .remedy = "Remove the cause in the message. `flotilla remote upload` then uploads at once.",
        .page = "operations/restore-cluster.md",
    },
    [PROBLEM_BACKUP_UNUSABLE] = {
        "backup_unusable", PROBLEM_SEVERITY_WARNING, "cluster",
        .alerting = PAGE_AFTER(10),
        .meaning = "A restore would fail or lose uploaded data: an object is missing, corrupt or archived, or the backup keys differ.",
        .remedy = "Remove the cause in the message, and run `flotilla remote verify`.",
        .page = "operations/restore-cluster.md",
    },
    [PROBLEM_BACKUP_WITHOUT_USERS] = {
        "backup_without_users", PROBLEM_SEVERITY_WARNING, "cluster",
        .meaning = "A restore would lose all passwords and access keys, because the controllers have no key to encrypt them.",
        .remedy = "Give every controller the same `remote.backup_key_file`, and keep a copy elsewhere.",
        .page = "operations/restore-cluster.md",
    },

    /* Findings about groups */
    [FINDING_GROUP_STUCK] = {
        "group_stuck", PROBLEM_SEVERITY_WARNING, "group",
        .alerting = TICKET_AFTER(5),
        .is_finding = true,
        .meaning = "Records have waited beyond the group's lag limit, and their reader makes no progress.",
        .remedy = "Read the log of the member that the message names, and fix or restart it.",
    },
    [FINDING_GROUP_FALLING_BEHIND] = {
        "group_falling_behind", PROBLEM_SEVERITY_WARNING, "group",
        .alerting = TICKET_AFTER(30),
        .is_finding = true,
        .meaning = "Records have waited beyond the group's lag limit for another reason: it has no "
                   "member, a partition has none, or it reads too slowly.",
        .remedy = "Start or add consumers, or set the limit with `flotilla group config --lag-limit`.",
    },
    [FINDING_GROUP_OVERTAKEN] = {
        "group_overtaken", PROBLEM_SEVERITY_WARNING, "group",
        .alerting = TICKET_AFTER(0),
        .is_finding = true,
        .meaning = "Retention or a trim deleted records that the group had not read.",
        .remedy = "Keep the records longer.",
    },
    [FINDING_GROUP_BLOCKED_BY_TRANSACTION] = {
        "group_blocked_by_transaction", PROBLEM_SEVERITY_WARNING, "group",
        .alerting = TICKET_AFTER(5),
        .is_finding = true,
        .meaning = "Records have waited beyond the group's lag limit behind an open transaction.",
        .remedy = "End the transaction in the producer that the message names.",
    },
    [FINDING_GROUP_REBALANCE_STALLED] = {
        "group_rebalance_stalled", PROBLEM_SEVERITY_WARNING, "group",
        .alerting = TICKET_AFTER(5),
        .is_finding = true,
        .meaning = "A rebalance waits for a member.",
        .remedy = "Restart that member.",
    },
    [FINDING_GROUP_REBALANCE_REPEATING] = {
        "group_rebalance_repeating", PROBLEM_SEVERITY_WARNING, "group",
        .alerting = TICKET_AFTER(5),
        .is_finding = true,
        .meaning = "The group rebalances again and again.",
        .remedy = "Repair the member that the message names.",
    },
    [FINDING_QUEUE_UNATTENDED] = {
        "queue_unattended", PROBLEM_SEVERITY_WARNING, "topic",
        .alerting = TICKET_AFTER(5),
        .is_finding = true,
        .meaning = "A message of a queue or share group has waited beyond the lag limit, a half message has no decision, or a dead letter will expire.",
        .remedy = "Start or add workers, or set the limit with `flotilla group config --lag-limit`.",
    },
    [FINDING_QUEUE_DEAD_LETTERS] = {
        "queue_dead_letters", PROBLEM_SEVERITY_WARNING, "topic",
        .alerting = TICKET_AFTER(5),
        .is_finding = true,
        .meaning = "A dead-letter queue or topic holds messages from the last day.",
        .remedy = "Fix the workers, and redrive or delete the dead letters.",
    },
    [FINDING_QUEUE_JOBS_REPEATED] = {
        "queue_jobs_repeated", PROBLEM_SEVERITY_WARNING, "topic",
        .alerting = TICKET_AFTER(5),
        .is_finding = true,
        .meaning = "For ten minutes, at least a tenth of an SQS queue's messages were delivered again before "
                   "their worker deleted them. `--lag-limit off` silences it.",
        .remedy = "Raise the visibility timeout, or make the workers extend it.",
    },
    [FINDING_SUBSCRIPTION_STALLED] = {
        "subscription_stalled", PROBLEM_SEVERITY_WARNING, "topic",
        .alerting = TICKET_AFTER(5),
        .is_finding = true,
        .meaning = "A topic's records cannot reach a subscribed queue, for example because the subscription's owner is denied.",
        .remedy = "Repair what the message names, or run `flotilla queue unsubscribe`.",
        .page = "reference/subscriptions.md",
    },
    [FINDING_SUBSCRIPTION_UNREADABLE] = {
        "subscription_unreadable", PROBLEM_SEVERITY_WARNING, "topic",
        .alerting = TICKET_AFTER(0),
        .is_finding = true,
        .meaning = "Within the last day, a body filter has passed over records that are no JSON objects, such as Avro.",
        .remedy = "Filter on headers, and send the records again with `flotilla group reset`.",
        .page = "reference/filters.md",
    },

    /* Findings about clients */
    [FINDING_CLIENT_FLOODING] = {
        "client_flooding", PROBLEM_SEVERITY_WARNING, "client",
        .alerting = NO_ALERT,
        .is_finding = true,
        .meaning = "A client reads in a loop, polls or reconnects without pause, or dominates a broker whose other writers are slow.",
        .remedy = "Repair the client, or give it a quota.",
        .page = "reference/client-activity.md",
    },
    [FINDING_CLIENT_REFUSED] = {
        "client_refused", PROBLEM_SEVERITY_WARNING, "client",
        .alerting = NO_ALERT,
        .is_finding = true,
        .meaning = "A client's requests or logins are rejected repeatedly, or it has had another error for minutes.",
        .remedy = "Repair the client, or grant the permission.",
        .page = "reference/client-activity.md",
    },
    [FINDING_CLIENT_THROTTLED] = {
        "client_throttled", PROBLEM_SEVERITY_WARNING, "client",
        .alerting = NO_ALERT,
        .is_finding = true,
        .meaning = "A quota delays a client.",
        .remedy = "Raise the quota if the load is intended.",
        .page = "reference/client-activity.md",
    },
    [FINDING_PARTITION_HOT] = {
        "partition_hot", PROBLEM_SEVERITY_WARNING, "partition",
        .alerting = NO_ALERT,
        .is_finding = true,
        .meaning = "One partition takes at least five times the writes of its topic's others.",
        .remedy = "Choose keys that spread the records.",
        .page = "reference/client-activity.md",
    },
    [FINDING_TOPIC_SILENT] = {
        "topic_silent", PROBLEM_SEVERITY_WARNING, "topic",
        .alerting = TICKET_AFTER(1),
        .is_finding = true,
        .meaning = "A topic has had no write for longer than its `flotilla.silence.limit.ms`.",
        .remedy = "Start or repair its producers.",
        .page = "reference/client-activity.md",
    },
};
/* clang-format on */

const struct problem_row *problem_row(enum problem_code code)
{
    ASSERT(code < PROBLEM_CODES && rows[code].code != NULL);
    return &rows[code];
}

enum problem_code problem_code_of(struct slice code)
{
    enum problem_code i = 0;
    while (i < PROBLEM_CODES && !slice_equal_text(code, rows[i].code)) i++;
    return i;
}

enum problem_severity problem_severity_at(enum problem_code code, int32_t feature_level)
{
    const struct problem_row *row = problem_row(code);
    return feature_level < row->feature_level ? PROBLEM_SEVERITY_WARNING : row->severity;
}

struct problem_alerting problem_alerting_of(enum problem_code code)
{
    const struct problem_row *row = problem_row(code);
    return row->alerting.is_stated ? row->alerting : default_alerting[row->severity];
}
