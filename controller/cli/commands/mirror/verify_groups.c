/* Compares the offsets of groups on the mirror's topics.
 *
 * Consumers may still commit at the source. Its offsets are therefore read before and after the local
 * ones, and a local offset must be one that the source had in between. The first reading is kept while
 * a group is checked again, so a copy that trails by a few seconds passes.
 *
 * An offset that only this cluster has differs too, unless the group has started here. */
#include <stdlib.h>

#include "controller/cli/commands/mirror/group_offsets.h"
#include "controller/cli/commands/mirror/inventory.h"
#include "controller/cli/commands/mirror/left_behind.h"
#include "controller/cli/commands/mirror/mirror_client.h"
#include "controller/cli/commands/mirror/mirror_wait.h"
#include "controller/cli/commands/mirror/verify.h"
#include "proto/mirror_selection.h"

enum { PAUSE_MS = 500, MISSING_MS = 30000, LONG_TRANSACTION_MS = 5000 };

struct group_check {
    struct slice id;
    json_t *first; /* the source's offsets */
    bool is_settled;
    enum finding_kind kind; /* of `problem`, unless that is empty */
    struct err problem;
};

struct groups_check {
    struct verification *v;
    struct group_check *groups;
    size_t n;
    json_t *source_ends; /* by "TOPIC/PARTITION"; NULL until a check of this round needs them */
    const char *awaited_topic; /* where a long transaction holds all copies back; may be NULL */
};

static bool is_on_mirror_topic(const struct verification *v, const char *key)
{
    return verification_is_comparable(v, verification_topic(v, group_offsets_topic(key)));
}

static int compare_reports(const void *id, const void *report)
{
    return slice_compare(*(const struct slice *)id,
                         ((const struct mirror_group_report *)report)->group_id);
}

static const struct mirror_group_report *report_of(const struct verification *v, struct slice id)
{
    const struct mirror_group_report_array *all = &v->mirror.groups;
    return all->n > 0 ? bsearch(&id, all->at, all->n, sizeof *all->at, compare_reports) : NULL;
}

static bool has_moved(const struct verification *v, struct slice id)
{
    const struct mirror_group_report *report = report_of(v, id);
    return report != NULL ? report->state == MIRROR_GROUP_STATE_TAKEN_OVER
                          : v->mirror.are_groups_released;
}

static json_t *read_source_ends(struct verification *v)
{
    ARRAY_OF(struct partition_offset) items = { 0 };
    json_t *ends = json_object();
    for (uint32_t i = 0; i < v->mirror.topics.n; i++) {
        const struct describe_mirrors_topic *t = &v->mirror.topics.at[i];
        for (int32_t p = 0; p < t->partition_count; p++)
            if (remote_leader(v->remotes[SIDE_SOURCE], t->name, p) >= 0)
                ARRAY_APPEND(&items, (struct partition_offset){ .topic = t->name, .partition = p });
    }
    inventory_offsets(v->remotes[SIDE_SOURCE], OFFSET_END, items.at, items.n);
    for (size_t i = 0; i < items.n; i++)
        group_offsets_set(ends, items.at[i].topic, items.at[i].partition, items.at[i].offset);
    ARRAY_FREE(&items);
    return ends;
}

/* Kafka accepts a commit beyond the log's end. The mirror copies the end instead. */
static bool is_clamped(struct groups_check *c, const char *key, json_int_t there, json_int_t here)
{
    if (here < 0 || here >= there) return false;
    if (c->source_ends == NULL) c->source_ends = read_source_ends(c->v);
    const json_t *end = json_object_get(c->source_ends, key);
    return end != NULL && json_integer_value(end) == here;
}

/* Until the group goes on in one of the clusters, a drill looks like a move. */
static void warn_if_unused(const struct verification *v, struct group_check *g, const char *key,
                           json_int_t there, json_int_t here)
{
    const struct mirror_group_report *report = report_of(v, g->id);
    if (report == NULL || report->has_local_members || v->mirror.phase != MIRROR_PHASE_MIRRORING)
        return;
    g->kind = FINDING_WARNING;
    err_set(&g->problem,
            "it was used here, and %s is at offset %lld here, but at %lld at the source; if that "
            "was a drill, run flotilla mirror resume --group, or it will skip those records",
            key, here, there);
}

