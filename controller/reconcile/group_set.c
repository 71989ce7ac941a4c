#include "controller/reconcile/group_set.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"

struct group_set_member {
    uint64_t raft_group;
    UT_hash_handle hh;
};

static struct group_set_member *find(const struct group_set *s, uint64_t raft_group)
{
    struct group_set_member *m;
    HASH_FIND(hh, s->members, &raft_group, sizeof raft_group, m);
    return m;
}

static void drop(struct group_set *s, struct group_set_member *m)
{
    HASH_DEL(s->members, m);
    free(m);
}

void group_set_add(struct group_set *s, uint64_t raft_group)
{
    if (find(s, raft_group) != NULL) return;
    struct group_set_member *m = calloc(1, sizeof *m);
    ASSERT(m != NULL);
    m->raft_group = raft_group;
    HASH_ADD(hh, s->members, raft_group, sizeof m->raft_group, m);
}

void group_set_remove(struct group_set *s, uint64_t raft_group)
{
    struct group_set_member *m = find(s, raft_group);
    if (m != NULL) drop(s, m);
}

bool group_set_has(const struct group_set *s, uint64_t raft_group)
{
    return find(s, raft_group) != NULL;
}

size_t group_set_count(const struct group_set *s)
{
    return HASH_COUNT(s->members);
}

bool group_set_pop(struct group_set *s, uint64_t *raft_group)
{
    if (s->members == NULL) return false;
    *raft_group = s->members->raft_group;
    drop(s, s->members);
    return true;
}

void group_set_move(struct group_set *to, struct group_set *from, size_t max)
{
    uint64_t raft_group;
    for (size_t i = 0; i < max && group_set_pop(from, &raft_group); i++)
        group_set_add(to, raft_group);
}

void group_set_clear(struct group_set *s)
{
    while (s->members != NULL) drop(s, s->members);
}

void group_changes_clear(struct group_changes *c)
{
    group_set_clear(&c->groups);
    group_set_clear(&c->brokers);
    c->has_unknown_tombstones = false;
}
