#include "controller/cli/commands/topic/group_rewind.h"

#include <inttypes.h>

#include "common/base/array.h"
#include "common/config/internal_topic.h"
#include "controller/cli/client/admin.h"
#include "controller/cli/client/groups.h"
#include "controller/cli/client/scratch.h"
#include "controller/cli/commands/topic/queue_hold.h"

enum { LIST_TIMEOUT_MS = 5000 };

struct group_move {
    const char *group;
    int32_t partition;
    int64_t committed_offset;
};

struct group_rewind {
    struct cli *cli;
    struct brokers *brokers;
    const struct restore_cluster_preview *preview;
    ARRAY_OF(struct group_move) moves;
    ARRAY_OF(struct slice) share_groups;
    bool is_incomplete; /* a group may stay beyond the restored end */
};

static int64_t restored_end(const struct restore_cluster_preview *p, int32_t partition)
{
    for (uint32_t i = 0; i < p->lost_partitions.n && i < p->restored_end_offsets.n; i++)
        if (p->lost_partitions.at[i] == partition) return p->restored_end_offsets.at[i];
    return INT64_MAX;
}

/* The coordinator refuses it while the group has members. */
static bool commit(const struct group_rewind *r, const char *group, int32_t partition,
                   int64_t offset)
{
    struct offset_commit_partition row;
    struct offset_commit_topic topic = { .name = r->preview->topics.at->name,
                                         .partitions = { .at = &row, .n = 1 } };
    offset_commit_partition_init(&row);
    row.partition_index = partition;
    row.committed_offset = offset;
    return groups_commit(r->cli, r->brokers, group, &topic) == CLI_DONE;
}

static void plan_group(struct group_rewind *r, const char *group, bool has_members)
{
    struct offset_fetch_topic topic = { .name = r->preview->topics.at->name,
                                        .partition_indexes = r->preview->lost_partitions };
    struct offset_fetch_partition_result_array found;
    r->is_incomplete |= groups_committed_in(r->cli, r->brokers, group, topic, &found) != CLI_DONE;
    for (uint32_t i = 0; i < found.n; i++) {
        const struct offset_fetch_partition_result *p = &found.at[i];
        if (p->committed_offset <= restored_end(r->preview, p->partition_index)) continue;
        r->is_incomplete |= has_members;
        if (has_members)
            cli_warn(r->cli,
                     "group %s is at offset %" PRId64
                     " in partition %d, and cannot be moved back until its consumers stop",
                     cli_name(r->cli, group), p->committed_offset, p->partition_index);
        else
            ARRAY_APPEND(&r->moves,
                         (struct group_move){ group, p->partition_index, p->committed_offset });
    }
}

static void plan_groups(void *arg, int32_t broker, const struct list_groups_group_array *groups)
{
    struct group_rewind *r = arg;
    for (uint32_t i = 0; i < groups->n; i++) {
        const struct list_groups_group *g = &groups->at[i];
        if (slice_equal_text(g->group_type, "share")) {
            ARRAY_APPEND(&r->share_groups, g->group_id);
            continue;
        }
        const char *group = arena_text(&r->cli->arena, g->group_id);
        struct arena outer = scratch_begin(r->cli);
        plan_group(r, group, !slice_equal_text(g->group_state, "Empty"));
        scratch_end(r->cli, outer);
    }
}

/* Metadata may still list the broker whose loss has made the restore necessary. */
static void keep_coordinators(struct group_rewind *r, struct int32_array *brokers,
                              uint64_t until_ms)
{
    struct topic_place place;
    struct err ignored;
    if (!brokers_see(r->brokers, CONSUMER_OFFSETS_TOPIC, until_ms, &r->cli->arena, &place,
                     &ignored) ||
        place.is_hidden)
        return;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < brokers->n; i++) {
        bool leads = false;
        for (uint32_t k = 0; k < place.partitions_n; k++)
            leads |= place.partitions[k].leader == brokers->at[i];
        if (leads) brokers->at[kept++] = brokers->at[i];
    }
    brokers->n = kept;
}

/* No broker lists the groups of a partition without a leader, and they may return later. */
static void plan(struct group_rewind *r)
{
    struct cli *cli = r->cli;
    struct group_listing listing = { .request_ms = LIST_TIMEOUT_MS,
                                     .visit = plan_groups,
                                     .arg = r };
    struct err gap;
    enum cli_exit ignored;
    r->brokers = cli_brokers(cli, &ignored);
    r->is_incomplete =
        r->brokers == NULL || brokers_all(r->brokers, loop_now_ms(&cli->loop) + cli->timeout_ms,
                                          &cli->arena, &listing.brokers) != CLI_DONE;
    if (r->is_incomplete) return;
    listing.until_ms = loop_now_ms(&cli->loop) + LIST_TIMEOUT_MS;
    keep_coordinators(r, &listing.brokers, listing.until_ms);
    if (groups_each(cli, r->brokers, &listing, &gap)) return;
    cli_warn(cli, "cannot list all groups: %s", gap.text);
    r->is_incomplete = true;
}

static void move_back(struct group_rewind *r, const struct group_move *m)
{
    int64_t end = restored_end(r->preview, m->partition);
    const char *outcome = "would be";
    struct arena outer = scratch_begin(r->cli);
    if (!args_has(r->cli->args, "dry-run")) {
        bool is_moved = commit(r, m->group, m->partition, end);
        r->is_incomplete |= !is_moved;
        outcome = is_moved ? "was" : "could not be";
    }
    cli_warn(r->cli,
             "group %s %s moved back from offset %" PRId64 " to %" PRId64 " in partition %d",
             cli_name(r->cli, m->group), outcome, m->committed_offset, end, m->partition);
    scratch_end(r->cli, outer);
}

int group_rewind_all(struct cli *cli, const struct restore_cluster_preview *preview,
                     bool holds_queue)
{
    static const char risk[] =
        "the offsets beyond the restored end can be used again, so a group that is not moved back may skip new records";
    struct group_rewind r = { .cli = cli, .preview = preview };
    bool goes_on = args_has(cli->args, "ignore-groups");
    if (preview->lost_partitions.n == 0) return CLI_DONE;
    plan(&r);
    const struct string_array share_groups = { .at = r.share_groups.at,
                                               .n = (uint32_t)r.share_groups.n };
    if (holds_queue && (goes_on || !r.is_incomplete))
        r.is_incomplete |= queue_hold_if_shared(cli, r.brokers, preview->topics.at->name,
                                                r.is_incomplete ? NULL : &share_groups) != CLI_DONE;
    for (size_t i = 0; i < r.moves.n && (goes_on || !r.is_incomplete); i++)
        move_back(&r, &r.moves.at[i]);
    ARRAY_FREE(&r.moves);
    ARRAY_FREE(&r.share_groups);
    if (!r.is_incomplete) return CLI_DONE;
    if (!goes_on)
        return cli_fail(cli, CLI_FAILED,
                        "%s; remove the cause above, or accept that with --ignore-groups", risk);
    cli_warn(cli, "%s; move it with `flotilla group reset`", risk);
    return CLI_DONE;
}