static const char *find_long_transaction(struct verification *v, struct arena *a)
{
    struct describe_mirrors_mirror_array found;
    struct err ignored; /* the groups then count as different */
    if (mirrors_describe_quietly(v->cli, arena_text(a, v->mirror.name), MIRROR_PARTITIONS, a,
                                 &found, &ignored) != CLI_DONE)
        return NULL;
    for (uint32_t i = 0; i < found.at->topics.n; i++) {
        const struct describe_mirrors_topic *t = &found.at->topics.at[i];
        for (uint32_t p = 0; t->phase < MIRROR_PHASE_ENDING && p < t->partitions.n; p++) {
            const struct mirror_partition_report *r = t->partitions.at[p].report;
            if (r != NULL && r->stable_still_ms >= LONG_TRANSACTION_MS)
                return arena_text(&v->arena, t->name);
        }
    }
    return NULL;
}

/* Like the records behind that transaction, such an offset is not due yet. A promotion waits for the
 * transaction, and a takeover fetches the current offset. */
static bool warn_if_held(const struct groups_check *c, struct group_check *g, const char *key,
                         json_int_t there, json_int_t here)
{
    const struct mirror_group_report *report = report_of(c->v, g->id);
    if (c->awaited_topic == NULL || here < 0 || here > there ||
        (report != NULL && report->state != MIRROR_GROUP_STATE_COPYING))
        return false;
    g->kind = FINDING_WARNING;
    err_set(
        &g->problem,
        "%s is at offset %lld at the source, but stays at %lld here until an open transaction in %s ends; a failover now would repeat those records",
        key, there, here, c->awaited_topic);
    return true;
}

/* A group that has moved goes on here, so it may be ahead. */
static bool has_source_offsets(struct groups_check *c, struct group_check *g, const json_t *local,
                               const json_t *second)
{
    bool may_be_ahead = has_moved(c->v, g->id);
    const char *key;
    const json_t *first;
    json_object_foreach(g->first, key, first)
    {
        const json_t *now = json_object_get(second, key), *here = json_object_get(local, key);
        if (now == NULL || !is_on_mirror_topic(c->v, key)) continue;
        json_int_t from = json_integer_value(first), to = json_integer_value(now);
        json_int_t offset = here != NULL ? json_integer_value(here) : -1;
        if (may_be_ahead && offset > to) warn_if_unused(c->v, g, key, to, offset);
        if (offset == to || (offset >= from && (offset <= to || may_be_ahead))) continue;
        if (warn_if_held(c, g, key, to, offset)) continue;
        g->kind = is_clamped(c, key, to, offset) ? FINDING_WARNING : FINDING_DIFFERENCE;
        if (here == NULL)
            err_set(&g->problem, "%s is at offset %lld at the source, but has no offset here", key,
                    to);
        else
            err_set(&g->problem, "%s is at offset %lld at the source, but at %lld here%s", key, to,
                    offset, g->kind == FINDING_WARNING ? ", where the source's log ends" : "");
        if (g->kind == FINDING_DIFFERENCE) return false;
    }
    return true;
}

/* A copied group may start there in a partition that it has not used at the source. */
static bool is_log_start(const struct verification *v, const char *key, json_int_t offset)
{
    struct partition_offset start = { .topic = group_offsets_topic(key) };
    if (offset == 0) return true;
    start.partition = (int32_t)strtol(key + start.topic.n + 1, NULL, 10);
    inventory_offsets(v->remotes[SIDE_LOCAL], OFFSET_START, &start, 1);
    return offset <= start.offset;
}

/* Of a group that the mirror does not copy, such an offset may be the group's own. */
static bool lacks_other_offsets(const struct verification *v, struct group_check *g, json_t *local,
                                const json_t *source)
{
    const struct mirror_group_report *report = report_of(v, g->id);
    bool is_copy = report != NULL && report->state != MIRROR_GROUP_STATE_LOCAL &&
                   !v->mirror.are_groups_released;
    const char *key;
    const json_t *offset;
    if (has_moved(v, g->id)) return true;
    json_object_foreach(local, key, offset)
    {
        if (json_object_get(source, key) != NULL || !is_on_mirror_topic(v, key)) continue;
        if (is_copy && is_log_start(v, key, json_integer_value(offset))) continue;
        g->kind = is_copy ? FINDING_DIFFERENCE : FINDING_WARNING;
        err_set(&g->problem, "%s is at offset %lld here, but has no offset at the source", key,
                json_integer_value(offset));
        return !is_copy;
    }
    return true;
}

