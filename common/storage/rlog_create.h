/* Creates the directories of many logs with two syncs in all, where rlog_create needs five for each.
 *
 * Blocking, for a job. The directories must have the same parent, on a file system whose syncfs
 * reports errors (group_commit_reaches). */
#ifndef FLOTILLA_COMMON_STORAGE_RLOG_CREATE_H
#define FLOTILLA_COMMON_STORAGE_RLOG_CREATE_H

#include "common/storage/rlog.h"

struct rlog_creation {
    const char *folder;
    struct rlog_birth birth;
    /* The result. True: the directory is new, complete and durable. False: it existed and was not
     * touched, or an operation failed; rlog_create then finishes it or reports the cause. */
    bool is_created;
};

void rlog_create_all(struct env *env, struct rlog_creation *all, size_t n);

/* For rlog_open.c: sets what recovery would find in a directory that was created with `birth` and not
 * touched since. It does no I/O, and leaves the files closed. */
void rlog_init_created(struct rlog *l, const struct rlog_birth *birth);

#endif
