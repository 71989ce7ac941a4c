/* Decides what a comparison of the source's topics with the tables calls for. Everything is pure. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_TOPIC_PLAN_H
#define FLOTILLA_CONTROLLER_MIRROR_TOPIC_PLAN_H

#include "common/config/mirror_settings.h"
#include "common/kafka_client/metadata.h"
#include "controller/state/query.h"
#include "controller/state/query_mirrors.h"
#include "proto/gen/describe_mirrors.h"

enum topic_interest {
    TOPIC_IS_IGNORED, /* it is internal, or does not exist */
    TOPIC_IS_WANTED,
    TOPIC_IS_LEFT_OUT,     /* it is not selected, or its promoted copy was deleted here */
    TOPIC_MAY_BE_LEFT_OUT, /* a promoted copy of that name was deleted, but its id is unknown */
};

enum topic_interest topic_plan_interest(const struct stored_mirror *m,
                                        const struct kafka_topic *source);

/* Whether the mirror should have a copy of this topic of the source. */
bool topic_plan_wants(const struct stored_mirror *m, const struct kafka_topic *source);

/* Whether the mirror would want this topic, had its copying not ended. */
bool topic_plan_is_late(const struct stored_mirror *m, const struct kafka_topic *source);

enum source_presence {
    SOURCE_HAS_TOPIC,
    SOURCE_LACKS_TOPIC, /* it was deleted, or the name belongs to another topic now */
    SOURCE_DENIES_TOPIC,
    SOURCE_IS_UNSURE, /* any other error, or no word about it */
};

/* `source` is NULL if the source's metadata does not mention the name. */
enum source_presence topic_plan_presence(const struct mirror_topic_row *copy,
                                         const struct kafka_topic *source);

/* The entries that turn `stored` into `wanted`. Settings that a mirror does not copy are left alone.
 * Returns INVALID with the cause if the result contradicts itself, or NO_MEMORY. */
enum status topic_plan_settings(const struct mirror_settings *wanted,
                                const struct config_rows *stored,
                                const struct topic_config *defaults, struct arena *a,
                                struct config_entry_array *out, struct err *err);

/* Adds to the result of topic_plan_settings the local settings, such as tiering, that the topic had
 * before it was deleted for a new copy. `before` may be NULL. */
void topic_plan_inherit(const struct mirror_settings *wanted,
                        const struct mirror_recopied_topic *before, struct config_entry_array *out);

struct tiering_copy {
    const char *stated;          /* struct mirror_settings.tiering */
    bool is_untiered_by_cluster; /* likewise */
    bool has_bucket, is_reverse;
    int32_t feature_level;
};

/* Adds the entries for remote.storage.enable to the result of the two functions above. The source's
 * false always applies. Its true applies if there is a bucket, unless the operator has set false on
 * the copy of a mirror that is not reverse. Returns false in that last case. The copy inherits a false
 * that is the source's default. */
bool topic_plan_tiering(struct tiering_copy copy, const struct config_rows *stored,
                        struct config_entry_array *out);

/* Whether one of the source's mirrors, which `theirs` describes, copies this topic back from `m`. */
bool topic_plan_is_returned(const struct stored_mirror *m,
                            const struct describe_mirrors_mirror_array *theirs, const char *name,
                            struct uuid local_id);

/* Finds where the source's own mirror of `local` has ended, so that a reverse mirror can continue
 * there. `theirs` describes the source's mirrors. `promoted` is where a mirror of this cluster has
 * ended the topic, or NULL. Returns CONFLICT if that was later, NOT_FOUND with the cause, or NO_MEMORY. */
enum status topic_plan_reverse(const struct describe_mirrors_response *theirs,
                               const struct stored_mirror_topic *promoted,
                               const struct topic_row *local, const struct kafka_topic *source,
                               struct arena *a, struct int64_array *ends, struct err *err);

#endif
