/* Decides the next step of a tiered partition's leader. Pure: a view in, a step out. */
#ifndef FLOTILLA_BROKER_TIERING_TIERING_PLAN_H
#define FLOTILLA_BROKER_TIERING_TIERING_PLAN_H

#include "broker/tiering/manifest.h"
#include "common/config/topic.h"

enum {
    TIERING_MERGE_OBJECTS_MAX = 256, /* so many small objects are merged, whatever their size */
    TIERING_LOW_DISK_UPLOAD_MS = 10 * 1000, /* how long records wait while a disk is low */
    TIERING_OUTAGE_MS = 3600 * 1000,        /* how long failing uploads hold compaction back */
    TIERING_REBUILD_AGE_MS = 7 * 24 * 3600 * 1000,
    /* A restore downloads every object of a compacted topic. So the chain is rebuilt when it has this
     * many objects, and one more for every so many bytes of the log. */
    TIERING_REBUILD_OBJECTS_MIN = 64,
    TIERING_REBUILD_BYTES_PER_OBJECT = 256 << 10,
};

struct tiering_view {
    const struct manifest *manifest;
    const struct topic_config *config;
    uint64_t metadata_version; /* that `config` comes from */
    uint64_t object_bytes, upload_every_ms;
    uint32_t term;
    int64_t wall_ms;

    /* The leader's log. */
    uint64_t log_start_offset, last_stable_offset, high_watermark;
    uint64_t clean_offset;         /* compaction has rewritten the records below it */
    uint64_t discarded_end_offset; /* a queue may have lost finished records below it */
    uint64_t local_bytes;
    uint64_t expired_offset; /* where local.retention.* would let the local log start */
    uint64_t needed_offset;  /* which the local start offset must not pass */
    bool is_disk_low;        /* of any voter */

    /* The records after the chain's end. */
    uint64_t waiting_bytes; /* an estimate */
    uint64_t lag_ms;
    bool has_inherited_backlog; /* some have waited under an earlier leader */
    bool is_hurried;            /* an operator waits for some */

    bool has_bucket;
    bool awaits_listing;   /* this leader has not yet compared the manifest with the bucket */
    bool has_lost_uploads; /* see lost_uploads.h */
    bool was_restored;   /* so even an empty log needs a generation, which hides earlier objects */
    bool is_backing_off; /* no request may start now */
    bool is_failing;     /* the last upload has failed */
    uint64_t failing_ms;
    bool has_probed;      /* the last step was a probe, and it has succeeded */
    bool prefers_rebuild; /* the last upload was not for the rebuild */
    /* The first object that is missing or corrupt and has records that are local, or NULL. */
    const struct remote_object *damaged;
};

enum upload_kind { UPLOAD_APPEND, UPLOAD_MERGE, UPLOAD_REPAIR };

struct upload_plan {
    enum upload_kind kind;
    uint64_t generation, first_offset;
    /* The object ends in this range. From the minimum on, its size or time span may end it. */
    uint64_t end_offset_min, end_offset_max;
    uint64_t expected_bytes;
    int64_t span_ms;        /* 0: no limit */
    bool is_final;          /* whatever its size */
    uint64_t damaged_nonce; /* of the object that a repair replaces */
    bool is_retry;          /* the leader sets it if its last upload has failed */
};

enum tiering_step_kind { TIERING_WAIT, TIERING_PROPOSE, TIERING_UPLOAD, TIERING_PROBE };

struct tiering_step {
    enum tiering_step_kind kind;
    struct tiering_entry entry;
    struct upload_plan upload;
};

struct tiering_step tiering_plan(const struct tiering_view *v);
/* The entry that lets the leader delete the unreferenced objects of all generations so far. */
struct tiering_entry tiering_plan_release(const struct tiering_view *v);

#endif
