/* The table of problems. A cluster is healthy if it has none above the severity `warning`.
 *
 * The status, the console, the metrics, the notifications, the readiness probe and
 * docs/reference/problems.md derive from it. docs/internals/health.md says how to add a row. */
#ifndef FLOTILLA_HEALTH_PROBLEM_TABLE_H
#define FLOTILLA_HEALTH_PROBLEM_TABLE_H

#include "proto/gen/problem_common.h"

/* The numbers are neither stored nor sent. */
enum problem_code {
    /* Controllers */
    PROBLEM_CONTROLLERS_UNAVAILABLE,
    PROBLEM_CONTROLLER_OFFLINE,
    PROBLEM_CONTROLLER_DATA_LOST,
    PROBLEM_CONTROLLER_NOT_IN_SYNC,
    PROBLEM_CONTROLLER_NOT_MEMBER,
    PROBLEM_NOTIFICATIONS_FAILING,

    /* Brokers */
    PROBLEM_NO_ACTIVE_BROKER,
    PROBLEM_BROKER_OFFLINE,
    PROBLEM_BROKER_IN_MAINTENANCE,
    PROBLEM_BROKER_LEFT_IN_MAINTENANCE,
    PROBLEM_BROKER_UNREPORTED,
    PROBLEM_BROKER_DATA_LOST,
    PROBLEM_BROKER_DISK_FULL,
    PROBLEM_BROKER_DISK_FILLING,
    PROBLEM_BROKER_CLEANUP_FAILING,
    PROBLEM_BROKER_SLOW,
    PROBLEM_BROKER_REJECTED,
    PROBLEM_BROKER_DEFAULT_DIFFERS,
    PROBLEM_CONTROLLER_DEFAULT_DIFFERS,

    /* Any node */
    PROBLEM_NODE_RESTARTING,

    /* Copies of data directories */
    PROBLEM_BROKER_OUTDATED,
    PROBLEM_CONTROLLER_OUTDATED,
    PROBLEM_METADATA_OUTDATED,
    PROBLEM_NODE_CLONED,
    PROBLEM_NODE_DISPUTED,

    /* Listeners */
    PROBLEM_LISTENER_MISSING,
    PROBLEM_LISTENER_ADDRESS_SHARED,
    PROBLEM_LISTENER_UNREACHABLE,
    PROBLEM_LISTENER_UNCHECKED,
    PROBLEM_LISTENER_FULL,
    PROBLEM_LISTENER_MECHANISM_MISSING,
    PROBLEM_LISTENER_MECHANISMS_DIFFER,

    /* Certificates and reloads */
    PROBLEM_CERTIFICATE_EXPIRED,
    PROBLEM_CERTIFICATE_EXPIRING,
    PROBLEM_CERTIFICATE_UNUSABLE,
    PROBLEM_CONFIG_NOT_APPLIED,

    /* Access */
    PROBLEM_AUTHORIZATION_INCOMPLETE,
    PROBLEM_AUTHORIZATION_UNENFORCED,
    PROBLEM_SECURITY_OPTIONS_DIFFER,
    PROBLEM_GROUP_DENY_DISARMED,
    PROBLEM_DENY_NEVER_MATCHES,
    PROBLEM_DENY_NAMES_SUPER_USER,
    PROBLEM_DENY_STOPS_STAGING,

    /* Partitions and replicas */
    PROBLEM_PARTITION_UNAVAILABLE,
    PROBLEM_PARTITION_DEGRADED,
    PROBLEM_PARTITION_CHANGING,
    PROBLEM_PARTITION_SHARES_MACHINE,
    PROBLEM_PARTITION_QUORUM_EXPOSED,
    PROBLEM_REPLICA_DAMAGED,
    PROBLEM_REPLICA_OFFLINE,
    PROBLEM_REPLICA_LEFTOVER,

