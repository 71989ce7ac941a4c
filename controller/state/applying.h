/* applying -- private to controller/state: one command on its way into the tables. Each apply_x is one
 * command: it looks, rejects or changes. What it changed before it rejects is taken back. */
#ifndef FLOTILLA_CONTROLLER_STATE_APPLYING_H
#define FLOTILLA_CONTROLLER_STATE_APPLYING_H

#include "controller/plan/membership.h" /* enum replica_fate */
#include "controller/state/apply.h"
#include "controller/state/query.h" /* enum topic_state, broker_state */
#include "controller/state/sql.h"
#include "controller/state/store_private.h"
#include "proto/gen/metadata_commands.h"
#include "proto/kafka_error.h"

struct applying {
    struct store *s;
    uint64_t index;
    struct apply_result *out;
    struct slice principal; /* that requested the command; empty if the controllers decided it */
};

/* The first rejection stands. */
__attribute__((format(printf, 4, 5))) void reject(struct applying *a, enum status status,
                                                  enum kafka_error code, const char *format, ...);
static inline bool is_rejected(const struct applying *a)
{
    return a->out->status != STATUS_OK;
}

/* ---- marks: what readers must read again ---- */

void touch_topic(struct applying *a, struct uuid topic_id);
void touch_partition(struct applying *a, uint64_t raft_group);
/* Brokers, controllers, cluster configs. */
void touch_nodes(struct applying *a);

/* ---- rows that several commands need (apply_common.c) ---- */

/* An active topic; rejects otherwise. */
bool need_active_topic(struct applying *a, struct uuid topic_id);
/* A partition of an active topic; 0 = rejected. */
uint64_t need_partition(struct applying *a, struct uuid topic_id, int32_t partition);
/* Known brokers that may take replicas, no duplicates, 1 to 5 of them; rejects otherwise. */
bool need_brokers(struct applying *a, const struct int32_array *brokers);
/* Rejects a "Broker" or "Controller" whose program is too old for the cluster's feature level. */
bool need_feature_level(struct applying *a, const char *role, int32_t node_id, int32_t level_max);
int64_t count_rows(struct store *s, const char *literal, uint64_t id);

struct new_replica {
    uint64_t raft_group;
    int32_t broker;
    int64_t position;
    bool founder;
    uint64_t refound_from;
    uint64_t replica_id; /* 0: it is drawn */
};
/* Returns its id. */
uint64_t insert_replica(struct applying *a, const struct new_replica *r);
void set_fate(struct applying *a, uint64_t raft_group, uint64_t replica_id, enum replica_fate fate);
/* See query_term_floor. */
void raise_term_floor(struct applying *a, uint32_t term);
/* The row becomes a tombstone. */
void bury_replica(struct applying *a, uint64_t raft_group, uint64_t replica_id);
/* This replica's log is gone: it is lost, and another takes its place on the same broker. */
uint64_t replace_replica(struct applying *a, uint64_t raft_group, uint64_t replica_id);

/* ---- access control (access_apply.c) ---- */

void touch_access(struct applying *a);
void apply_alter_credentials(struct applying *a,
                             const struct metadata_command_alter_credentials *x);
void apply_alter_acls(struct applying *a, const struct metadata_command_alter_acls *x);
void apply_alter_quotas(struct applying *a, const struct metadata_command_alter_quotas *x);
/* The ACLs and quotas that the mirror has copied become ordinary ones. */
void access_unmark(struct applying *a, struct slice mirror);
void apply_revoke_certificate(struct applying *a,
                              const struct metadata_command_revoke_certificate *x);

/* ---- the commands ---- */

void apply_found(struct applying *a, const struct metadata_command_found *x);
void apply_create_topic(struct applying *a, const struct metadata_command_create_topic *x);
void apply_adopt_topic(struct applying *a, const struct metadata_command_adopt_topic *x);
void apply_adopt_replicas(struct applying *a, const struct metadata_command_adopt_replicas *x);
void apply_discard_replicas(struct applying *a, const struct metadata_command_discard_replicas *x);
void apply_delete_topic(struct applying *a, const struct metadata_command_delete_topic *x);
void apply_undelete_topic(struct applying *a, const struct metadata_command_undelete_topic *x);
void apply_finish_delete(struct applying *a, const struct metadata_command_finish_delete *x);
void apply_create_partitions(struct applying *a,
                             const struct metadata_command_create_partitions *x);
/* A new default of the cluster replaces the one that promoted topics have inherited. */
void topics_follow_default(struct applying *a, struct slice broker_option);
void apply_set_topic_configs(struct applying *a,
                             const struct metadata_command_set_topic_configs *x);
void apply_set_cluster_configs(struct applying *a,
                               const struct metadata_command_set_cluster_configs *x);
void apply_register_broker(struct applying *a, const struct metadata_command_register_broker *x);
void apply_replace_broker(struct applying *a, const struct metadata_command_replace_broker *x);
void apply_remove_broker(struct applying *a, const struct metadata_command_remove_broker *x);
void apply_assign_partition(struct applying *a, const struct metadata_command_assign_partition *x);
void apply_record_replicas(struct applying *a, const struct metadata_command_record_replicas *x);
void apply_replace_replica(struct applying *a, const struct metadata_command_replace_replica *x);
void apply_tombstone_replicas(struct applying *a,
                              const struct metadata_command_tombstone_replicas *x);
void apply_erased_replicas(struct applying *a, const struct metadata_command_erased_replicas *x);
void apply_recover_partition(struct applying *a,
                             const struct metadata_command_recover_partition *x);
void apply_allocate_producer_ids(struct applying *a,
                                 const struct metadata_command_allocate_producer_ids *x);
void apply_add_controller(struct applying *a, const struct metadata_command_add_controller *x);
void apply_remove_controller(struct applying *a,
                             const struct metadata_command_remove_controller *x);
void apply_record_controllers(struct applying *a,
                              const struct metadata_command_record_controllers *x);
void apply_move_controller(struct applying *a, const struct metadata_command_move_controller *x);
void apply_set_feature_level(struct applying *a,
                             const struct metadata_command_set_feature_level *x);

#endif
