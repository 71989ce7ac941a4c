/* The subscription patterns of a consumer protocol group, and the topics that each one matches.
 * Members with the same pattern share one entry.
 *
 * Matching is linear, but a large pattern times many topics could still block the event loop. So
 * patterns are resolved in steps of bounded work:
 *
 * 1. When the metadata has changed or a pattern is new, take a snapshot of the topic ids.
 * 2. Match patterns against the snapshot until the step's budget is spent. If work remains, an
 *    alarm continues it. Members keep their assignments meanwhile.
 * 3. When a pattern has seen the whole snapshot, replace its topics with the new matches.
 *
 * A stored pattern may not compile, because version 0.1.0 accepted Perl's syntax. Such a pattern is
 * frozen: it keeps matching the topics that its members were assigned when the group was loaded.
 *
 * The assignment is computed again when the ACLs or the authorization mode change. */
#include <stdlib.h>

#include "broker/group/consumer/modern_group_impl.h"
#include "broker/group/core/topic_pattern.h"
#include "common/base/array.h"
#include "common/base/kept_name.h"
#include "common/base/order.h"

enum {
    /* In RE2 instructions visited in the worst case. Usual patterns need far fewer. */
    STEP_BUDGET = 4000000,
    COMPILE_COST_PER_INSTRUCTION = 50,
    STEP_PAUSE_MS = 5,
};

struct topic_ids {
    struct uuid *at;
    uint32_t n, capacity;
};

struct modern_pattern {
    uint32_t members;
    bool is_resolved, is_frozen;
    uint64_t version;        /* of the metadata in which `topics` were matched */
    struct topic_ids topics; /* sorted */
    uint32_t scanned;        /* topics of the current snapshot that were tried */
    struct topic_ids found;  /* among those */
    UT_hash_handle hh;
    size_t text_bytes;
    uint8_t text[];
};

struct modern_scan {
    struct modern_group *group;
    uint64_t version; /* of the metadata */
    struct topic_ids topics;
};

/* ---- lists of topic ids ---- */

static void ids_add(struct modern_group *g, struct topic_ids *ids, struct uuid id)
{
    if (ids->n == ids->capacity) {
        uint32_t more = ids->capacity == 0 ? 8 : ids->capacity;
        ids->capacity += more;
        ARRAY_RESIZE(ids->at, ids->capacity);
        if (g->all->account != NULL) account_add(g->all->account, more * sizeof *ids->at);
    }
    ids->at[ids->n++] = id;
}

static void ids_clear(struct modern_group *g, struct topic_ids *ids)
{
    if (g->all->account != NULL) account_subtract(g->all->account, ids->capacity * sizeof *ids->at);
    free(ids->at);
    *ids = (struct topic_ids){ 0 };
}

static void ids_sort_unique(struct topic_ids *ids)
{
    uint32_t last = 0;
    if (ids->n == 0) return;
    qsort(ids->at, ids->n, sizeof *ids->at, order_uuids);
    for (uint32_t i = 1; i < ids->n; i++)
        if (!uuid_equal(ids->at[i], ids->at[last])) ids->at[++last] = ids->at[i];
    ids->n = last + 1;
}

/* ---- the table of patterns ---- */

static struct slice pattern_text(const struct modern_pattern *p)
{
    return slice_of(p->text, p->text_bytes);
}

struct modern_pattern *modern_pattern_ref(struct modern_group *g, struct slice text)
{
    struct modern_pattern *p;
    HASH_FIND(hh, g->patterns, text.at, text.n, p);
    if (p == NULL) {
        p = calloc(1, sizeof *p + text.n);
        ASSERT(p != NULL);
        p->text_bytes = text.n;
        memcpy(p->text, text.at, text.n);
        if (g->all->account != NULL) account_add(g->all->account, sizeof *p + text.n);
        HASH_ADD_KEYPTR(hh, g->patterns, p->text, p->text_bytes, p);
    }
    p->members++;
    return p;
}

void modern_pattern_unref(struct modern_group *g, struct modern_pattern *p)
{
    if (p == NULL || --p->members > 0) return;
    HASH_DEL(g->patterns, p);
    if (g->all->account != NULL) account_subtract(g->all->account, sizeof *p + p->text_bytes);
    ids_clear(g, &p->topics);
    ids_clear(g, &p->found);
    free(p);
}

uint32_t modern_pattern_topics(const struct modern_pattern *p, const struct uuid **out)
{
    *out = p->topics.at;
    return p->topics.n;
}

bool modern_pattern_may_match(const struct modern_pattern *p, struct uuid topic_id)
{
    if (!p->is_resolved) return true;
    return p->topics.n > 0 &&
           bsearch(&topic_id, p->topics.at, p->topics.n, sizeof topic_id, order_uuids) != NULL;
}

bool modern_group_patterns_may_match(const struct modern_group *g, struct slice topic)
{
    const struct cluster_topic *t = cluster_topic_by_name(g->all->cluster, topic);
    for (const struct modern_pattern *p = g->patterns; p != NULL && t != NULL; p = p->hh.next)
        if (modern_pattern_may_match(p, t->topic_id)) return true;
    return false;
}

/* ---- resolving ---- */

static bool is_resolved_in(const struct modern_pattern *p, uint64_t version)
{
    return p->is_frozen || (p->is_resolved && p->version == version);
}

