/* query -- reading the state. Rows are plain data in the caller's arena: valid as long as that, and
 * as of the moment of the call. Order is fixed: by name, by id, by partition.
 * fails  NO_MEMORY: over the arena's limit. NOT_FOUND where one row is asked for. */
#ifndef FLOTILLA_CONTROLLER_STATE_QUERY_H
#define FLOTILLA_CONTROLLER_STATE_QUERY_H

#include "common/base/arena.h"
#include "common/base/limits.h"
#include "common/base/uuid.h"
#include "controller/plan/membership.h" /* enum replica_fate */
#include "controller/state/store.h"

/* ---- topics ---- */

enum topic_state {
    TOPIC_ACTIVE,
    TOPIC_DELETING, /* gone for clients; its name is free when a majority has closed */
};

struct topic_row {
    struct uuid topic_id;
    const char *name;
    enum topic_state state;
    int32_t replication_wish; /* -1, 1..5 */
    int32_t partitions;
    bool is_internal;
    int64_t created_ms;
    uint64_t version; /* index of its last change */
};

struct topic_rows {
    struct topic_row *at;
    size_t n;
};

/* Active ones and ones being deleted; by name. */
enum status query_topics(struct store *s, struct arena *a, struct topic_rows *out);
size_t query_topic_count(struct store *s);
/* The term in which new partitions start; 0 until a topic is deleted at feature level 3. librdkafka
 * ignores a leader whose epoch is below that of an earlier partition of the same name. One floor for
 * all names needs no record of deleted names. */
uint32_t query_term_floor(struct store *s);
enum status query_topic_by_name(struct store *s, struct arena *a, struct slice name,
                                struct topic_row *out);
/* Named so, but for '.' and '_', which are the same in names of metrics. */
enum status query_topic_that_collides(struct store *s, struct arena *a, struct slice name,
                                      struct topic_row *out);
enum status query_topic_by_id(struct store *s, struct arena *a, struct uuid topic_id,
                              struct topic_row *out);

struct config_row {
    const char *name;
    const char *value;
};
struct config_rows {
    struct config_row *at;
    size_t n;
};
/* What was set for the topic, by name; defaults are not here. */
enum status query_topic_configs(struct store *s, struct arena *a, struct uuid topic_id,
                                struct config_rows *out);
enum status query_cluster_configs(struct store *s, struct arena *a, struct config_rows *out);

struct replica_row {
    uint64_t replica_id;
    int32_t broker;
    enum replica_fate fate;
    bool founder, created, voter;
    uint64_t refound_from; /* 0 = none */
};
/* "creating", "member", "leaving", "lost": for people and JSON. */
const char *replica_row_state(const struct replica_row *r);

struct partition_row {
    int32_t partition;
    uint64_t raft_group;
    bool founded;
    struct replica_row *replicas; /* in order of preference; those on their way out at the end */
    size_t replicas_n;
};
struct partition_rows {
    struct partition_row *at;
    size_t n;
};
/* From `first_partition` on, at most `max`; by partition. */
enum status query_partitions(struct store *s, struct arena *a, struct uuid topic_id,
                             int32_t first_partition, size_t max, struct partition_rows *out);

/* ---- brokers and controllers ---- */

struct listener_row {
    const char *name;
    const char *host;
    uint16_t port;
};

enum broker_state {
    BROKER_ACTIVE,
    BROKER_HELD,    /* its folder is new: waits for replace_broker */
    BROKER_REMOVED, /* may not come back without a new registration under a new folder */
};

struct broker_row {
    int32_t node_id;
    struct uuid folder_id;
    struct uuid folder_offered;        /* HELD: the new one */
    uint64_t boot, draw;               /* of the process that registered last */
    uint64_t folder_boot, folder_draw; /* of the last one with folder_id */
    enum broker_state state;
    const char *rack;               /* "" = none */
    const char *machine;            /* its option; see broker_row_machine */
    const char *software;           /* version text */
    struct listener_row *listeners; /* by name; "control" is where controllers and brokers call */
    size_t listeners_n;
    /* of query_brokers_and_load alone */
    uint32_t replicas; /* rows that stay */
    uint32_t leaders;  /* partitions that prefer it */
    int64_t registered_ms;
};
/* The option `machine`, or else the host of the control listener. "" if the broker has neither. */
const char *broker_row_machine(const struct broker_row *row);
struct broker_rows {
    struct broker_row *at;
    size_t n;
};
enum status query_brokers(struct store *s, struct arena *a, struct broker_rows *out);
/* Looks at all replicas there are. */
enum status query_brokers_and_load(struct store *s, struct arena *a, struct broker_rows *out);
enum status query_broker(struct store *s, struct arena *a, int32_t node_id, struct broker_row *out);
const char *broker_state_name(enum broker_state state);

struct controller_row {
    uint64_t replica_id; /* of the metadata group */
    int32_t node_id;
    struct uuid folder_id; /* zero until it is known */
    const char *host;
    uint16_t port;
    bool voter;   /* recorded */
    bool leaving; /* replaced or removed; the row goes when the configuration is without it */
};
struct controller_rows {
    struct controller_row *at;
    size_t n;
};
enum status query_controllers(struct store *s, struct arena *a, struct controller_rows *out);

/* ---- feature levels ---- */

struct feature_level_history {
    struct {
        int32_t level;
        int64_t since_ms; /* 0 if unknown */
    } at[FEATURE_LEVEL_NEWEST];
    size_t n;
};
/* The levels that the cluster has had, oldest first. Empty below level 2, which adds the table. */
void query_feature_level_history(struct store *s, struct feature_level_history *out);

/* ---- deletions ---- */

struct tombstone_row {
    uint64_t raft_group;
    uint64_t replica_id;
    struct uuid topic_id;
    const char *topic; /* its name then */
    int32_t partition;
    int32_t broker;
    bool is_kept; /* until its raft group is founded anew */
};
struct tombstone_rows {
    struct tombstone_row *at;
    size_t n;
};
/* Replicas whose folders shall be erased, until their brokers said that they are. */
enum status query_tombstones(struct store *s, struct arena *a, struct tombstone_rows *out);
/* Those of one Raft group, or all if `raft_group` is 0. */
enum status query_tombstones_of(struct store *s, struct arena *a, uint64_t raft_group,
                                struct tombstone_rows *out);

struct deleted_topic_row {
    struct uuid topic_id;
    const char *name;
    uint64_t version;
};
struct deleted_topic_rows {
    struct deleted_topic_row *at;
    size_t n;
};

/* ---- changes ---- */

/* What a reader at version `since` does not know yet: topics changed after it, topics gone
 * after it. is_full: the change log does not reach back so far, `topics` has all, whatever is not in
 * it is gone. */
struct changes {
    uint64_t version; /* as of now */
    bool is_full;
    struct topic_rows topics;
    struct deleted_topic_rows deleted;
    bool nodes_changed; /* brokers, controllers, cluster configs */
};
enum status query_changes(struct store *s, struct arena *a, uint64_t since, struct changes *out);

#endif
