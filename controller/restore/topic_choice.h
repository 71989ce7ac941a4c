/* Works out what `flotilla topic restore` means in the cluster's present state. Nothing here has
 * effects, or reads the bucket.
 *
 * If the target exists, its partitions that have lost all replicas are restored in place. Otherwise
 * it is created with a new id, as a copy of a live, deleted or forgotten topic. */
#ifndef FLOTILLA_CONTROLLER_RESTORE_TOPIC_CHOICE_H
#define FLOTILLA_CONTROLLER_RESTORE_TOPIC_CHOICE_H

#include "controller/restore/restore_context.h"

enum topic_choice_kind { TOPIC_CHOICE_COPY, TOPIC_CHOICE_IN_PLACE, TOPIC_CHOICE_FOLLOW };

/* It borrows from the call. */
struct topic_choice {
    enum topic_choice_kind kind;
    struct source_topic topic;     /* the source's id, and the target's name and settings */
    struct int32_array partitions; /* empty: all */
    const struct topic_restore_plan *earlier; /* the target's latest restore, or NULL */
    /* The names at the other ends of the subscriptions that a copy lacks. */
    struct string_array former_sources, former_subscribers;
    /* Of a deleted source: the staging topics that were deleted with it, in the form of `topic`. */
    struct source_topic *staging;
    size_t staging_n;
    struct slice
        queue_group; /* gets back the settings that were deleted with the source; empty: none */
    bool restores_progress; /* of the groups, from the backup of their offsets */
};

/* Any result but OK has its cause in call->err. */
enum status topic_choice_make(const struct cluster_restore_opts *o, struct restore_call *call,
                              struct topic_choice *out);

#endif
