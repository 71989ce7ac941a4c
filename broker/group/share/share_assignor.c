#include "broker/group/share/share_assignor.h"

#include <stdbool.h>
#include <stdlib.h>

#include "common/base/assert.h"

/* The members, or the partitions. Each takes part in `base` pairs, and `extras` of them in one more. */
struct side {
    uint32_t *load;
    uint32_t n, base, extras;
};

static struct side side_new(uint32_t n, uint32_t pairs)
{
    struct side s = { calloc(n, sizeof *s.load), n, pairs / n, pairs % n };
    ASSERT(s.load != NULL);
    return s;
}

static bool has_room(const struct side *s, uint32_t i)
{
    return s->load[i] < s->base || (s->load[i] == s->base && s->extras > 0);
}

static void take(struct side *s, uint32_t i)
{
    if (s->load[i]++ == s->base) s->extras--;
}

/* Room never comes back, so all searches of one side together go around it once. */
static uint32_t next_with_room(const struct side *s, uint32_t i)
{
    while (!has_room(s, i)) i = (i + 1) % s->n;
    return i;
}

uint32_t share_assign(const struct share_assignor_input *in, struct share_pair *out)
{
    ASSERT(in->members > 0 && in->partitions > 0);
    uint32_t pairs = in->members > in->partitions ? in->members : in->partitions, n = 0;
    struct side members = side_new(in->members, pairs);
    struct side partitions = side_new(in->partitions, pairs);
    for (uint32_t i = 0; i < in->current_n; i++) {
        struct share_pair p = in->current[i];
        if (!has_room(&members, p.member) || !has_room(&partitions, p.partition)) continue;
        take(&members, p.member);
        take(&partitions, p.partition);
        out[n++] = p;
    }
    /* No pair can repeat, because on one side each element is in exactly one pair. */
    for (struct share_pair p = { in->first_member % in->members, 0 }; n < pairs; out[n++] = p) {
        p.member = next_with_room(&members, p.member);
        p.partition = next_with_room(&partitions, p.partition);
        take(&members, p.member);
        take(&partitions, p.partition);
    }
    free(members.load);
    free(partitions.load);
    return pairs;
}