static void check_group(struct groups_check *c, struct group_check *g, json_t *local,
                        const json_t *second)
{
    const struct mirror_group_report *report = report_of(c->v, g->id);
    if (report != NULL && report->conflict == MIRROR_GROUP_CONFLICT_GROUP_DIVERGED) {
        g->kind = FINDING_DIFFERENCE;
        g->is_settled = true; /* waiting cannot help, since the group is not copied */
        err_set(&g->problem, "%s", arena_text(&c->v->arena, report->detail));
        return;
    }
    if (report != NULL && report->state == MIRROR_GROUP_STATE_COPYING &&
        report->has_other_offsets) {
        g->kind = FINDING_WARNING;
        g->is_settled = true;
        err_set(&g->problem, "%s", arena_text(&c->v->arena, report->detail));
        return;
    }
    const json_t *failure = json_is_string(g->first) ? g->first
                            : json_is_string(local)  ? local
                                                     : second;
    g->kind = FINDING_UNCHECKED;
    err_set(&g->problem, "%s", json_is_string(failure) ? json_string_value(failure) : "");
    g->is_settled = !json_is_string(failure) && has_source_offsets(c, g, local, second) &&
                    lacks_other_offsets(c->v, g, local, second);
}

static bool lacks_copied_group(const struct verification *v, const struct listed_groups *listed)
{
    for (uint32_t i = 0; i < v->mirror.groups.n; i++) {
        const struct mirror_group_report *g = &v->mirror.groups.at[i];
        if (g->state == MIRROR_GROUP_STATE_COPYING && inventory_group(listed, g->group_id) == NULL)
            return true;
    }
    return false;
}

/* A Kafka broker that has just become a coordinator leaves its new groups out without an error. A
 * group that the mirror copies therefore counts as deleted only after it has been missing a while. */
static bool list_source(struct verification *v, struct arena *a, struct listed_groups *out,
                        struct err *err)
{
    struct loop *loop = &v->cli->loop;
    uint64_t wait_ms = v->opts.catch_up_ms < MISSING_MS ? v->opts.catch_up_ms : MISSING_MS;
    if (!inventory_groups(v->remotes[SIDE_SOURCE], a, out, err)) return false;
    for (uint64_t until_ms = loop_now_ms(loop) + wait_ms;
         lacks_copied_group(v, out) && loop_now_ms(loop) < until_ms;) {
        loop_pause(loop, PAUSE_MS);
        if (!inventory_groups(v->remotes[SIDE_SOURCE], a, out, err)) return false;
    }
    return true;
}

static bool list_both(struct verification *v, struct arena *a, struct listed_groups listed[SIDES])
{
    struct err err;
    if (list_source(v, a, &listed[SIDE_SOURCE], &err) &&
        inventory_groups(v->remotes[SIDE_LOCAL], a, &listed[SIDE_LOCAL], &err))
        return true;
    findings_add(v->findings, FINDING_UNCHECKED, "groups", NULL, "%s", err.text);
    return false;
}

/* The result has an element for each group, which is empty unless the group `is_wanted`. */
static json_t *read_side(const struct groups_check *c, enum side side,
                         const struct listed_groups listed[SIDES],
                         bool (*is_wanted)(const struct group_check *g))
{
    ARRAY_OF(struct listed_group) asked = { 0 };
    for (const struct group_check *g = c->groups; g < c->groups + c->n; g++) {
        const struct listed_group *found =
            is_wanted(g) ? inventory_group(&listed[side], g->id) : NULL;
        ARRAY_APPEND(&asked, found != NULL ? *found : (struct listed_group){ .coordinator = -1 });
    }
    json_t *all = group_offsets_read(c->v->remotes[side], asked.at, asked.n);
    ARRAY_FREE(&asked);
    return all;
}

static bool is_unsettled(const struct group_check *g)
{
    return !g->is_settled;
}

static bool lacks_first_reading(const struct group_check *g)
{
    return !json_is_object(g->first);
}

