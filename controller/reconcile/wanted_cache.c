#include "controller/reconcile/wanted_cache.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "controller/plan/seen.h"
#include "controller/state/query_wanted.h"
#include "controller/state/touches.h"

#define ARENA_BYTES MIB(1024)

struct cached_group {
    uint64_t raft_group;
    struct cached_topic *topic;
    struct wanted_partition *partition;
    UT_hash_handle hh;
};

struct wanted_cache {
    struct group_changes *changes;
    bool is_loaded;
    uint64_t version; /* of the store at the last refresh */
    struct cached_topic *topics;
    struct cached_group *groups;
    struct cached_group *next_listed; /* by wanted_cache_list_next; NULL: the first */
    struct arena brokers_arena;
    struct broker_rows broker_rows;
    struct wanted_broker *brokers;
    size_t brokers_n;
    struct arena all_arena;
    struct wanted all;
    bool has_all;
    uint64_t selections, reads;
};

/* ---- topics and the load that they put on brokers ---- */

static void count_load(struct wanted_cache *c, const struct wanted_partition *p, int step)
{
    const struct wanted w = wanted_cache_brokers(c);
    const struct wanted_replica *preferred = wanted_preferred(p);
    for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++) {
        const struct wanted_broker *found = wanted_broker_find(&w, r->broker);
        if (found == NULL || r->fate != FATE_STAYS) continue;
        struct placement_broker *place = &c->brokers[found - c->brokers].place;
        place->replicas += (uint32_t)step;
        if (r == preferred) place->leaders += (uint32_t)step;
    }
}

static void partition_set(struct wanted_cache *c, const struct cached_group *g,
                          const struct wanted_partition *from)
{
    ASSERT(from->raft_group == g->raft_group);
    count_load(c, g->partition, -1);
    *g->partition = *from;
    g->partition->topic = g->topic->name;
    count_load(c, g->partition, +1);
    c->reads++;
}

static void topic_add(struct wanted_cache *c, const struct topic_row *row,
                      const struct wanted_partition *partitions, size_t n)
{
    struct cached_topic *t = calloc(1, sizeof *t);
    ASSERT(t != NULL && n > 0);
    snprintf(t->name, sizeof t->name, "%s", row->name);
    t->row = *row;
    t->row.name = t->name;
    t->partitions = calloc(n, sizeof *t->partitions);
    t->groups = calloc(n, sizeof *t->groups);
    ASSERT(t->partitions != NULL && t->groups != NULL);
    t->partitions_n = n;
    HASH_ADD(hh, c->topics, row.topic_id, sizeof t->row.topic_id, t);
    for (size_t i = 0; i < n; i++) {
        struct cached_group *g = &t->groups[i];
        g->raft_group = partitions[i].raft_group;
        g->topic = t;
        g->partition = &t->partitions[i];
        HASH_ADD(hh, c->groups, raft_group, sizeof g->raft_group, g);
        partition_set(c, g, &partitions[i]);
    }
}

static void topic_drop(struct wanted_cache *c, struct cached_topic *t)
{
    for (size_t i = 0; i < t->partitions_n; i++) {
        count_load(c, &t->partitions[i], -1);
        if (c->next_listed == &t->groups[i]) c->next_listed = t->groups[i].hh.next;
        HASH_DEL(c->groups, &t->groups[i]);
    }
    HASH_DEL(c->topics, t);
    free(t->groups);
    free(t->partitions);
    free(t);
}

static struct cached_group *group_find(const struct wanted_cache *c, uint64_t raft_group)
{
    struct cached_group *g;
    HASH_FIND(hh, c->groups, &raft_group, sizeof raft_group, g);
    return g;
}

struct cached_topic *wanted_cache_topic(const struct wanted_cache *c, struct uuid topic_id)
{
    struct cached_topic *t;
    HASH_FIND(hh, c->topics, &topic_id, sizeof topic_id, t);
    return t;
}

const struct wanted_partition *wanted_cache_partition(const struct wanted_cache *c,
                                                      uint64_t raft_group)
{
    const struct cached_group *g = group_find(c, raft_group);
    return g != NULL ? g->partition : NULL;
}

/* ---- life ---- */

static void arena_empty(struct arena *a)
{
    arena_close(a);
    arena_init(a, ARENA_BYTES);
}

struct wanted_cache *wanted_cache_new(struct group_changes *changes)
{
    struct wanted_cache *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->changes = changes;
    arena_init(&c->brokers_arena, ARENA_BYTES);
    arena_init(&c->all_arena, ARENA_BYTES);
    return c;
}

void wanted_cache_clear(struct wanted_cache *c)
{
    while (c->topics != NULL) topic_drop(c, c->topics);
    arena_empty(&c->brokers_arena);
    arena_empty(&c->all_arena);
    c->broker_rows = (struct broker_rows){ 0 };
    c->brokers = NULL;
    c->brokers_n = 0;
    c->is_loaded = c->has_all = false;
}