    /* Topics */
    PROBLEM_TOPIC_DELETING,
    PROBLEM_TOPIC_TWO_REPLICAS,
    PROBLEM_TOPIC_NOT_ADOPTED,
    PROBLEM_RETENTION_PAUSED,
    PROBLEM_UPGRADE_UNFINALIZED,
    PROBLEM_TOPIC_SCHEMA_MISSING,
    PROBLEM_TRANSACTION_OVERDUE,
    PROBLEM_FORWARDING_STALLED,

    /* Groups */
    PROBLEM_STREAMS_GROUP_NOT_READY,
    PROBLEM_QUEUE_FULL,
    PROBLEM_QUEUE_ABANDONED,
    PROBLEM_QUEUE_RECORDS_EXPIRED,
    PROBLEM_QUEUE_RECORDS_EXHAUSTED,
    PROBLEM_QUEUE_WINDOW_FULL,
    PROBLEM_DEAD_LETTERS_UNPROTECTED,
    PROBLEM_DEAD_LETTERS_UNTIERED,

    /* Mirrors */
    PROBLEM_MIRROR_SOURCE_UNREADABLE,
    PROBLEM_MIRROR_INCOMPLETE,
    PROBLEM_MIRROR_BEHIND,
    PROBLEM_MIRROR_SOURCE_USED,

    /* The bucket */
    PROBLEM_RESTORE_RUNNING,
    PROBLEM_BUCKET_FAILING,
    PROBLEM_BUCKET_FENCED,
    PROBLEM_BUCKET_MISMATCH,
    PROBLEM_TIERING_FAILING,
    PROBLEM_BACKUP_LATE,
    PROBLEM_BACKUP_UNUSABLE,
    PROBLEM_BACKUP_WITHOUT_USERS,

    /* Findings about groups */
    FINDING_GROUP_STUCK,
    FINDING_GROUP_FALLING_BEHIND,
    FINDING_GROUP_OVERTAKEN,
    FINDING_GROUP_BLOCKED_BY_TRANSACTION,
    FINDING_GROUP_REBALANCE_STALLED,
    FINDING_GROUP_REBALANCE_REPEATING,
    FINDING_QUEUE_UNATTENDED,
    FINDING_QUEUE_DEAD_LETTERS,
    FINDING_QUEUE_JOBS_REPEATED,
    FINDING_SUBSCRIPTION_STALLED,
    FINDING_SUBSCRIPTION_UNREADABLE,

    /* Findings about clients */
    FINDING_CLIENT_FLOODING,
    FINDING_CLIENT_REFUSED,
    FINDING_CLIENT_THROTTLED,
    FINDING_PARTITION_HOT,
    FINDING_TOPIC_SILENT,

    PROBLEM_CODES
};

/* A problem is due once it has lasted for the hold-down time. Its code then has an alert. */
struct problem_alerting {
    enum problem_urgency urgency;
    int32_t hold_down_minutes;
    bool is_stated; /* a row without it has the default of its severity */
};

struct problem_row {
    const char *code; /* part of the public interface, so it never changes */
    enum problem_severity severity;
    const char *object_kind;
    /* Below this feature level it is only a warning, so that a rolling upgrade does not stop at a
     * condition that the previous release accepted. */
    int32_t feature_level;
    bool forbids_stop;      /* stopping another node may take a quorum away */
    bool makes_unready;     /* the broker that has it fails /readyz/caught-up */
    bool is_seen_by_client; /* only the CLI can find it, so it has no metric */
    bool is_finding;        /* it concerns an application, and never the cluster's health */
    struct problem_alerting alerting; /* read it through problem_alerting_of */
    /* For the manual. */
    const char *meaning, *remedy;
    const char *page; /* relative to docs/; may be NULL */
};

const struct problem_row *problem_row(enum problem_code code);
/* Returns PROBLEM_CODES for a code of a later release. */
enum problem_code problem_code_of(struct slice code);
enum problem_severity problem_severity_at(enum problem_code code, int32_t feature_level);
struct problem_alerting problem_alerting_of(enum problem_code code);

#endif
