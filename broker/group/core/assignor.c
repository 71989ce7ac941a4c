#include "broker/group/core/assignor.h"

#include <stdbool.h>
#include <stdlib.h>

#include "common/base/assert.h"

/* Who reads each topic: subscribers of topic t are at[first[t] .. first[t + 1]), in order of members. */
struct subscribers {
    uint32_t *first, *at;
};

static void *room(size_t n, size_t size)
{
    void *at = calloc(n + 1, size);
    ASSERT(at != NULL);
    return at;
}

static struct subscribers subscribers_of(const struct assignment *a)
{
    struct subscribers s = { .first = room(a->topics_n + 1, sizeof *s.first) };
    for (uint32_t m = 0; m < a->members_n; m++)
        for (uint32_t i = 0; i < a->members[m].topics_n; i++) {
            ASSERT(a->members[m].topics[i] < a->topics_n);
            s.first[a->members[m].topics[i] + 1]++;
        }
    for (uint32_t t = 0; t < a->topics_n; t++) s.first[t + 1] += s.first[t];
    s.at = room(s.first[a->topics_n], sizeof *s.at);
    uint32_t *next = room(a->topics_n, sizeof *next);
    for (uint32_t m = 0; m < a->members_n; m++)
        for (uint32_t i = 0; i < a->members[m].topics_n; i++) {
            uint32_t t = a->members[m].topics[i];
            s.at[s.first[t] + next[t]++] = m;
        }
    free(next);
    return s;
}

static void subscribers_free(struct subscribers *s)
{
    free(s->first);
    free(s->at);
}

/* ---- range ---- */

static void assign_range(struct assignment *a)
{
    struct subscribers s = subscribers_of(a);
    for (uint32_t t = 0; t < a->topics_n; t++) {
        uint32_t n = s.first[t + 1] - s.first[t], partitions = a->topics[t].partitions, p = 0;
        for (uint32_t i = 0; i < n; i++) {
            uint32_t share = partitions / n + (i < partitions % n);
            for (uint32_t end = p + share; p < end; p++)
                a->topics[t].owners[p] = (int32_t)s.at[s.first[t] + i];
        }
        for (; p < partitions; p++) a->topics[t].owners[p] = ASSIGNOR_NOBODY;
    }
    subscribers_free(&s);
}

/* ---- uniform ---- */

/* A partition in its owner's chain. */
struct held {
    uint32_t topic, partition;
    struct held *next;
};

struct balance {
    struct assignment *a;
    struct subscribers s;
    struct held *partitions; /* all of them */
    struct held **of;        /* [member] its chain, last topics first */
    uint32_t *load;          /* [member] how long that is */
};

static void give(struct balance *b, struct held *h, uint32_t member)
{
    b->a->topics[h->topic].owners[h->partition] = (int32_t)member;
    h->next = b->of[member];
    b->of[member] = h;
    b->load[member]++;
}

/* Of those who read the topic, the first with the least; the topic has readers. */
static uint32_t idlest(const struct balance *b, uint32_t topic)
{
    uint32_t best = b->s.at[b->s.first[topic]];
    for (uint32_t i = b->s.first[topic] + 1; i < b->s.first[topic + 1]; i++)
        if (b->load[b->s.at[i]] < b->load[best]) best = b->s.at[i];
    return best;
}

static bool reads(const struct balance *b, int32_t member, uint32_t topic)
{
    const struct assignor_member *m = &b->a->members[member];
    for (uint32_t i = 0; i < m->topics_n; i++)
        if (m->topics[i] == topic) return true;
    return false;
}

/* Whoever had something and reads it still keeps it for now; what is left goes to the idlest. */
static void deal(struct balance *b)
{
    struct held *h = b->partitions, *left = NULL, **left_end = &left;
    for (uint32_t t = 0; t < b->a->topics_n; t++)
        for (uint32_t p = 0; p < b->a->topics[t].partitions; p++, h++) {
            int32_t *owner = &b->a->topics[t].owners[p];
            *h = (struct held){ .topic = t, .partition = p };
            if (*owner >= 0 && reads(b, *owner, t)) {
                give(b, h, (uint32_t)*owner);
                continue;
            }
            *owner = ASSIGNOR_NOBODY;
            if (b->s.first[t] == b->s.first[t + 1]) continue; /* nobody reads it */
            *left_end = h;
            left_end = &h->next;
        }
    for (struct held *next; left != NULL; left = next) {
        next = left->next;
        give(b, left, idlest(b, left->topic));
    }
}

/* One partition of this member goes to somebody who has less even with it. */
static bool relieve(struct balance *b, uint32_t member)
{
    uint32_t topic = UINT32_MAX, to = 0;
    for (struct held **at = &b->of[member]; *at != NULL; at = &(*at)->next) {
        struct held *h = *at;
        if (h->topic != topic) to = idlest(b, topic = h->topic);
        if (b->load[to] + 1 >= b->load[member]) continue;
        *at = h->next;
        b->load[member]--;
        give(b, h, to);
        return true;
    }
    return false;
}

/* From the busiest down, so that nothing moves twice; again as long as that changes anything: who was
 * relieved may now take from others. */
static void level(struct balance *b)
{
    bool *is_done = room(b->a->members_n, sizeof *is_done);
    for (bool has_moved = true; has_moved;) {
        has_moved = false;
        for (uint32_t m = 0; m < b->a->members_n; m++) is_done[m] = false;
        for (;;) {
            int32_t busiest = -1;
            for (uint32_t m = 0; m < b->a->members_n; m++)
                if (!is_done[m] && (busiest < 0 || b->load[m] > b->load[busiest]))
                    busiest = (int32_t)m;
            if (busiest < 0) break;
            if (relieve(b, (uint32_t)busiest))
                has_moved = true;
            else
                is_done[busiest] = true;
        }
    }
    free(is_done);
}

static void assign_uniform(struct assignment *a)
{
    size_t partitions = 0;
    for (uint32_t t = 0; t < a->topics_n; t++) partitions += a->topics[t].partitions;
    struct balance b = { .a = a,
                         .s = subscribers_of(a),
                         .partitions = room(partitions, sizeof *b.partitions),
                         .of = room(a->members_n, sizeof *b.of),
                         .load = room(a->members_n, sizeof *b.load) };
    deal(&b);
    level(&b);
    subscribers_free(&b.s);
    free(b.partitions);
    free(b.of);
    free(b.load);
}

/* ---- by name ---- */

const struct assignor assignors[] = { { "uniform", assign_uniform }, { "range", assign_range } };
const size_t assignors_n = sizeof assignors / sizeof *assignors;

const struct assignor *assignor_find(struct slice name)
{
    for (size_t i = 0; i < assignors_n; i++)
        if (slice_equal_text(name, assignors[i].name)) return &assignors[i];
    return NULL;
}
