/* Finds the topics that a return copies again although their logs have not diverged.
 *
 * A job that moves on the primary, as a dead letter or in a redrive, is finished in one topic and
 * appended to another. The return removes what was appended, so it must also undo the finishing.
 * Offsets do not show that, and compaction may have removed the job. The primary therefore keeps no
 * record of a queue, or of a topic that it has redriven from. */
#include "common/base/queue_names.h"
#include "common/config/sqs_queue.h"
#include "controller/cli/client/scratch.h"
#include "controller/cli/commands/mirror/return_impl.h"
#include "controller/inventory/mirror_inventory.h"
#include "proto/gen/cluster_status.h"

bool return_has_queue_retention(const struct topic_settings *settings)
{
    return inventory_config(settings).has_queue_retention ||
           inventory_setting(settings, SQS_SETTING_CREATED).n > 0;
}

static bool is_queue_on(struct remote *cluster, struct slice topic)
{
    struct topic_settings settings = { .topic = topic };
    struct arena outer = scratch_begin(cluster->cli);
    inventory_settings(cluster, &settings, 1, &cluster->cli->arena);
    bool is_queue = settings.failure == NULL && return_has_queue_retention(&settings);
    scratch_end(cluster->cli, outer);
    return is_queue;
}

/* Also true if a partition is unavailable. */
static bool has_records_from_before_the_switch(struct remote *primary,
                                               const struct describe_mirrors_topic *copy)
{
    for (uint32_t i = 0; i < copy->partitions.n; i++) {
        struct partition_offset start = { .topic = copy->name, .partition = (int32_t)i };
        inventory_offsets(primary, OFFSET_START, &start, 1);
        if (start.offset < copy->partitions.at[i].end_offset) return true;
    }
    return false;
}

int return_find_queues(struct mirror_return *r, struct remote *primary, struct remote *standby)
{
    struct listed_groups groups;
    struct err err;
    if (!inventory_groups(primary, &r->arena, &groups, &err)) {
        groups = (struct listed_groups){ .n = 0 };
        findings_add(
            &r->plan, return_blocker_unless_forced(r), "groups", NULL,
            "the primary's redrives are unknown, so their jobs stay only in the saved tails: %s",
            err.text);
    }
    r->is_replaced = arena_array(&r->arena, r->forward.topics.n, sizeof *r->is_replaced);
    for (uint32_t i = 0; i < r->forward.topics.n; i++) {
        const struct describe_mirrors_topic *t = &r->forward.topics.at[i];
        const char *of_redrives =
            arena_printf(&r->arena, "%s" REDRIVE_GROUP_SUFFIX, arena_text(&r->arena, t->name));
        r->is_replaced[i] = remote_topic(primary, t->name) != NULL &&
                            (inventory_group(&groups, slice_of_text(of_redrives)) != NULL ||
                             ((is_queue_on(primary, t->name) || is_queue_on(standby, t->name)) &&
                              has_records_from_before_the_switch(primary, t)));
    }
    return CLI_DONE;
}

bool return_replaces(const struct mirror_return *r, struct slice topic)
{
    const struct describe_mirrors_topic *copy = return_topic_in(&r->forward, topic);
    return copy != NULL && r->is_replaced != NULL && r->is_replaced[copy - r->forward.topics.at];
}

bool return_awaits_replacement(const struct mirror_return *r,
                               const struct describe_mirrors_topic *t)
{
    return return_replaces(r, t->name) && !uuid_is_zero(t->topic_id) &&
           uuid_equal(return_topic_in(&r->forward, t->name)->source_topic_id, t->topic_id) &&
           !mirror_topic_is_deleted(t);
}
