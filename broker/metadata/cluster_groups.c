/* The settings of groups. From feature level 6 on, an incremental image has only the groups that have
 * changed. Below it, they arrive as a whole whenever any of them changes.
 *
 * Each controller remembers the last 10,000 changed groups in memory, and sends a full image to
 * a broker that needs older ones.
 *
 * A group gets each setting that it lacks from the longest prefix that has it. */
#include <stdlib.h>

#include "broker/metadata/cluster_impl.h"
#include "common/base/assert.h"
#include "common/base/feature_level.h"
#include "common/base/queue_names.h"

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

/* The next shorter prefix after `g`, which is NULL to get the group's own settings first. The groups of
 * queues and redrives have none, because a permission on a prefix says nothing about their topics. */
static const struct cluster_group *next_source(const struct cluster *c, struct slice group_id,
                                               const struct cluster_group *g)
{
    const struct cluster_group *own = g == NULL ? group_find(c, group_id) : NULL;
    if (own != NULL || c->group_prefix_bytes_max == 0 ||
        queue_name_before(group_id, SQS_GROUP_SUFFIX).n > 0 ||
        queue_name_before(group_id, FEED_GROUP_SUFFIX).n > 0 ||
        queue_name_before(group_id, REDRIVE_GROUP_SUFFIX).n > 0)
        return own;
    char key[LIMIT_CONFIGURED_GROUP_ID];
    size_t n = g != NULL && g->is_prefix ? g->id.n - 1 : group_id.n + 1;
    if (n > c->group_prefix_bytes_max) n = c->group_prefix_bytes_max;
    if (n > 1) memcpy(key, group_id.at, n - 1);
    for (; n > 0; n--) {
        key[n - 1] = '*';
        const struct cluster_group *prefix = group_find(c, slice_of(key, n));
        if (prefix != NULL && prefix->is_prefix) return prefix;
    }
    return NULL;
}

const struct group_config *cluster_group_config(const struct cluster *c, struct slice group_id)
{
    const struct cluster_group *g = next_source(c, group_id, NULL);
    return g != NULL ? &g->config : &c->group_defaults;
}

const char *cluster_group_setting(const struct cluster *c, struct slice group_id, const char *name,
                                  const struct cluster_group **from)
{
    for (*from = NULL; (*from = next_source(c, group_id, *from)) != NULL;)
        for (size_t i = 0; i < (*from)->configs_n; i++)
            if (strcmp((*from)->configs[i].name, name) == 0) return (*from)->configs[i].value;
    return NULL;
}

/* The shortest prefix is applied first. */
static void apply_from(const struct cluster *c, struct cluster_group *g,
                       const struct cluster_group *source)
{
    if (source == NULL) return;
    apply_from(c, g, next_source(c, g->id, source));
    for (size_t i = 0; i < source->configs_n; i++)
        group_config_apply(&g->config, slice_of_text(source->configs[i].name),
                           slice_of_text(source->configs[i].value));
}

static void resolve(const struct cluster *c, struct cluster_group *g)
{
    g->config = c->group_defaults;
    apply_from(c, g, g);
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
    g->is_prefix = group_id_is_prefix(g->id) && g->id.n <= LIMIT_CONFIGURED_GROUP_ID;
    resolve(c, g);
    /* A dead-letter topic was authorized for one group, so such an id is that of a group. */
    g->is_prefix &= g->config.dead_letter_topic[0] == '\0';
    if (g->is_prefix && g->id.n > c->group_prefix_bytes_max) c->group_prefix_bytes_max = g->id.n;
    HASH_ADD_KEYPTR(hh, c->groups, g->id.at, g->id.n, g);
    c->are_groups_sorted = false;
}

void cluster_groups_take(struct cluster *c, const struct cluster_image *image)
{
    if (image->group_configs.is_null && !image->is_full) return;
    if (image->is_full || image->feature_level < FEATURE_LEVEL_6) cluster_groups_free(c);
    c->visits += image->group_configs.n;
    bool has_prefix = false;
    for (uint32_t i = 0; i < image->group_configs.n; i++) {
        const struct cluster_image_group *from = &image->group_configs.at[i];
        struct cluster_group *known = group_find(c, from->group_id);
        if (known != NULL) group_drop(c, known);
        if (from->group_id.n > 0 && from->configs.n > 0) group_add(c, from);
        has_prefix |= group_id_is_prefix(from->group_id);
    }
    for (struct cluster_group *g = c->groups; has_prefix && g != NULL; g = g->hh.next)
        resolve(c, g);
}
