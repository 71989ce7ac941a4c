#include "controller/reconcile/wanted_cache.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "controller/plan/seen.h"
#include "controller/state/query_wanted.h"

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
    uint64_t version, applied_index; /* of the store at the last refresh */
    struct group_set announced;
    uint64_t announced_entries; /* after applied_index */
    struct cached_topic *topics;
    struct cached_group *groups;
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
    group_set_clear(&c->announced);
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

static enum status take_brokers(struct wanted_cache *c, struct store *s, const struct wanted *w)
{
    c->brokers = arena_array(&c->brokers_arena, w->brokers_n, sizeof *c->brokers);
    if (c->brokers == NULL) return STATUS_NO_MEMORY;
    for (; c->brokers_n < w->brokers_n; c->brokers_n++) {
        struct wanted_broker *b = &c->brokers[c->brokers_n];
        *b = w->brokers[c->brokers_n];
        b->place.replicas = b->place.leaders = 0; /* topic_add counts them */
        b->place.rack = arena_text(&c->brokers_arena, slice_of_text(b->place.rack));
        if (b->place.rack == NULL) return STATUS_NO_MEMORY;
    }
    return query_brokers(s, &c->brokers_arena, &c->broker_rows);
}

static enum status read_everything(struct wanted_cache *c, struct store *s, struct arena *scratch)
{
    struct wanted w;
    struct topic_rows rows;
    wanted_cache_clear(c);
    c->changes->affects_all = true;
    enum status status = query_wanted(s, scratch, &w);
    if (status == STATUS_OK) status = query_topics(s, scratch, &rows);
    if (status == STATUS_OK) status = take_brokers(c, s, &w);
    if (status != STATUS_OK) return status;
    const struct wanted_partition *next = w.partitions;
    for (size_t i = 0; i < rows.n; i++) {
        const struct topic_row *row = &rows.at[i];
        ASSERT(uuid_equal(next->topic_id, row->topic_id));
        topic_add(c, row, next, (size_t)row->partitions);
        next += row->partitions;
    }
    return STATUS_OK;
}

static void mark_changed(struct wanted_cache *c, const struct wanted_partition *p, size_t n)
{
    for (size_t i = 0; i < n; i++) group_set_add(&c->changes->groups, p[i].raft_group);
}

static enum status read_topic(struct wanted_cache *c, struct store *s, struct arena *scratch,
                              const struct topic_row *row)
{
    struct wanted w;
    struct cached_topic *old = wanted_cache_topic(c, row->topic_id);
    enum status status = query_wanted_topic(s, scratch, row, 0, SIZE_MAX, &w);
    if (status != STATUS_OK) return status;
    if (old != NULL) topic_drop(c, old);
    topic_add(c, row, w.partitions, w.partitions_n);
    mark_changed(c, w.partitions, w.partitions_n);
    return STATUS_OK;
}

static enum status read_changed_topics(struct wanted_cache *c, struct store *s,
                                       struct arena *scratch)
{
    struct changes changes;
    enum status status = query_changes(s, scratch, c->version, &changes);
    if (status != STATUS_OK) return status;
    if (changes.nodes_changed) return read_everything(c, s, scratch);
    for (size_t i = 0; i < changes.deleted.n; i++) {
        struct cached_topic *t = wanted_cache_topic(c, changes.deleted.at[i].topic_id);
        if (t == NULL) { /* it came and went, so the groups of its tombstones are not known */
            c->changes->affects_all = true;
            continue;
        }
        mark_changed(c, t->partitions, t->partitions_n);
        topic_drop(c, t);
    }
    for (size_t i = 0; i < changes.topics.n && status == STATUS_OK; i++)
        status = read_topic(c, s, scratch, &changes.topics.at[i]);
    return status;
}

static enum status read_announced(struct wanted_cache *c, struct store *s, struct arena *scratch)
{
    for (uint64_t raft_group; group_set_pop(&c->announced, &raft_group);) {
        const struct cached_group *g = group_find(c, raft_group);
        struct wanted w;
        group_set_add(&c->changes->groups, raft_group);
        if (g == NULL) continue; /* only tombstones are left of it */
        enum status status =
            query_wanted_topic(s, scratch, &g->topic->row, g->partition->partition, 1, &w);
        if (status != STATUS_OK) return status;
        ASSERT(w.partitions_n == 1);
        partition_set(c, g, w.partitions);
        arena_empty(scratch);
    }
    return STATUS_OK;
}

void wanted_cache_announce(struct wanted_cache *c, uint64_t index, const uint64_t *raft_groups,
                           size_t n)
{
    if (!c->is_loaded || index <= c->applied_index) return;
    c->announced_entries++;
    for (size_t i = 0; i < n; i++) group_set_add(&c->announced, raft_groups[i]);
}

enum status wanted_cache_refresh(struct wanted_cache *c, struct store *s)
{
    const struct store_facts *now = store_facts(s);
    enum status status = STATUS_OK;
    if (!c->is_loaded || now->version != c->version) {
        struct arena scratch;
        arena_init(&scratch, ARENA_BYTES);
        c->has_all = false;
        if (!c->is_loaded)
            status = read_everything(c, s, &scratch);
        else if (now->applied_index == c->applied_index + c->announced_entries)
            status = read_announced(c, s, &scratch);
        else
            status = read_changed_topics(c, s, &scratch);
        arena_close(&scratch);
    }
    group_set_clear(&c->announced);
    c->announced_entries = 0;
    c->version = now->version;
    c->applied_index = now->applied_index;
    c->is_loaded = true;
    if (status != STATUS_OK) wanted_cache_clear(c);
    return status;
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
