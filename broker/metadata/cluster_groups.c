/* The settings of groups. They arrive as a whole whenever any of them changes. */
#include <stdlib.h>

#include "broker/metadata/cluster_impl.h"
#include "common/base/assert.h"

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

const struct cluster_group *cluster_next_group(const struct cluster *c,
                                               const struct cluster_group *after)
{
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

void cluster_groups_free(struct cluster *c)
{
    struct cluster_group *g = c->groups;
    HASH_CLEAR(hh, c->groups);
    while (g != NULL) {
        struct cluster_group *next = g->hh.next;
        config_texts_free(&(struct config_texts){ g->configs, g->configs_n });
        free(g);
        g = next;
    }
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
}

void cluster_groups_take(struct cluster *c, const struct cluster_image *image)
{
    if (image->group_configs.is_null && !image->is_full) return;
    cluster_groups_free(c);
    c->groups_version++;
    for (uint32_t i = 0; i < image->group_configs.n; i++) {
        const struct cluster_image_group *from = &image->group_configs.at[i];
        if (from->group_id.n > 0 && group_find(c, from->group_id) == NULL) group_add(c, from);
    }
}
