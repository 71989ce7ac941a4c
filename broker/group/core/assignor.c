#include "broker/group/core/assignor.h"

#include <stdbool.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/deadlines.h"
#include "common/base/hash_table.h"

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

/* Members with the same subscription. Usually all members are one cohort. */
struct cohort {
    struct deadlines by_load; /* a heap of its members, the least loaded first */
    UT_hash_handle hh;        /* keyed by the topic list */
};

struct balance_member {
    struct held *chain; /* last topics first */
    uint32_t load;      /* the length of the chain */
    struct cohort *cohort;
    struct deadline in_cohort, in_donors;
};

struct balance {
    struct assignment *a;
    struct held *partitions; /* all of them */
    struct balance_member *members;
    struct cohort *cohorts;
    uint32_t cohorts_n;
    struct subscribers s; /* the cohorts that subscribe to each topic */
    struct deadlines
        donors; /* a heap of members that may give a partition away, the most loaded first */
};

/* Both heaps break ties by member index, which is the low half of the key. */
static uint64_t heap_key(uint32_t rank, uint32_t member)
{
    return (uint64_t)rank << 32 | member;
}

static void rank_donor(struct balance *b, uint32_t member)
{
    struct balance_member *m = &b->members[member];
    deadlines_arm(&b->donors, &m->in_donors, heap_key(UINT32_MAX - m->load, member));
}

static void set_load(struct balance *b, uint32_t member, uint32_t load)
{
    struct balance_member *m = &b->members[member];
    m->load = load;
    deadlines_arm(&m->cohort->by_load, &m->in_cohort, heap_key(load, member));
    if (deadline_is_armed(&m->in_donors)) rank_donor(b, member);
}

static void form_cohorts(struct balance *b)
{
    struct assignor_member *subscriptions = room(b->a->members_n, sizeof *subscriptions);
    struct cohort *table = NULL;
    for (uint32_t m = 0; m < b->a->members_n; m++) {
        const struct assignor_member *subscription = &b->a->members[m];
        size_t key_bytes = subscription->topics_n * sizeof *subscription->topics;
        struct cohort *cohort;
        if (key_bytes == 0) continue;
        HASH_FIND(hh, table, subscription->topics, key_bytes, cohort);
        if (cohort == NULL) {
            subscriptions[b->cohorts_n] = *subscription;
            cohort = &b->cohorts[b->cohorts_n++];
            deadlines_init(&cohort->by_load);
            HASH_ADD_KEYPTR(hh, table, subscription->topics, key_bytes, cohort);
        }
        b->members[m].cohort = cohort;
        set_load(b, m, 0);
    }
    HASH_CLEAR(hh, table);
    b->s = subscribers_of(&(struct assignment){
        .topics_n = b->a->topics_n, .members = subscriptions, .members_n = b->cohorts_n });
    free(subscriptions);
}

static void give(struct balance *b, struct held *h, uint32_t member)
{
    struct balance_member *m = &b->members[member];
    b->a->topics[h->topic].owners[h->partition] = (int32_t)member;
    h->next = m->chain;
    m->chain = h;
    set_load(b, member, m->load + 1);
}

/* Of those who read the topic, the first with the least; the topic has readers. */
static uint32_t idlest(const struct balance *b, uint32_t topic)
{
    uint64_t best = UINT64_MAX;
    for (uint32_t i = b->s.first[topic]; i < b->s.first[topic + 1]; i++) {
        uint64_t key = deadlines_first(&b->cohorts[b->s.at[i]].by_load)->at;
        if (key < best) best = key;
    }
    return (uint32_t)best;
}

static int compare_indexes(const void *x, const void *y)
{
    uint32_t a = *(const uint32_t *)x, b = *(const uint32_t *)y;
    return (a > b) - (a < b);
}

static bool reads(const struct balance *b, int32_t member, uint32_t topic)
{
    if (b->members[member].cohort == NULL) return false;
    uint32_t cohort = (uint32_t)(b->members[member].cohort - b->cohorts), first = b->s.first[topic];
    return bsearch(&cohort, &b->s.at[first], b->s.first[topic + 1] - first, sizeof cohort,
                   compare_indexes) != NULL;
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
    for (struct held **at = &b->members[member].chain; *at != NULL; at = &(*at)->next) {
        struct held *h = *at;
        if (h->topic != topic) to = idlest(b, topic = h->topic);
        if (b->members[to].load + 1 >= b->members[member].load) continue;
        *at = h->next;
        set_load(b, member, b->members[member].load - 1);
        give(b, h, to);
        return true;
    }
    return false;
}

/* From the busiest down, so that nothing moves twice; again as long as that changes anything: who was
 * relieved may now take from others. */
static void level(struct balance *b)
{
    for (bool has_moved = true; has_moved;) {
        has_moved = false;
        for (uint32_t m = 0; m < b->a->members_n; m++) rank_donor(b, m);
        for (struct deadline *busiest; (busiest = deadlines_first(&b->donors)) != NULL;) {
            if (relieve(b, (uint32_t)busiest->at))
                has_moved = true;
            else
                deadlines_disarm(&b->donors, busiest);
        }
    }
}

static void assign_uniform(struct assignment *a)
{
    size_t partitions = 0;
    for (uint32_t t = 0; t < a->topics_n; t++) partitions += a->topics[t].partitions;
    struct balance b = { .a = a,
                         .partitions = room(partitions, sizeof *b.partitions),
                         .members = room(a->members_n, sizeof *b.members),
                         .cohorts = room(a->members_n, sizeof *b.cohorts) };
    deadlines_init(&b.donors);
    form_cohorts(&b);
    deal(&b);
    level(&b);
    for (uint32_t i = 0; i < b.cohorts_n; i++) deadlines_close(&b.cohorts[i].by_load);
    deadlines_close(&b.donors);
    subscribers_free(&b.s);
    free(b.partitions);
    free(b.members);
    free(b.cohorts);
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