/* Returns how many are not settled. */
static size_t check_all(struct groups_check *c, const struct listed_groups listed[SIDES])
{
    json_t *first = read_side(c, SIDE_SOURCE, listed, lacks_first_reading);
    json_t *local = read_side(c, SIDE_LOCAL, listed, is_unsettled);
    json_t *second = read_side(c, SIDE_SOURCE, listed, is_unsettled);
    size_t left = 0;
    for (size_t i = 0; i < c->n; i++) {
        struct group_check *g = &c->groups[i];
        if (lacks_first_reading(g)) {
            json_decref(g->first);
            g->first = json_incref(json_array_get(first, i));
        }
        if (!g->is_settled) check_group(c, g, json_array_get(local, i), json_array_get(second, i));
        left += !g->is_settled;
    }
    json_decref(first);
    json_decref(local);
    json_decref(second);
    json_decref(c->source_ends);
    c->source_ends = NULL;
    return left;
}

static void select_groups(struct groups_check *c, const struct listed_groups listed[SIDES])
{
    struct verification *v = c->v;
    c->groups =
        arena_array(&v->arena, listed[SIDE_SOURCE].n + listed[SIDE_LOCAL].n, sizeof *c->groups);
    for (enum side side = 0; side < SIDES; side++) {
        for (size_t i = 0; i < listed[side].n; i++) {
            struct slice id = listed[side].at[i].id;
            if (mirror_selects_group(&v->mirror.selection, id) &&
                (side == SIDE_SOURCE || inventory_group(&listed[SIDE_SOURCE], id) == NULL))
                c->groups[c->n++].id = id;
        }
        if (side == SIDE_SOURCE) v->compared[VERIFY_GROUPS] = (int64_t)c->n;
    }
}

/* A prefix may be meant for groups that do not exist yet. */
static void report_absent_names(struct verification *v, const struct listed_groups *source)
{
    const struct string_array *patterns = &v->mirror.selection.groups;
    for (uint32_t i = 0; i < patterns->n; i++) {
        const char *name = arena_text(&v->arena, patterns->at[i]);
        if (strchr(name, '*') == NULL && inventory_group(source, patterns->at[i]) == NULL)
            findings_add(v->findings, FINDING_WARNING, "groups", name,
                         "selected by name, but not at the source");
    }
}

void verify_groups(struct verification *v)
{
    struct loop *loop = &v->cli->loop;
    struct ticker ticker = { .shown_ms = loop_now_ms(loop), .has_shown = true };
    struct groups_check c = { .v = v };
    struct listed_groups listed[SIDES];
    if (!list_both(v, &v->arena, listed)) return;
    report_absent_names(v, &listed[SIDE_SOURCE]);
    left_behind_groups(v->remotes[SIDE_SOURCE], &v->mirror.selection, &listed[SIDE_SOURCE],
                       FINDING_WARNING, v->findings);
    select_groups(&c, listed);
    size_t left = check_all(&c, listed);
    bool is_copying = !v->mirror.is_paused && !v->mirror.are_groups_released;
    for (uint64_t until_ms = loop_now_ms(loop) + v->opts.catch_up_ms;
         left > 0 && is_copying && loop_now_ms(loop) < until_ms;) {
        struct arena scratch;
        arena_init(&scratch, SIZE_MAX / 2);
        ticker_show(v->cli, &ticker,
                    arena_printf(&scratch, "verifying: waiting for %zu groups to catch up", left));
        loop_pause(loop, PAUSE_MS);
        if (c.awaited_topic == NULL) c.awaited_topic = find_long_transaction(v, &scratch);
        left = list_both(v, &scratch, listed) ? check_all(&c, listed) : 0;
        arena_close(&scratch);
    }
    for (struct group_check *g = c.groups; g < c.groups + c.n; g++) {
        if (g->problem.text[0] != '\0')
            findings_add(v->findings, g->kind, "groups", arena_text(&v->arena, g->id), "%s",
                         g->problem.text);
        json_decref(g->first);
    }
    if (!inventory_may_describe_cluster(v->remotes[SIDE_SOURCE]))
        findings_add(v->findings, FINDING_UNCHECKED, "groups", NULL,
                     "the source may hide some, since its user lacks Describe on the cluster "
                     "(--skip groups leaves them out)");
}