void wanted_cache_free(struct wanted_cache *c)
{
    wanted_cache_clear(c);
    free(c);
}

/* ---- refreshing ---- */

static bool is_same_to_a_plan(const struct wanted_broker *a, const struct wanted_broker *b)
{
    return a->held == b->held && a->is_in_maintenance == b->is_in_maintenance &&
           a->place.usable == b->place.usable;
}

static void set_maintenance(struct wanted_cache *c, const struct wanted_broker *b)
{
    for (const struct cached_topic *t = c->topics; t != NULL; t = t->hh.next)
        for (struct wanted_partition *p = t->partitions; p < t->partitions + t->partitions_n; p++)
            for (struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++)
                if (r->broker == b->place.node_id) r->is_in_maintenance = b->is_in_maintenance;
}

/* `old` is NULL for a new broker, which has no replica yet. */
static void carry_over(struct wanted_cache *c, const struct wanted_broker *old,
                       struct wanted_broker *b)
{
    if (old == NULL || !is_same_to_a_plan(old, b))
        group_set_add(&c->changes->brokers, (uint64_t)b->place.node_id);
    if (old == NULL) return;
    b->place.replicas = old->place.replicas;
    b->place.leaders = old->place.leaders;
    if (old->is_in_maintenance != b->is_in_maintenance) set_maintenance(c, b);
}

static enum status read_brokers(struct wanted_cache *c, struct store *s)
{
    const struct wanted old = wanted_cache_brokers(c);
    struct arena old_arena = c->brokers_arena;
    struct wanted w = { 0 };
    arena_init(&c->brokers_arena, ARENA_BYTES);
    enum status status = query_brokers(s, &c->brokers_arena, &c->broker_rows);
    if (status == STATUS_OK)
        status = query_wanted_brokers(s, &c->brokers_arena, &c->broker_rows, &w);
    c->brokers = (struct wanted_broker *)w.brokers;
    c->brokers_n = w.brokers_n;
    for (size_t i = 0; i < c->brokers_n; i++)
        carry_over(c, wanted_broker_find(&old, c->brokers[i].place.node_id), &c->brokers[i]);
    arena_close(&old_arena);
    return status;
}

static void mark_changed(struct wanted_cache *c, const struct wanted_partition *p, size_t n)
{
    for (size_t i = 0; i < n; i++) group_set_add(&c->changes->groups, p[i].raft_group);
}

static void drop_deleted(struct wanted_cache *c, const struct deleted_topic_rows *deleted)
{
    for (size_t i = 0; i < deleted->n; i++) {
        struct cached_topic *t = wanted_cache_topic(c, deleted->at[i].topic_id);
        if (t == NULL) { /* it came and went */
            c->changes->has_unknown_tombstones = true;
            continue;
        }
        mark_changed(c, t->partitions, t->partitions_n);
        topic_drop(c, t);
    }
}

/* Adds the touched partitions to `stale`, and marks the touched topics. */
static bool find_touched(struct wanted_cache *c, const struct touches *touches,
                         struct group_set *stale)
{
    size_t i;
    if (!touches_since(touches, c->version, &i)) return false;
    for (; i < touches->n; i++) {
        const struct touch *x = &touches->at[i];
        /* A discarded replica has a deletion marker, but never had a partition here. */
        if (x->raft_group != 0 && wanted_cache_partition(c, x->raft_group) == NULL)
            group_set_add(&c->changes->groups, x->raft_group);
        struct cached_topic *t = x->raft_group == 0 ? wanted_cache_topic(c, x->topic_id) : NULL;
        if (t != NULL) t->is_stale = true;
        if (x->raft_group != 0) group_set_add(stale, x->raft_group);
    }
    return true;
}

static bool is_current(const struct cached_topic *t, const struct topic_row *row)
{
    return t != NULL && !t->is_stale && t->row.replication_wish == row->replication_wish;
}

static enum status read_topic(struct wanted_cache *c, struct store *s, const struct topic_row *row,
                              struct group_set *stale)
{
    struct wanted w;
    struct arena scratch;
    struct cached_topic *old = wanted_cache_topic(c, row->topic_id);
    arena_init(&scratch, ARENA_BYTES);
    enum status status = query_wanted_topic(s, &scratch, row, 0, SIZE_MAX, &w);
    if (status == STATUS_OK) {
        if (old != NULL) topic_drop(c, old);
        topic_add(c, row, w.partitions, w.partitions_n);
        mark_changed(c, w.partitions, w.partitions_n);
        for (size_t i = 0; i < w.partitions_n; i++)
            group_set_remove(stale, w.partitions[i].raft_group);
    }
    arena_close(&scratch);
    return status;
}

