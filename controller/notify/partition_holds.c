#include "controller/notify/partition_holds.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"

struct partition_hold {
    struct hold_down hold;
    bool is_open, is_listed;
    UT_hash_handle hh;
    char name[];
};

static struct partition_hold *find(const struct partition_holds *all, enum problem_code code,
                                   struct slice name)
{
    struct partition_hold *p;
    HASH_FIND(hh, all->of[code], name.at, name.n, p);
    return p;
}

struct hold_down *partition_holds_note(struct partition_holds *all, enum problem_code code,
                                       struct slice name, const struct hold_down *first)
{
    struct partition_hold *p = find(all, code, name);
    if (p == NULL) {
        if (HASH_COUNT(all->of[code]) >= PARTITION_HOLDS_PER_CODE_MAX) return NULL;
        p = calloc(1, sizeof *p + name.n);
        ASSERT(p != NULL && name.n > 0);
        memcpy(p->name, name.at, name.n);
        HASH_ADD_KEYPTR(hh, all->of[code], p->name, name.n, p);
    }
    if (!p->is_open) hold_down_begin(&p->hold, first->began_ms, first->known_ms);
    p->is_open = p->is_listed = true;
    return &p->hold;
}

const struct hold_down *partition_holds_find(const struct partition_holds *all,
                                             enum problem_code code, struct slice name)
{
    const struct partition_hold *p = find(all, code, name);
    return p != NULL && p->is_open ? &p->hold : NULL;
}

static void forget(struct partition_holds *all, enum problem_code code, struct partition_hold *p)
{
    HASH_DELETE(hh, all->of[code], p);
    free(p);
}

void partition_holds_finish_sweep(struct partition_holds *all, int64_t now_ms)
{
    for (enum problem_code code = 0; code < PROBLEM_CODES; code++) {
        /* A rolling restart degrades a partition once for each replica, but leaves it available. */
        bool counts_episodes = problem_row(code)->severity == PROBLEM_SEVERITY_CRITICAL;
        struct partition_hold *p, *next;
        HASH_ITER(hh, all->of[code], p, next)
        {
            if (p->is_open && !p->is_listed) hold_down_end(&p->hold, now_ms);
            p->is_open = p->is_listed;
            p->is_listed = false;
            if (!p->is_open && !(counts_episodes && hold_down_may_continue(&p->hold, now_ms)))
                forget(all, code, p);
        }
    }
}

void partition_holds_close(struct partition_holds *all)
{
    for (enum problem_code code = 0; code < PROBLEM_CODES; code++) {
        struct partition_hold *p, *next;
        HASH_ITER(hh, all->of[code], p, next) forget(all, code, p);
    }
}
