#include "controller/cli/views/cause_view.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "controller/cli/format/escape.h"
#include "controller/cli/views/problem_view.h"

enum { CAUSES_SHOWN = 5, TOPICS_SHOWN = 3 };

/* NULL unless the broker has a problem that can keep its replicas from following. */
static const struct problem *cause_at(const struct cluster_status_response *s, int32_t broker_id)
{
    char id[16];
    snprintf(id, sizeof id, "%d", broker_id);
    for (uint32_t i = 0; i < s->problems.n; i++) {
        const struct problem *p = &s->problems.at[i];
        if (p->forbids_stop && slice_equal_text(p->object_kind, "broker") &&
            slice_equal_text(p->object, id))
            return p;
    }
    return NULL;
}

static bool is_blocked(const struct cluster_status_partition *p)
{
    return p->verdict == CLUSTER_STATUS_VERDICT_BLOCKED && !p->is_deleting;
}

static bool is_missing(const struct cluster_status_replica *r)
{
    return r->is_wanted && (r->is_lagging || !slice_equal_text(r->state, "running"));
}

static bool misses_broker(const struct cluster_status_partition *p, int32_t broker_id)
{
    for (uint32_t i = 0; is_blocked(p) && i < p->replicas.n; i++)
        if (p->replicas.at[i].broker_id == broker_id && is_missing(&p->replicas.at[i])) return true;
    return false;
}

bool cause_view_explains(const struct cluster_status_response *s,
                         const struct cluster_status_partition *p)
{
    bool misses_any = false;
    for (uint32_t i = 0; is_blocked(p) && i < p->replicas.n; i++) {
        if (!is_missing(&p->replicas.at[i])) continue;
        if (cause_at(s, p->replicas.at[i].broker_id) == NULL) return false;
        misses_any = true;
    }
    return misses_any;
}

static bool explains_all_degraded(const struct cluster_status_response *s)
{
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        const struct cluster_status_partition *p = &s->partitions.at[i];
        bool is_degraded = p->verdict == CLUSTER_STATUS_VERDICT_BLOCKED && p->leader_broker_id >= 0;
        if (is_degraded && (!p->is_deleting || p->last_resort != NULL) &&
            !cause_view_explains(s, p))
            return false;
    }
    return true;
}

static void add_effect(const struct cluster_status_response *s, int32_t broker_id, bool has_leader,
                       struct text *text)
{
    struct slice topics[TOPICS_SHOWN], last = SLICE_NULL;
    size_t partitions_n = 0, topics_n = 0;
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        const struct cluster_status_partition *p = &s->partitions.at[i];
        if ((p->leader_broker_id >= 0) != has_leader || !misses_broker(p, broker_id)) continue;
        if (partitions_n++ > 0 && slice_equal(p->topic, last)) continue;
        last = p->topic;
        if (topics_n < TOPICS_SHOWN) topics[topics_n] = last;
        topics_n++;
    }
    if (partitions_n == 0) return;
    text_add(text, "  effect  %zu partition%s %s, in", partitions_n,
             partitions_n == 1 ? " is" : "s are", has_leader ? "degraded" : "unavailable");
    for (size_t i = 0; i < topics_n && i < TOPICS_SHOWN; i++)
        text_add(text, "%s %.*s", i > 0 ? "," : "", (int)topics[i].n, (const char *)topics[i].at);
    if (topics_n > TOPICS_SHOWN) text_add(text, " and %zu more", topics_n - TOPICS_SHOWN);
    text_add(text, "\n");
}

static bool is_one_of(const struct problem *p, const struct problem *const *all, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (all[i] == p) return true;
    return false;
}

static bool is_effect_of(const struct problem *p, const struct problem *const *causes, size_t n)
{
    for (size_t i = 0; i < n && p->brief != NULL; i++)
        if (slice_equal(p->brief->cause, causes[i]->message)) return true;
    return false;
}

/* They come first, because they also explain why nodes are offline. Returns their number. */
static size_t add_expired_certificates(const struct problem_array *all,
                                       const struct problem *shown[CAUSES_SHOWN], struct text *text)
{
    size_t n = 0;
    for (uint32_t at = 0; at < all->n && n < CAUSES_SHOWN; at++) {
        const struct problem *p = &all->at[at];
        if (!slice_equal_text(p->code, "certificate_expired")) continue;
        struct problem cause = *(shown[n++] = p);
        problem_view_add(&(struct problem_array){ .at = &cause, .n = 1 }, text);
        for (uint32_t i = 0; i < all->n; i++) {
            if (!is_effect_of(&all->at[i], &p, 1)) continue;
            char *line = escape_line(all->at[i].message);
            text_add(text, "  effect  %s\n", line);
            free(line);
        }
    }
    return n;
}

/* An unavailable partition keeps its paragraph, because it has remedies of its own. */
void cause_view_add(const struct cluster_status_response *s, struct text *text)
{
    const struct problem *certificates[CAUSES_SHOWN], *causes[CAUSES_SHOWN];
    size_t certificates_n = add_expired_certificates(&s->problems, certificates, text);
    int32_t broker_ids[CAUSES_SHOWN];
    size_t causes_n = 0;
    for (uint32_t i = 0; i < s->brokers.n && causes_n < CAUSES_SHOWN; i++) {
        broker_ids[causes_n] = s->brokers.at[i].node_id;
        causes[causes_n] = cause_at(s, broker_ids[causes_n]);
        causes_n += causes[causes_n] != NULL;
    }
    ARRAY_OF(struct problem) before = { 0 }, after = { 0 };
    bool hides_degraded = causes_n > 0 && explains_all_degraded(s);
    for (uint32_t i = 0; i < s->problems.n; i++) {
        const struct problem *p = &s->problems.at[i];
        if (is_one_of(p, causes, causes_n) || is_one_of(p, certificates, certificates_n) ||
            is_effect_of(p, certificates, certificates_n) ||
            (hides_degraded && slice_equal_text(p->code, "partition_degraded")))
            continue;
        if (p->severity == PROBLEM_SEVERITY_CRITICAL &&
            !slice_equal_text(p->object_kind, "partition"))
            ARRAY_APPEND(&before, *p);
        else
            ARRAY_APPEND(&after, *p);
    }
    problem_view_add(&(struct problem_array){ .at = before.at, .n = (uint32_t)before.n }, text);
    for (size_t i = 0; i < causes_n; i++) {
        struct problem cause = *causes[i];
        problem_view_add(&(struct problem_array){ .at = &cause, .n = 1 }, text);
        add_effect(s, broker_ids[i], /* has_leader */ false, text);
        add_effect(s, broker_ids[i], /* has_leader */ true, text);
    }
    problem_view_add(&(struct problem_array){ .at = after.at, .n = (uint32_t)after.n }, text);
    ARRAY_FREE(&before);
    ARRAY_FREE(&after);
}