static enum status read_partition(struct wanted_cache *c, struct store *s, uint64_t raft_group)
{
    const struct cached_group *g = group_find(c, raft_group);
    struct wanted w;
    struct arena scratch;
    group_set_add(&c->changes->groups, raft_group);
    if (g == NULL) return STATUS_OK; /* only tombstones are left of it */
    arena_init(&scratch, ARENA_BYTES);
    enum status status =
        query_wanted_topic(s, &scratch, &g->topic->row, g->partition->partition, 1, &w);
    ASSERT(status != STATUS_OK || w.partitions_n == 1);
    if (status == STATUS_OK) partition_set(c, g, w.partitions);
    arena_close(&scratch);
    return status;
}

static enum status read_partitions(struct wanted_cache *c, struct store *s,
                                   const struct topic_rows *changed)
{
    struct group_set stale = { 0 };
    enum status status = STATUS_OK;
    bool are_touches_known = find_touched(c, store_touches(s), &stale);
    for (size_t i = 0; i < changed->n && status == STATUS_OK; i++) {
        const struct topic_row *row = &changed->at[i];
        if (!are_touches_known || !is_current(wanted_cache_topic(c, row->topic_id), row))
            status = read_topic(c, s, row, &stale);
    }
    for (uint64_t raft_group; group_set_pop(&stale, &raft_group);)
        if (status == STATUS_OK) status = read_partition(c, s, raft_group);
    return status;
}

static enum status read_changes(struct wanted_cache *c, struct store *s, struct arena *scratch)
{
    struct changes changes;
    enum status status = query_changes(s, scratch, c->is_loaded ? c->version : 0, &changes);
    if (status != STATUS_OK) return status;
    if (changes.is_full) {
        wanted_cache_list_all(c, &c->changes->groups);
        wanted_cache_clear(c);
        c->changes->has_unknown_tombstones = true;
    }
    if (changes.nodes_changed) status = read_brokers(c, s);
    drop_deleted(c, &changes.deleted);
    return status == STATUS_OK ? read_partitions(c, s, &changes.topics) : status;
}

enum status wanted_cache_refresh(struct wanted_cache *c, struct store *s)
{
    uint64_t version = store_facts(s)->version;
    struct arena scratch;
    if (c->is_loaded && version == c->version) return STATUS_OK;
    arena_init(&scratch, ARENA_BYTES);
    enum status status = read_changes(c, s, &scratch);
    arena_close(&scratch);
    arena_empty(&c->all_arena);
    c->has_all = false;
    c->version = version;
    c->is_loaded = true;
    if (status != STATUS_OK) wanted_cache_clear(c);
    return status;
}

/* ---- lists of Raft groups ---- */

size_t wanted_cache_partition_count(const struct wanted_cache *c)
{
    return HASH_COUNT(c->groups);
}

void wanted_cache_list_all(const struct wanted_cache *c, struct group_set *out)
{
    for (const struct cached_group *g = c->groups; g != NULL; g = g->hh.next)
        group_set_add(out, g->raft_group);
}

/* A scan takes a few milliseconds in the largest cluster, so it needs no index by broker. */
void wanted_cache_list_touched(const struct wanted_cache *c, struct group_set *brokers,
                               struct group_set *out)
{
    bool has_changed[LIMIT_BROKERS] = { false }; /* node ids may share a slot */
    for (uint64_t node_id; group_set_pop(brokers, &node_id);)
        has_changed[node_id % LIMIT_BROKERS] = true;
    for (const struct cached_topic *t = c->topics; t != NULL; t = t->hh.next) {
        for (size_t i = 0; i < t->partitions_n; i++) {
            const struct wanted_partition *p = &t->partitions[i];
            bool is_touched = wanted_may_be_raised(p);
            for (size_t j = 0; j < p->n; j++)
                is_touched |= has_changed[(uint32_t)p->replicas[j].broker % LIMIT_BROKERS];
            if (is_touched) group_set_add(out, p->raft_group);
        }
    }
}

size_t wanted_cache_list_next(struct wanted_cache *c, uint64_t *out, size_t max)
{
    size_t n = 0;
    if (c->next_listed == NULL) c->next_listed = c->groups;
    for (; n < max && c->next_listed != NULL; c->next_listed = c->next_listed->hh.next)
        out[n++] = c->next_listed->raft_group;
    return n;
}

/* ---- views ---- */

struct wanted wanted_cache_brokers(const struct wanted_cache *c)
{
    return (struct wanted){ .brokers = c->brokers, .brokers_n = c->brokers_n };
}

const struct broker_row *wanted_cache_broker_row(const struct wanted_cache *c, int32_t node_id)
{
    for (size_t i = 0; i < c->broker_rows.n; i++)
        if (c->broker_rows.at[i].node_id == node_id) return &c->broker_rows.at[i];
    return NULL;
}

