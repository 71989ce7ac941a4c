#include "broker/group/past_runs.h"

#include <stdlib.h>

#include "broker/group/core/group_id.h"
#include "common/base/assert.h"
#include "common/base/hash_table.h"

struct past_group {
    char label[GROUP_ID_LABEL_SIZE]; /* an id can have 32 KiB */
    uint32_t runs;
    struct rebalance_causes causes;
    UT_hash_handle hh;
};

static struct past_group *find(const struct past_runs *all, struct slice group_id)
{
    char label[GROUP_ID_LABEL_SIZE];
    struct past_group *g;
    group_id_label(group_id, label);
    HASH_FIND_STR(all->by_id, label, g);
    return g;
}

static void forget(struct past_runs *all, struct past_group *g)
{
    HASH_DEL(all->by_id, g);
    free(g);
}

void past_runs_add(struct past_runs *all, struct slice group_id, const struct rebalance_causes *run)
{
    if (run->repeats == 0) return; /* no member has left */
    struct past_group *before = find(all, group_id), *g = calloc(1, sizeof *g);
    ASSERT(g != NULL);
    group_id_label(group_id, g->label);
    g->causes = *run;
    g->runs = past_runs_sum(all, group_id, &g->causes) + 1;
    if (before != NULL) forget(all, before);
    HASH_ADD_STR(all->by_id, label, g);
    if (HASH_COUNT(all->by_id) > PAST_RUNS_GROUPS_MAX) forget(all, all->by_id);
}

uint32_t past_runs_sum(const struct past_runs *all, struct slice group_id,
                       struct rebalance_causes *causes)
{
    const struct past_group *g = find(all, group_id);
    if (g == NULL) return 0;
    struct rebalance_causes sum = causes->repeats > 0 ? *causes : g->causes;
    sum.repeats = causes->repeats + g->causes.repeats;
    sum.crashes = causes->crashes + g->causes.crashes;
    sum.rebalances = causes->rebalances + g->causes.rebalances;
    *causes = sum;
    return g->runs;
}

void past_runs_close(struct past_runs *all)
{
    while (all->by_id != NULL) forget(all, all->by_id);
}
