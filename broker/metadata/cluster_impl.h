/* cluster_impl -- the inside of struct cluster, for the files of this noun alone: cluster.c (look-ups,
 * announcements), cluster_apply.c (an image becomes the view), cluster_image.c (and back),
 * cluster_groups.c (the settings of groups). */
#ifndef FLOTILLA_BROKER_METADATA_CLUSTER_IMPL_H
#define FLOTILLA_BROKER_METADATA_CLUSTER_IMPL_H

#include "broker/metadata/cluster.h"
#include "broker/metadata/cluster_changes.h"
#include "broker/metadata/partition_index.h"
#include "common/security/access.h"
#include "proto/allowed_schemas.h"

/* A leader of a raft group that no image named yet: announcements overtake images. */
struct early_leader {
    uint64_t raft_group;
    uint32_t term;
    int32_t broker;
    struct cluster_out_of_sync out_of_sync;
    UT_hash_handle hh;
};

struct deleted_topic {
    struct uuid topic_id;
    char *name;
    UT_hash_handle hh;      /* oldest first */
    UT_hash_handle by_name; /* several can have one name */
};

enum {
    EARLY_LEADERS_MAX = 100000, /* the oldest go first: each new link says them again */
    DELETED_TOPICS_MAX = 10000, /* the oldest go first; the fence refuses their late commands too */
};

struct config_texts {
    struct config_entry_text *at;
    size_t n;
};

struct cluster {
    struct topic_config defaults_local;    /* this broker's */
    struct topic_config defaults_of_files; /* the same, with the cluster's retention in force */
    struct topic_config defaults;          /* with what is set for the cluster over them */
    bool is_loading_cache; /* the images that are applied come from an earlier run */
    struct uuid id;
    uint64_t version;
    uint32_t term;
    int32_t feature_level;
    uint64_t restore_id;
    int32_t restore_offsets_partitions;
    int64_t next_schema_id;                   /* kept only for a recovery of the controllers */
    struct stored_restore_plan *restore_plan; /* NULL if it is empty */
    struct access *access;
    struct cluster_topic *topics_by_id;
    struct cluster_topic *topics_by_name; /* active ones */
    bool are_names_sorted;                /* sorted when they are listed, not with each image */
    struct partition_index partitions;    /* of all topics */
    struct cluster_broker *brokers;       /* in order of id */
    struct cluster_controller *controllers;
    size_t controllers_n;
    struct config_texts configs;
    struct topic_index by_target, by_queue_group, by_plain_name; /* of the active topics */
    struct topic_index by_subscription;                          /* likewise */
    struct cluster_changes changes;
    uint64_t visits;
    struct cluster_group *groups;
    bool are_groups_sorted; /* like the names of topics */
    struct group_config group_defaults;
    size_t group_prefix_bytes_max; /* of any prefix so far, with its asterisk */
    struct arena mirrors_arena;    /* holds `mirrors` */
    struct stored_mirror_array mirrors;
    uint64_t mirrors_version;
    struct deleted_topic *deleted, *deleted_by_name;
    struct early_leader *early;
    void (*on_replaced)(void *arg, int32_t former_leader); /* may be NULL */
    void *on_replaced_arg;
    enum cluster_freshness freshness;
    uint64_t catch_up_until_ms;    /* see cluster_awaits_catch_up; 0: no request has waited yet */
    bool has_heard_unknown_leader; /* since the metadata was last confirmed to be current */
};

void cluster_topic_free(struct cluster_topic *t);
void cluster_partition_set_sync(struct cluster_partition *p,
                                const struct cluster_out_of_sync *from);
/* Copies is_stopping to the brokers of a new image that are still the same processes. */
void cluster_keep_stopping(const struct cluster *c, struct cluster_broker *fresh);
void cluster_brokers_free(struct cluster_broker *brokers);
void cluster_controllers_free(struct cluster_controller *controllers, size_t n);
struct config_texts config_texts_of(const struct config_entry_array *entries);
void config_texts_free(struct config_texts *t);
void cluster_groups_take(struct cluster *c, const struct cluster_image *image);
void cluster_groups_free(struct cluster *c);
void cluster_mirrors_take(struct cluster *c, const struct cluster_image *image);
void cluster_mirrors_free(struct cluster *c);
/* One allocation, for free(). NULL for NULL. */
struct stored_mirror_topic *cluster_mirror_topic_copy(const struct stored_mirror_topic *from);
struct cluster_partition *cluster_group_find(const struct cluster *c, uint64_t raft_group);

/* cluster_changes.c. cluster_apply calls begin before it changes the view, and end when it is done. In
 * between it reports each topic before it frees it, and each new one once that is configured. */
void cluster_changes_begin(struct cluster *c, const struct cluster_image *image);
void cluster_changes_remove(struct cluster *c, const struct cluster_topic *t);
void cluster_changes_add(struct cluster *c, const struct cluster_topic *t);
void cluster_changes_end(struct cluster *c);
void cluster_changes_clear(struct cluster *c);

/* cluster_restore.c. A null slice is an empty plan. */
bool cluster_restore_plan_is_valid(struct slice encoded, struct err *err);
void cluster_restore_plan_take(struct cluster *c, struct slice encoded);
struct slice cluster_restore_plan_encoded(const struct cluster *c);

#endif
