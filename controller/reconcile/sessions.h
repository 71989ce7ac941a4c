/* sessions -- what the brokers say of themselves, kept in memory by the leading controller: who is
 * there, what it hosts, who leads what. A new leader begins with none and hears all of it anew.
 *
 *   (none) -register-> REGISTERED -a full heartbeat-> ALIVE <-silence / a heartbeat again-> SILENT
 *
 * owner   struct controller; loop thread. What is borrowed is valid until the next heartbeat. */
#ifndef FLOTILLA_CONTROLLER_RECONCILE_SESSIONS_H
#define FLOTILLA_CONTROLLER_RECONCILE_SESSIONS_H

#include "common/base/arena.h"
#include "common/env/env.h"
#include "common/identity/acquaintances.h"
#include "controller/plan/reconcile.h"
#include "controller/reconcile/group_set.h"
#include "controller/reconcile/traffic.h"
#include "proto/gen/broker_heartbeat.h"

struct broker_file;
struct sessions;

struct sessions_opts {
    struct env *env;
    uint64_t timeout_ms;
    /* Something that a plan may depend on is different. */
    void (*on_changed)(void *owner);
    /* Who is alive is different: brokers want to know. */
    void (*on_alive_changed)(void *owner);
    /* One timeout has passed since sessions_clear. May be NULL. */
    void (*on_first_reports_due)(void *owner);
    void *owner;
};

struct sessions *sessions_new(const struct sessions_opts *opts);
void sessions_free(struct sessions *s);
/* Another controller leads: what is remembered here would be stale when this one leads again. */
void sessions_clear(struct sessions *s);

/* A broker has registered; reports of an earlier run of it are forgotten. */
void sessions_register(struct sessions *s, const struct greeting *g, int32_t feature_level_max);
/* Follows sessions_register if the broker has stated its options. They are copied. */
void sessions_note_file(struct sessions *s, int32_t node_id, const struct broker_file *file);
/* NOT_FOUND: no such session, register anew. FENCED: a newer run has registered. OK: *wants_full is
 * whether a delta could not be used. */
enum status sessions_heartbeat(struct sessions *s, const struct broker_heartbeat_request *q,
                               bool *wants_full);
/* Its process is proven dead, or was removed: no need to wait for its silence. */
void sessions_end(struct sessions *s, int32_t node_id);

struct session_facts {
    int32_t node_id;
    struct uuid folder_id;
    bool is_alive;
    bool is_expected;             /* registered a moment ago: its first report is on its way */
    uint64_t heard_ms;            /* 0 = never since it registered */
    uint64_t disk_free_bytes;     /* 0 while it takes no writes for want of room */
    uint64_t disk_low_free_bytes; /* what is free at such a time; only to be shown */
    uint64_t disk_total_bytes;
    uint64_t size_bytes; /* of the logs of its replicas */
    size_t leaderships;
    bool is_disk_low;
    enum slow_reason slow_reason;
    char cleanup_failure[256]; /* as in BrokerHeartbeat */
    bool is_cleanup_out_of_space;
    uint64_t image_version;  /* of the metadata that it serves from */
    uint64_t access_version; /* of the access tables that it enforces and has on disk */
    bool is_shutting_down;
    int32_t feature_level_max;
    const struct broker_file *file; /* NULL for a broker before 0.8.0 */
    struct failing_group_array failing_groups;
    struct queue_finding_array queue_findings;
    struct problem_array findings;
    bool has_all_findings;
    struct int32_array coordinated; /* the partitions of __consumer_offsets that they cover */
    char **strangers;
    size_t strangers_n;
};
bool sessions_find(struct sessions *s, int32_t node_id, struct session_facts *out);
bool sessions_is_alive(const struct sessions *s, int32_t node_id);
/* It has no live session, but another broker reports a connection to it. */
bool sessions_is_reached_by_peers_only(const struct sessions *s, int32_t node_id);
/* Brokers that are alive and not shutting down. */
size_t sessions_connected(const struct sessions *s);

/* For the planner; sorted as it wants it. This may copy and sort every report. */
void sessions_seen(struct sessions *s, struct seen *out);
/* The same with only the replicas that `w` names, in the arena. False if the arena is full. */
bool sessions_seen_of(struct sessions *s, struct arena *a, const struct wanted *w,
                      struct seen *out);
/* The same with only the replicas that match. */
bool sessions_seen_where(struct sessions *s, struct arena *a,
                         bool (*matches)(void *arg, uint64_t raft_group, uint64_t replica_id),
                         void *arg, struct seen *out);
/* From now on, reports of replicas for which `is_orphan` holds are also kept in the returned index. */
struct orphans *sessions_index_orphans(struct sessions *s,
                                       bool (*is_orphan)(void *arg, uint64_t raft_group,
                                                         uint64_t replica_id),
                                       void *arg);
/* Adds to `to` what has changed for the planner since the last call. */
void sessions_take_changes(struct sessions *s, struct group_changes *to);
/* For people. */
struct replica_report {
    enum seen_state state;
    uint64_t offset_start, offset_end, last_index, size_bytes;
    uint64_t transferred_bytes; /* of a snapshot that it is receiving */
    int64_t overdue_producer_id, silent_since_ms;
    uint32_t overdue_transaction_minutes;
    int8_t forward_wait; /* enum forward_wait */
    bool is_restored;
    const char *problem;
    enum replica_fault fault;
};
bool sessions_report(const struct sessions *s, int32_t node_id, uint64_t raft_group,
                     uint64_t replica_id, struct replica_report *out);
const struct traffic_history *sessions_traffic(const struct sessions *s);
/* The highest term that a broker has reported to this controller, for any partition. */
uint32_t sessions_highest_term(const struct sessions *s);
/* Who serves as the raft group's leader, by what brokers reported; the highest term. */
bool sessions_leader(const struct sessions *s, uint64_t raft_group, int32_t *broker,
                     uint32_t *term);

#endif
