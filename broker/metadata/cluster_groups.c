/* The settings of groups. From feature level 6 on, an incremental image has only the groups that have
 * changed. Below it, they arrive as a whole whenever any of them changes.
 *
 * Each controller remembers the last 10,000 changed groups in memory, and sends a full image to
 * a broker that needs older ones. */
#include <stdlib.h>

#include "broker/metadata/cluster_impl.h"
#include "common/base/assert.h"
#include "common/base/feature_level.h"

static struct cluster_group *group_find(const struct cluster *c, struct slice group_id)
{
    struct cluster_group *g = NULL;
    if (group_id.n > 0) HASH_FIND(hh, c->groups, group_id.at, group_id.n, g);
    return g;
}

const struct cluster_group *cluster_group(const struct cluster *c, struct slice group_id)
{
    return group_find(c, group_id);
}

static int id_order(const struct cluster_group *a, const struct cluster_group *b)
{
    return slice_compare(a->id, b->id);
}

static void sort_groups(struct cluster *c)
{
    HASH_SRT(hh, c->groups, id_order);
    c->are_groups_sorted = true;
}

const struct cluster_group *cluster_next_group(const struct cluster *c,
                                               const struct cluster_group *after)
{
    if (!c->are_groups_sorted) sort_groups((struct cluster *)c);
    return after == NULL ? c->groups : after->hh.next;
}

const struct group_config *cluster_group_config(const struct cluster *c, struct slice group_id)
{
    const struct cluster_group *g = group_find(c, group_id);
    return g != NULL ? &g->config : &c->group_defaults;
}

uint64_t cluster_group_configs_version(const struct cluster *c)
{
    return c->groups_version;
}

static void group_drop(struct cluster *c, struct cluster_group *g)
{
    HASH_DEL(c->groups, g);
    config_texts_free(&(struct config_texts){ g->configs, g->configs_n });
    free(g);
}

void cluster_groups_free(struct cluster *c)
{
    while (c->groups != NULL) group_drop(c, c->groups);
}

static void group_add(struct cluster *c, const struct cluster_image_group *from)
{
    struct cluster_group *g = calloc(1, sizeof *g + from->group_id.n);
    ASSERT(g != NULL);
    memcpy(g + 1, from->group_id.at, from->group_id.n);
    g->id = slice_of(g + 1, from->group_id.n);
    struct config_texts texts = config_texts_of(&from->configs);
    g->configs = texts.at;
    g->configs_n = texts.n;
    g->config = c->group_defaults;
    for (uint32_t i = 0; i < from->configs.n; i++)
        group_config_apply(&g->config, from->configs.at[i].name, from->configs.at[i].value);
    HASH_ADD_KEYPTR(hh, c->groups, g->id.at, g->id.n, g);
    c->are_groups_sorted = false;
}

void cluster_groups_take(struct cluster *c, const struct cluster_image *image)
{
    if (image->group_configs.is_null && !image->is_full) return;
    if (image->is_full || image->feature_level < FEATURE_LEVEL_6) cluster_groups_free(c);
    c->visits += image->group_configs.n;
    c->groups_version++;
    for (uint32_t i = 0; i < image->group_configs.n; i++) {
        const struct cluster_image_group *from = &image->group_configs.at[i];
        struct cluster_group *known = group_find(c, from->group_id);
        if (known != NULL) group_drop(c, known);
        if (from->group_id.n > 0 && from->configs.n > 0) group_add(c, from);
    }
}
