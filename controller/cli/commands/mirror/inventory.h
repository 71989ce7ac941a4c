/* Reads what a cluster holds besides records: offsets, settings, groups, ACLs, quotas and users.
 *
 * Results are allocated in the arena. A function that returns false has explained why in `err`. */
#ifndef FLOTILLA_CLI_MIRROR_INVENTORY_H
#define FLOTILLA_CLI_MIRROR_INVENTORY_H

#include "common/base/offset_set.h"
#include "common/config/mirror_settings.h"
#include "controller/cli/commands/mirror/remote.h"
#include "proto/gen/describe_acls.h"
#include "proto/gen/describe_client_quotas.h"
#include "proto/gen/describe_log_dirs.h"
#include "proto/gen/describe_user_scram_credentials.h"
#include "proto/gen/mirror_tables.h"

/* Whether a mirror with this selection copies the source's topic. */
bool inventory_is_copied(const struct mirror_selection *selection,
                         const struct metadata_topic_result *topic);

/* Unlike a listing, this tells a topic that the user may not describe from one that is absent. It
 * creates none. Returns NULL after a failure. */
const struct metadata_response *inventory_topics_named(struct remote *r, const struct slice *names,
                                                       size_t n, struct arena *a, struct err *err);

/* ---- offsets ---- */

struct partition_offset {
    struct slice topic;
    int32_t partition;
    int64_t since_ms;             /* above 0: replaces the time of inventory_offsets_since */
    struct offset_set *discarded; /* is set by OFFSET_START_AND_DISCARDED */
    /* Results. */
    int64_t offset; /* -1 if no leader has given it */
    int16_t error_code;
};

enum offset_kind {
    OFFSET_START,
    OFFSET_START_AND_DISCARDED, /* for one partition of a Flotilla's queue */
    OFFSET_STABLE,
    OFFSET_END,
    OFFSET_LOCAL_START, /* below it, records are only in a bucket; UNSUPPORTED_VERSION before Kafka 3.5 */
    /* Of the record with the highest timestamp; before Kafka 3.0, of the first record. Without one,
     * the offset is -1 and the error 0. */
    OFFSET_NEWEST_RECORD,
};

/* `items` is ordered by topic and partition. New leaders are followed until the command's timeout. */
void inventory_offsets(struct remote *r, enum offset_kind kind, struct partition_offset *items,
                       size_t n);
/* The same for the first record at or after a time. Without one, the offset is -1 and the error 0. */
void inventory_offsets_since(struct remote *r, int64_t time_ms, struct partition_offset *items,
                             size_t n);
/* The same for the first record that is no older than its item's `since_ms`, as retention sees it. A
 * Flotilla broker counts the arrival of a record too. */
void inventory_offsets_retained(struct remote *r, struct partition_offset *items, size_t n);
/* Calls back for each topic of each broker's disks. Returns whether every broker has listed its own. */
bool inventory_log_dirs(struct remote *r,
                        void (*each)(void *arg, const struct describe_log_dirs_topic_result *t),
                        void *arg, struct err *err);
/* Sets each `offset` to the size of the partition's largest replica, in bytes. */
bool inventory_sizes(struct remote *r, struct partition_offset *items, size_t n, struct err *err);

/* ---- settings ---- */

struct topic_settings {
    struct slice topic;
    /* Results. */
    const char *failure; /* NULL if they were read */
    struct source_setting *at;
    size_t n;
};

void inventory_settings(struct remote *r, struct topic_settings *items, size_t n, struct arena *a);
/* Reads the settings and the start and end offsets of all selected topics with a few requests. Until
 * r->preloaded is cleared, questions about these get the same results, without a request. */
void inventory_preload(struct remote *r, const struct mirror_selection *selection, struct arena *a);
/* A null slice if the topic has no such setting. */
struct slice inventory_setting(const struct topic_settings *settings, const char *name);
struct topic_config inventory_config(const struct topic_settings *settings);
/* Whether the brokers may have to read the topic's records from a bucket. */
bool inventory_is_tiered(const struct topic_settings *settings);

/* ---- groups ---- */

struct listed_group {
    struct slice id, type; /* the type is empty before Kafka 3.8 */
    struct slice state;    /* empty before Kafka 2.6 */
    int32_t coordinator;
};

struct listed_groups {
    struct listed_group *at; /* ordered by id */
    size_t n;
};

bool inventory_groups(struct remote *r, struct arena *a, struct listed_groups *out,
                      struct err *err);
const struct listed_group *inventory_group(const struct listed_groups *groups, struct slice id);

/* ---- access ---- */

/* A cluster without an authorizer has no ACLs, and the error code SECURITY_DISABLED. */
bool inventory_acls(struct remote *r, struct arena *a, struct describe_acls_response *out,
                    struct err *err);
/* A Flotilla also says which of them it has copied from that cluster. */
bool inventory_marked_acls(struct remote *r, struct slice cluster_id, struct arena *a,
                           struct describe_acls_response *out, struct err *err);
/* True only if the cluster has shown that the user has Describe on it, and so sees every group. */
bool inventory_may_describe_cluster(struct remote *r);
/* A cluster that is too old to list them: false, and `err` says so. */
bool inventory_quotas(struct remote *r, struct arena *a,
                      struct describe_client_quotas_response *out, struct err *err);
/* An object that maps each user to a bit set of its SCRAM mechanisms, or NULL after a failure. */
json_t *inventory_users(struct remote *r, struct err *err);
/* An object that maps the id of each access key to its user, JSON's null if the cluster does not have
 * that feature, or NULL after a failure. */
json_t *inventory_access_keys(struct remote *r, struct err *err);

#endif