uint64_t wanted_cache_reads(const struct wanted_cache *c)
{
    return c->reads;
}

/* Consecutive partitions of one topic. */
struct partition_run {
    const struct wanted_partition *first;
    size_t n;
};

static int by_topic_and_partition(const void *a, const void *b)
{
    const struct wanted_partition *x = ((const struct partition_run *)a)->first;
    const struct wanted_partition *y = ((const struct partition_run *)b)->first;
    if (x->topic != y->topic) return strcmp(x->topic, y->topic);
    return (x->partition > y->partition) - (x->partition < y->partition);
}

static enum status copy_runs(struct arena *a, struct partition_run *runs, size_t runs_n,
                             struct wanted *out)
{
    size_t total = 0;
    for (size_t i = 0; i < runs_n; i++) total += runs[i].n;
    struct wanted_partition *to = arena_array(a, total, sizeof *to);
    if (to == NULL) return STATUS_NO_MEMORY;
    out->partitions = to;
    out->partitions_n = total;
    qsort(runs, runs_n, sizeof *runs, by_topic_and_partition);
    for (size_t i = 0; i < runs_n; to += runs[i++].n)
        memcpy(to, runs[i].first, runs[i].n * sizeof *to);
    return STATUS_OK;
}

static enum status build_all(struct wanted_cache *c, struct store *s)
{
    size_t n = 0;
    arena_empty(&c->all_arena);
    c->all = wanted_cache_brokers(c);
    struct partition_run *runs = arena_array(&c->all_arena, HASH_COUNT(c->topics), sizeof *runs);
    if (runs == NULL) return STATUS_NO_MEMORY;
    for (const struct cached_topic *t = c->topics; t != NULL; t = t->hh.next)
        runs[n++] = (struct partition_run){ t->partitions, t->partitions_n };
    enum status status = copy_runs(&c->all_arena, runs, n, &c->all);
    return status == STATUS_OK ? query_wanted_tombstones(s, &c->all_arena, 0, &c->all) : status;
}

enum status wanted_cache_all(struct wanted_cache *c, struct store *s, struct wanted *out)
{
    enum status status = c->has_all ? STATUS_OK : build_all(c, s);
    c->has_all = status == STATUS_OK;
    *out = c->has_all ? c->all : (struct wanted){ 0 };
    return status;
}

static enum status select_partitions(struct wanted_cache *c, struct arena *a,
                                     const uint64_t *raft_groups, size_t n, struct wanted *out)
{
    size_t runs_n = 0;
    struct partition_run *runs = arena_array(a, n, sizeof *runs);
    if (runs == NULL) return STATUS_NO_MEMORY;
    c->selections++;
    for (size_t i = 0; i < n; i++) {
        const struct cached_group *g = group_find(c, raft_groups[i]);
        if (g == NULL) continue;
        struct cached_topic *t = g->topic;
        if (!g->partition->deleting)
            runs[runs_n++] = (struct partition_run){ g->partition, 1 };
        else if (t->selection != c->selections)
            runs[runs_n++] = (struct partition_run){ t->partitions, t->partitions_n };
        t->selection = c->selections;
    }
    return copy_runs(a, runs, runs_n, out);
}

static enum status select_tombstones(struct store *s, struct arena *a, const uint64_t *raft_groups,
                                     size_t n, struct wanted *out)
{
    size_t total = 0;
    struct wanted *found = arena_array(a, n, sizeof *found);
    if (found == NULL) return STATUS_NO_MEMORY;
    for (size_t i = 0; i < n; i++) {
        if (raft_groups[i] == 0) continue; /* no Raft group, and "all" to the query */
        enum status status = query_wanted_tombstones(s, a, raft_groups[i], &found[i]);
        if (status != STATUS_OK) return status;
        total += found[i].tombstones_n;
    }
    struct wanted_tombstone *to = arena_array(a, total, sizeof *to);
    if (to == NULL) return STATUS_NO_MEMORY;
    out->tombstones = to;
    for (size_t i = 0; i < n; i++)
        for (size_t j = 0; j < found[i].tombstones_n; j++)
            to[out->tombstones_n++] = found[i].tombstones[j];
    return STATUS_OK;
}

enum status wanted_cache_select(struct wanted_cache *c, struct store *s, struct arena *a,
                                const uint64_t *raft_groups, size_t n, struct wanted *out)
{
    *out = wanted_cache_brokers(c);
    enum status status = select_partitions(c, a, raft_groups, n, out);
    if (status == STATUS_OK) status = select_tombstones(s, a, raft_groups, n, out);
    if (status != STATUS_OK) *out = (struct wanted){ 0 };
    return status;
}
