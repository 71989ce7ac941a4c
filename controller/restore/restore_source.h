/* What the bucket holds of a lost cluster: its metadata, and how much of each topic can be restored.
 * It can also be limited to one topic of this cluster. Reading it changes nothing in the bucket.
 *
 * Owned by a restore or its preview, and used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_RESTORE_RESTORE_SOURCE_H
#define FLOTILLA_CONTROLLER_RESTORE_RESTORE_SOURCE_H

#include "common/config/config.h"
#include "common/remote/bucket.h"
#include "common/remote/chain_verifier.h"
#include "common/security/access.h"
#include "controller/reconcile/copy_guard.h"
#include "controller/restore/expected_ends.h"
#include "controller/restore/history_listing.h"
#include "controller/restore/metadata_download.h"
#include "controller/state/query.h"
#include "proto/gen/cluster_image.h"
#include "proto/gen/restore_cluster.h"
#include "proto/gen/restore_plan.h"
#include "proto/gen/schema_tables.h"

struct source_topic {
    struct topic_row row;
    struct config_entry_array configs;
    int64_t retention_ms; /* negative if there is no limit */
    struct restore_cluster_topic summary;
    /* Its retention follows share groups that only the backups of offsets name. */
    bool follows_share_groups;
    bool is_deleted_staging; /* that is restored by itself, beside its tiered target */
    bool has_new_gap;        /* that no earlier restore has accepted */
};

struct deleted_source_topic {
    struct uuid topic_id;
    struct kept_topic *kept; /* NULL if the backup lacks the topic's definition */
};

enum source_state { SOURCE_READING, SOURCE_READY, SOURCE_FAILED };

struct restore_source_opts {
    struct env *env;
    struct store *store; /* this cluster's; if it is NULL, loading the backup may block */
    struct bucket *bucket;
    const struct config_controller *config;
    int64_t default_retention_ms; /* of this cluster's brokers; negative if they have no limit */
    enum restore_gaps gaps;
    int64_t backup_ms;   /* use the last backup of the history up to this time; 0: the newest */
    bool narrows_access; /* of that backup by the newest one (restore_access.h) */
    bool checks_offsets; /* download the backups of the offsets, to find those that are lost */
    const char *scratch_name; /* of a temporary database in the data directory; NULL: the default */
    /* May be NULL. Gets each partition's chain, also if its topic then turns out to be deleted. */
    struct chain_verifier *verifier;
};

struct restore_source {
    struct restore_source_opts opts;
    enum source_state state;
    struct err detail;             /* what is being read, or why that failed */
    struct int64_array backups_ms; /* the end of the history, oldest first; also after a failure */
    /* Complete once the state is READY. */
    struct restore_cluster_preview preview; /* without its topics and its obstacle */
    struct source_topic *topics;            /* ordered by id; of the internal ones, only the next */
    size_t topics_n;
    const struct source_topic *consumer_offsets; /* NULL if the cluster had none */
    int32_t offsets_backups;                     /* how many the coordinators look for */
    struct config_entry_array cluster_configs;
    struct cluster_image_group_array group_configs;
    struct access *access;
    struct original_access access_options, newest_access_options;
    uint64_t next_producer_id;
    struct store *schemas;  /* the backup, which stays open; NULL if its registry was never used */
    int64_t next_schema_id; /* above those that the cluster may have used after the backup */
    struct stored_subject registry_settings; /* see schemas_global */
    /* Their objects may still be in the bucket. If an id is repeated, its first entry counts. */
    ARRAY_OF(struct deleted_source_topic) deleted_topics;
    /* Deleted after the backup that the operator has chosen, or the source of an unfinished copy. */
    ARRAY_OF(struct uuid) revived_topics;
    int64_t chosen_backup_ms; /* 0: the newest */
    /* private */
    int32_t feature_level;           /* of the backup */
    bool is_reading_newest;          /* only for its access, before the chosen backup */
    size_t untried_backups;          /* of the history, in case the newest is damaged */
    struct access *newest_access;    /* NULL unless it narrows `access` */
    struct topic_rows newest_topics; /* of the same backup as that */
    bool tiers_by_default;
    int32_t offsets_partition;
    int64_t forgotten_ms; /* offsets that were deleted up to then may be absent */
    struct topic_restore_plan_array topic_restores; /* of the backup */
    char prefix[UUID_TEXT_SIZE + 1];
    struct int32_array partitions; /* of the one topic; empty: all */
    struct arena arena;
    struct history_listing history;
    struct bucket_request request;
    struct metadata_download download;
    struct env_deferred next_download;
    size_t keys;
    struct remote_partition listed; /* whose keys `listing` has */
    struct restore_listing listing;
    struct expected_ends expected;
    struct uuid last_unknown;
};

/* Both start reading, and copy their arguments. The owner polls `state`. */
struct restore_source *restore_source_new(const struct restore_source_opts *opts);
/* `store` has the defaults of the topic's settings. An empty `partitions` means all. */
struct restore_source *restore_source_of_topic(const struct restore_source_opts *opts,
                                               struct store *store,
                                               const struct source_topic *topic,
                                               struct int32_array partitions);
/* Accepts NULL. */
void restore_source_free(struct restore_source *s);
/* NULL if the backup has no such topic. */
struct source_topic *restore_source_topic(const struct restore_source *s, struct uuid topic_id);

#endif
