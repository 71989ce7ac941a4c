/* Finds the topics that validate schemas against a subject without a version. */
#ifndef FLOTILLA_CONTROLLER_STATE_MISSING_SUBJECTS_H
#define FLOTILLA_CONTROLLER_STATE_MISSING_SUBJECTS_H

#include "common/base/arena.h"
#include "controller/state/store.h"

struct missing_subject {
    struct uuid topic_id;
    int32_t partitions;
    const char *topic, *subject;
    const char *setting; /* that turns the validation on */
    bool has_deleted_versions;
    struct missing_subject *next;
};

/* The list is in the arena. Returns false if that is full. */
bool missing_subjects_find(struct store *s, struct arena *a, struct missing_subject **out);

#endif
