/* Compares the offsets of groups on the mirror's topics.
 *
 * Consumers may still commit at the source. Its offsets are therefore read before and after the local
 * ones, and a local offset must be one that the source had in between. The first reading is kept while
 * a group is checked again, so a copy that trails by a few seconds passes. */
#include "controller/cli/commands/mirror/inventory.h"
#include "controller/cli/commands/mirror/mirror_wait.h"
#include "controller/cli/commands/mirror/verify.h"
#include "proto/mirror_selection.h"

enum { PAUSE_MS = 500, MISSING_MS = 30000 };

struct group_check {
    struct slice id;
    json_t *first; /* the source's offsets on the mirror's topics */
    bool is_settled;
    enum finding_kind kind; /* of `problem`, if the group is not settled */
    struct err problem;
};

static bool is_on_mirror_topic(const struct verification *v, const char *key)
{
    return verification_is_comparable(v, verification_topic(v, slice_of(key, strcspn(key, "/"))));
}

static bool has_moved(const struct verification *v, struct slice id)
{
    size_t low = 0, high = v->mirror.groups.n;
    while (low < high) {
        const struct mirror_group_report *g = &v->mirror.groups.at[low + (high - low) / 2];
        int order = slice_compare(g->group_id, id);
        if (order == 0) return g->state == MIRROR_GROUP_STATE_TAKEN_OVER;
        if (order < 0)
            low += (high - low) / 2 + 1;
        else
            high = low + (high - low) / 2;
    }
    return v->mirror.are_groups_released;
}

/* A group that has moved goes on here, so it may be ahead. */
static bool offsets_agree(const struct verification *v, struct group_check *g, const json_t *local,
                          const json_t *second)
{
    bool may_be_ahead = has_moved(v, g->id);
    const char *key;
    const json_t *first;
    json_object_foreach(g->first, key, first)
    {
        const json_t *now = json_object_get(second, key), *here = json_object_get(local, key);
        if (now == NULL || !is_on_mirror_topic(v, key)) continue;
        json_int_t from = json_integer_value(first), to = json_integer_value(now);
        json_int_t offset = here != NULL ? json_integer_value(here) : -1;
        if (offset == to || (offset >= from && (offset <= to || may_be_ahead))) continue;
        g->kind = FINDING_DIFFERENCE;
        if (here == NULL)
            err_set(&g->problem, "%s is at offset %lld at the source, but has no offset here", key,
                    to);
        else
            err_set(&g->problem, "%s is at offset %lld at the source, but at %lld here", key, to,
                    offset);
        return false;
    }
    return true;
}

static void check_group(struct verification *v, struct group_check *g,
                        const struct listed_groups listed[SIDES])
{
    const struct listed_group *there = inventory_group(&listed[SIDE_SOURCE], g->id);
    const struct listed_group *here = inventory_group(&listed[SIDE_LOCAL], g->id);
    struct remote *source = v->remotes[SIDE_SOURCE];
    g->kind = FINDING_UNCHECKED;
    g->is_settled = there == NULL; /* it has been deleted or has expired */
    if (g->is_settled) return;
    if (g->first == NULL) g->first = inventory_group_offsets(source, there, &g->problem);
    if (g->first == NULL) return;
    json_t *local = here != NULL
                        ? inventory_group_offsets(v->remotes[SIDE_LOCAL], here, &g->problem)
                        : json_object();
    json_t *second = local != NULL ? inventory_group_offsets(source, there, &g->problem) : NULL;
    g->is_settled = second != NULL && offsets_agree(v, g, local, second);
    json_decref(local);
    json_decref(second);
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
        loop_sleep(loop, PAUSE_MS);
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

/* Returns how many are not settled. */
static size_t check_all(struct verification *v, struct group_check *groups, size_t n,
                        const struct listed_groups listed[SIDES], struct ticker *ticker)
{
    size_t left = 0;
    for (size_t i = 0; i < n; i++) {
        char line[80];
        if (groups[i].is_settled) continue;
        snprintf(line, sizeof line, "verifying: group %zu of %zu", i + 1, n);
        ticker_show(v->cli, ticker, line);
        check_group(v, &groups[i], listed);
        left += !groups[i].is_settled;
    }
    return left;
}

void verify_groups(struct verification *v)
{
    struct loop *loop = &v->cli->loop;
    struct ticker ticker = { .shown_ms = loop_now_ms(loop), .has_shown = true };
    struct listed_groups listed[SIDES];
    if (!list_both(v, &v->arena, listed)) return;
    struct group_check *groups = arena_array(&v->arena, listed[SIDE_SOURCE].n, sizeof *groups);
    size_t n = 0;
    for (size_t i = 0; i < listed[SIDE_SOURCE].n; i++)
        if (mirror_selects_group(&v->mirror.selection, listed[SIDE_SOURCE].at[i].id))
            groups[n++].id = listed[SIDE_SOURCE].at[i].id;
    size_t left = check_all(v, groups, n, listed, &ticker);
    bool is_copying = !v->mirror.is_paused && !v->mirror.are_groups_released;
    for (uint64_t until_ms = loop_now_ms(loop) + v->opts.catch_up_ms;
         left > 0 && is_copying && loop_now_ms(loop) < until_ms;) {
        struct arena scratch;
        loop_sleep(loop, PAUSE_MS);
        arena_init(&scratch, SIZE_MAX / 2);
        left = list_both(v, &scratch, listed) ? check_all(v, groups, n, listed, &ticker) : 0;
        arena_close(&scratch);
    }
    for (struct group_check *g = groups; g < groups + n; g++) {
        if (!g->is_settled)
            findings_add(v->findings, g->kind, "groups", arena_text(&v->arena, g->id), "%s",
                         g->problem.text);
        json_decref(g->first);
    }
    v->compared[VERIFY_GROUPS] = (int64_t)n;
    if (!remote_may(v->remotes[SIDE_SOURCE]->metadata.cluster_authorized_operations,
                    ACL_OP_DESCRIBE))
        findings_add(v->findings, FINDING_UNCHECKED, "groups", NULL,
                     "the source may hide some, since its user lacks Describe on the cluster "
                     "(--skip groups leaves them out)");
}
