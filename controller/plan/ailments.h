/* ailments -- what does not mend itself, and since when this controller has seen it so: a broker that
 * came back with a new folder, a replica whose log is damaged or gone. A person may say what to do;
 * after `replace_after` the planner does (plan_replace.c). Lives in the leading controller only: a new
 * leader counts anew. No clock: time is an argument.
 *
 *   (none) -ailments_look: it is so-> counted -ailments_look: not any more-> (none)
 * owner   the reconciler (runner) */
#ifndef FLOTILLA_CONTROLLER_PLAN_AILMENTS_H
#define FLOTILLA_CONTROLLER_PLAN_AILMENTS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/hash_table.h"

struct seen;
struct wanted;

/* A replica; or, with raft group 0, the broker of that node id. Hashed by its bytes: no padding. */
struct ailment_key {
    uint64_t raft_group;
    uint64_t id;
};

struct ailment {
    struct ailment_key key;
    uint64_t since_ms;
    UT_hash_handle hh;
};

struct ailments {
    uint64_t replace_after_ms; /* 0: never without a person */
    /* private */
    struct ailment *by_key;
};

void ailments_init(struct ailments *a, uint64_t replace_after_ms);
void ailments_close(struct ailments *a);
/* Compares: what is ill is counted from now on, what is well is forgotten; while a broker is away
 * nothing new is known of its replicas. Ailments of partitions outside `w` are kept. */
void ailments_look(struct ailments *a, const struct wanted *w, const struct seen *s,
                   uint64_t now_ms);
/* Forgets the ailments of replicas and brokers that no longer exist. */
void ailments_prune(struct ailments *a, bool (*exists)(void *arg, struct ailment_key key),
                    void *arg);
/* When it may be replaced without a person; 0 = never, as far as is known. a may be NULL. */
uint64_t ailments_due_ms(const struct ailments *a, struct ailment_key key);

#endif
