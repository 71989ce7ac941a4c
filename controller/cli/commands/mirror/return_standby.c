/* Brings the standby to rest before the switch.
 *
 * The standby is fenced for the promotion. Below feature level 8, only its staging topics are paused,
 * because they write to their targets like a producer. The standby's mirror clears either setting
 * when it follows the primary again. */
#include "common/config/staging_topic.h"
#include "controller/cli/commands/mirror/group_offsets.h"
#include "controller/cli/commands/mirror/inventory.h"
#include "controller/cli/commands/mirror/mirror_wait.h"
#include "controller/cli/commands/mirror/return_impl.h"
#include "proto/mirror_selection.h"

bool return_concerns_offsets(const struct mirror_return *r, json_t *offsets)
{
    for (void *i = json_object_iter(offsets); i != NULL; i = json_object_iter_next(offsets, i)) {
        const struct metadata_topic_result topic = { .name = group_offsets_topic(
                                                         json_object_iter_key(i)) };
        if (inventory_is_copied(&r->forward.selection, &topic)) return true;
    }
    return false;
}

void return_keep_active_groups(const struct mirror_return *r, struct remote *cluster,
                               enum new_groups new_groups, struct listed_groups *groups)
{
    size_t n = 0;
    for (size_t i = 0; i < groups->n; i++) {
        const struct listed_group *g = &groups->at[i];
        if (!slice_equal_text(g->state, "Empty") && !slice_equal_text(g->state, "Dead") &&
            mirror_selects_group(&r->forward.selection, g->id))
            groups->at[n++] = *g;
    }
    json_t *all = group_offsets_read(cluster, groups->at, n);
    groups->n = 0;
    for (size_t i = 0; i < n; i++) {
        json_t *offsets = json_array_get(all, i);
        if (!json_is_object(offsets) || return_concerns_offsets(r, offsets) ||
            (json_object_size(offsets) == 0 && new_groups == NEW_GROUPS_KEPT))
            groups->at[groups->n++] = groups->at[i];
    }
    json_decref(all);
}

/* A group without offsets may be about to commit its first, which the primary would then lack. */
static bool may_have_consumers(const struct mirror_return *r, struct remote *standby,
                               struct arena *a, struct err *why)
{
    struct listed_groups groups;
    if (!inventory_groups(standby, a, &groups, why)) return true;
    return_keep_active_groups(r, standby, NEW_GROUPS_KEPT, &groups);
    if (groups.n > 0)
        err_set(why, "group %s still has members on the standby; stop them",
                arena_text(a, groups.at->id));
    return groups.n > 0;
}

int return_await_consumers(struct mirror_return *r, struct cli *cli)
{
    struct remote standby;
    struct ticker ticker = { 0 };
    uint64_t begun_ms = loop_now_ms(&cli->loop);
    int result = remote_open_local(&standby, cli);
    while (result == CLI_DONE) {
        struct arena arena;
        struct err why;
        arena_init(&arena, MIRROR_ARENA_BYTES);
        bool is_vacated = !may_have_consumers(r, &standby, &arena, &why);
        arena_close(&arena);
        if (is_vacated) break;
        result = ticker_pause(cli, &ticker, begun_ms, why.text);
    }
    remote_close(&standby);
    return result;
}

void return_plan_fence(struct mirror_return *r, const struct remote *standby)
{
    const struct metadata_topic_result_array *all = &standby->metadata.topics;
    r->fence =
        (struct topic_fence){ "the standby",
                              r->standby_id,
                              r->forward.source_cluster_id,
                              .topics.at = arena_array(&r->arena, all->n, sizeof(struct slice)),
                              .awaits_producers = true,
                              .selection = &r->forward.selection };
    for (uint32_t i = 0; i < all->n; i++)
        if (inventory_is_copied(&r->forward.selection, &all->at[i]))
            r->fence.topics.at[r->fence.topics.n++] = arena_slice(&r->arena, all->at[i].name);
}

static int pause_deliveries(struct mirror_return *r, struct cli *cli)
{
    struct remote standby;
    int result = remote_open_local(&standby, cli);
    const struct metadata_topic_result_array *topics = &standby.metadata.topics;
    r->paused_topics.at = arena_array(&r->arena, topics->n, sizeof *r->paused_topics.at);
    for (uint32_t i = 0; result == CLI_DONE && i < topics->n; i++) {
        const struct metadata_topic_result *t = &topics->at[i];
        if (!is_staging_topic(t->topic_id) || !inventory_is_copied(&r->forward.selection, t))
            continue;
        struct topic_settings settings = { .topic = arena_slice(&r->arena, t->name) };
        inventory_settings(&standby, &settings, 1, &r->arena);
        if (slice_equal_text(inventory_setting(&settings, STAGING_DELIVER_PAUSED), "true")) {
            cli_warn(cli, "the standby's topic %s already has %s, and keeps it if the switch fails",
                     arena_text(&r->arena, t->name), STAGING_DELIVER_PAUSED);
            continue;
        }
        r->paused_topics.at[r->paused_topics.n++] = settings.topic;
    }
    if (result == CLI_DONE)
        result = topic_fence_set(&standby, &r->paused_topics, STAGING_DELIVER_PAUSED,
                                 slice_of_text("true"));
    remote_close(&standby);
    return result;
}

int return_check_fence(struct mirror_return *r, struct cli *cli)
{
    return topic_fence_check(cli, &r->fence);
}

int return_raise_fence(struct mirror_return *r, struct cli *cli)
{
    return r->fence.topics.n > 0 ? topic_fence_raise(cli, &r->fence) : pause_deliveries(r, cli);
}

int return_lift_fence(struct mirror_return *r, struct cli *cli)
{
    if (r->fence.topics.n > 0) return topic_fence_lift(cli, &r->fence);
    struct remote standby;
    int result = remote_open_local(&standby, cli);
    if (result == CLI_DONE)
        result = topic_fence_set(&standby, &r->paused_topics, STAGING_DELIVER_PAUSED, SLICE_NULL);
    remote_close(&standby);
    return result;
}
