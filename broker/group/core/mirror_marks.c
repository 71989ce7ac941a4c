#include "broker/group/core/mirror_marks.h"

#include <stdlib.h>

#include "common/base/assert.h"

enum { MARK_FIXED_BYTES = 24 };

struct marking_mirror {
    uint64_t since_version;
    struct marked_group *groups;
    struct marking_mirror *next;
};

static struct marked_group *groups_of(const struct mirror_marks *all, uint64_t mirror)
{
    for (const struct marking_mirror *m = all->mirrors; m != NULL; m = m->next)
        if (m->since_version == mirror) return m->groups;
    return NULL;
}

static struct marked_group *find(const struct mirror_marks *all, uint64_t mirror, struct slice id)
{
    struct marked_group *groups = groups_of(all, mirror), *g;
    HASH_FIND(hh, groups, id.at, id.n, g);
    return g;
}

/* The link that points to the mirror, or to the place for it. */
static struct marking_mirror **link_to(struct mirror_marks *all, uint64_t mirror)
{
    struct marking_mirror **link = &all->mirrors;
    while (*link != NULL && (*link)->since_version < mirror) link = &(*link)->next;
    return link;
}

static struct marked_group *add(struct mirror_marks *all, uint64_t mirror, struct slice id)
{
    struct marking_mirror **link = link_to(all, mirror);
    if (*link == NULL || (*link)->since_version != mirror) {
        struct marking_mirror *m = calloc(1, sizeof *m);
        ASSERT(m != NULL);
        *m = (struct marking_mirror){ .since_version = mirror, .next = *link };
        *link = m;
    }
    struct marked_group *g = calloc(1, sizeof *g + id.n);
    ASSERT(g != NULL);
    if (id.n > 0) memcpy(g + 1, id.at, id.n);
    g->id = slice_of(g + 1, id.n);
    HASH_ADD_KEYPTR(hh, (*link)->groups, g->id.at, g->id.n, g);
    all->bytes += MARK_FIXED_BYTES + id.n;
    return g;
}

static void remove_group(struct mirror_marks *all, struct marking_mirror **link,
                         struct marked_group *g)
{
    struct marking_mirror *m = *link;
    all->bytes -= MARK_FIXED_BYTES + g->id.n;
    HASH_DEL(m->groups, g);
    free(g);
    if (m->groups != NULL) return;
    *link = m->next;
    free(m);
}

void mirror_marks_close(struct mirror_marks *all)
{
    while (all->mirrors != NULL) remove_group(all, &all->mirrors, all->mirrors->groups);
}

void mirror_marks_set(struct mirror_marks *all, uint64_t mirror, struct slice group_id,
                      struct mirror_mark_value value)
{
    struct marked_group *g = find(all, mirror, group_id);
    if (value.mark == MIRROR_MARK_NONE) {
        if (g != NULL) remove_group(all, link_to(all, mirror), g);
        return;
    }
    if (g == NULL) g = add(all, mirror, group_id);
    g->value = value;
}

const struct marked_group *mirror_marks_find(const struct mirror_marks *all, uint64_t mirror,
                                             struct slice group_id)
{
    return find(all, mirror, group_id);
}

enum mirror_mark mirror_marks_get(const struct mirror_marks *all, uint64_t mirror,
                                  struct slice group_id)
{
    const struct marked_group *g = find(all, mirror, group_id);
    return g != NULL ? g->value.mark : MIRROR_MARK_NONE;
}

uint64_t mirror_marks_next_mirror(const struct mirror_marks *all, uint64_t after)
{
    for (const struct marking_mirror *m = all->mirrors; m != NULL; m = m->next)
        if (m->since_version > after) return m->since_version;
    return 0;
}

const struct marked_group *mirror_marks_next(const struct mirror_marks *all, uint64_t mirror,
                                             const struct marked_group *after)
{
    return after == NULL ? groups_of(all, mirror) : after->hh.next;
}