static void add_to_snapshot(void *arg, const struct cluster_topic *t)
{
    struct modern_scan *scan = arg;
    ids_add(scan->group, &scan->topics, t->topic_id);
}

static void scan_begin(struct modern_group *g)
{
    g->scan = calloc(1, sizeof *g->scan);
    ASSERT(g->scan != NULL);
    g->scan->group = g;
    g->scan->version = cluster_version(g->all->cluster);
    cluster_each_topic(g->all->cluster, add_to_snapshot, g->scan);
}

void modern_scan_free(struct modern_group *g)
{
    if (g->scan == NULL) return;
    ids_clear(g, &g->scan->topics);
    free(g->scan);
    g->scan = NULL;
}

/* Tries at least one topic, so that every step makes progress. Returns the work done. */
static size_t scan_pattern(struct modern_group *g, struct modern_pattern *p, size_t budget)
{
    const struct topic_ids *snapshot = &g->scan->topics;
    struct topic_pattern *compiled = topic_pattern_new(pattern_text(p), NULL);
    ASSERT(compiled != NULL); /* checked when it was received or loaded */
    size_t steps_per_byte = topic_pattern_steps_per_byte(compiled), work = 0;
    for (; p->scanned < snapshot->n && work < budget; p->scanned++) {
        const struct cluster_topic *t =
            cluster_topic_by_id(g->all->cluster, snapshot->at[p->scanned]);
        if (t == NULL || kept_name_matches(t->name)) continue; /* it is deleted */
        struct slice name = slice_of_text(t->name);
        if (topic_pattern_matches(compiled, name)) ids_add(g, &p->found, t->topic_id);
        work += steps_per_byte * name.n;
    }
    topic_pattern_free(compiled);
    if (p->scanned == snapshot->n) {
        ids_clear(g, &p->topics);
        ids_sort_unique(&p->found);
        p->topics = p->found;
        p->found = (struct topic_ids){ 0 };
        p->scanned = 0;
        p->version = g->scan->version;
        p->is_resolved = true;
    }
    return work + steps_per_byte * COMPILE_COST_PER_INSTRUCTION;
}

/* Returns whether all patterns have seen the snapshot. */
static bool scan_step(struct modern_group *g)
{
    size_t work = 0;
    for (struct modern_pattern *p = g->patterns; p != NULL; p = p->hh.next) {
        if (!is_resolved_in(p, g->scan->version) && work < STEP_BUDGET)
            work += scan_pattern(g, p, STEP_BUDGET - work);
        if (!is_resolved_in(p, g->scan->version)) return false;
    }
    return true;
}

static bool needs_scan(const struct modern_group *g)
{
    uint64_t version = cluster_version(g->all->cluster);
    for (const struct modern_pattern *p = g->patterns; p != NULL; p = p->hh.next)
        if (!is_resolved_in(p, version)) return true;
    return false;
}

static void on_next_step(struct modern_group *g, struct modern_alarm *a, uint64_t now_ms)
{
    modern_renew_target(g, now_ms);
}

bool modern_patterns_resolve(struct modern_group *g, uint64_t now_ms, uint64_t *version)
{
    if (deadline_is_armed(&g->scan_step.deadline)) return false;
    *version = g->scan != NULL ? g->scan->version : cluster_version(g->all->cluster);
    if (g->scan == NULL) {
        if (!needs_scan(g)) return true;
        scan_begin(g);
    }
    if (!scan_step(g)) {
        modern_arm(g, &g->scan_step, now_ms + STEP_PAUSE_MS, on_next_step);
        return false;
    }
    modern_scan_free(g);
    return true;
}

/* ---- stored patterns that do not compile ---- */

static void freeze_if_invalid(struct modern_group *g, struct modern_pattern *p)
{
    char name[TRACE_ESCAPED_SIZE], text[TRACE_ESCAPED_SIZE];
    struct err err;
    struct topic_pattern *compiled = topic_pattern_new(pattern_text(p), &err);
    p->is_frozen = p->is_resolved = compiled == NULL;
    topic_pattern_free(compiled);
    if (!p->is_frozen) return;
    TRACE_WARN(g->all->trace,
               "stored subscription pattern is not valid RE2: its members keep their topics but "
               "get no new ones; change the pattern consumer_group=%s pattern=\"%s\" error=\"%s\"",
               trace_escape(buf_slice(g->name), name), trace_escape(pattern_text(p), text),
               err.text);
}

void modern_patterns_load(struct modern_group *g)
{
    for (struct modern_pattern *p = g->patterns; p != NULL; p = p->hh.next) freeze_if_invalid(g, p);
    LIST_FOR_EACH(node, &g->members)
    {
        const struct modern_member *m = LIST_ENTRY(node, struct modern_member, node);
        if (m->pattern == NULL || !m->pattern->is_frozen) continue;
        for (uint32_t i = 0; i < m->target.n; i += partition_set_same_topic(&m->target, i))
            ids_add(g, &m->pattern->topics, m->target.at[i].topic_id);
    }
    for (struct modern_pattern *p = g->patterns; p != NULL; p = p->hh.next)
        ids_sort_unique(&p->topics);
}

bool modern_group_has_pattern(const struct modern_group *g, struct slice member_id,
                              struct slice text)
{
    const struct modern_member *m = modern_find(g, member_id);
    return m != NULL && m->pattern != NULL && slice_equal(pattern_text(m->pattern), text);
}
