/* For each mirror, which groups it copies and which it must leave alone. A mirror is named by its
 * since_version, which is never 0.
 *
 * Part of the ledger, but apart from its groups: a mark outlives the deletion or expiry of its group,
 * and does not make a group exist. */
#ifndef FLOTILLA_BROKER_GROUP_CORE_MIRROR_MARKS_H
#define FLOTILLA_BROKER_GROUP_CORE_MIRROR_MARKS_H

#include "common/base/hash_table.h"
#include "proto/gen/mirror_mark.h"

struct marked_group {
    struct slice id;
    struct mirror_mark_value value;
    /* private */
    UT_hash_handle hh;
};

/* A zeroed struct is empty. */
struct mirror_marks {
    size_t bytes; /* about what a checkpoint takes */
    /* private */
    struct marking_mirror *mirrors; /* in ascending order; each has a group */
};

void mirror_marks_close(struct mirror_marks *all);
/* MIRROR_MARK_NONE removes the mark. */
void mirror_marks_set(struct mirror_marks *all, uint64_t mirror, struct slice group_id,
                      struct mirror_mark_value value);
/* NULL if the group has no mark. */
const struct marked_group *mirror_marks_find(const struct mirror_marks *all, uint64_t mirror,
                                             struct slice group_id);
enum mirror_mark mirror_marks_get(const struct mirror_marks *all, uint64_t mirror,
                                  struct slice group_id);
/* The lowest mirror above `after` that has a mark, or 0. */
uint64_t mirror_marks_next_mirror(const struct mirror_marks *all, uint64_t after);
/* Iterates over one mirror's groups. NULL begins and ends. */
const struct marked_group *mirror_marks_next(const struct mirror_marks *all, uint64_t mirror,
                                             const struct marked_group *after);

#endif
