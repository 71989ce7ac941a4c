#include "controller/cli/commands/topic/group_rewind.h"

#include <inttypes.h>

#include "controller/cli/client/groups.h"
#include "controller/cli/client/membership.h"
#include "controller/cli/client/scratch.h"
#include "proto/gen/api.h"
#include "proto/gen/list_groups.h"
#include "proto/gen/offset_commit.h"
#include "proto/gen/offset_fetch.h"

enum { LIST_TIMEOUT_MS = 5000 };

static const struct exchange list_groups = EXCHANGE(API_LIST_GROUPS, 5);
static const struct exchange offset_fetch = EXCHANGE(API_OFFSET_FETCH, 7);
static const struct exchange offset_commit = EXCHANGE(API_OFFSET_COMMIT, 8);

struct group_rewind {
    struct cli *cli;
    struct brokers *brokers;
    const struct restore_cluster_preview *preview;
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
    struct offset_commit_request q;
    struct offset_commit_response response;
    struct offset_commit_partition row;
    struct offset_commit_topic topic = { .name = r->preview->topics.at->name,
                                         .partitions = { .at = &row, .n = 1 } };
    offset_commit_partition_init(&row);
    row.partition_index = partition;
    row.committed_offset = offset;
    offset_commit_request_init(&q);
    q.group_id = slice_of_text(group);
    q.topics = (struct offset_commit_topic_array){ .at = &topic, .n = 1 };
    const struct group_question ask = { group, &offset_commit, &q, membership_commit_code };
    return groups_ask(r->cli, r->brokers, &ask, &response, NULL) == CLI_DONE;
}

static int16_t fetched_code(const void *response)
{
    return ((const struct offset_fetch_response *)response)->error_code;
}

static void rewind_group(const struct group_rewind *r, const char *group)
{
    struct offset_fetch_topic topic = { .name = r->preview->topics.at->name,
                                        .partition_indexes = r->preview->lost_partitions };
    struct offset_fetch_request q = { .group_id = slice_of_text(group),
                                      .topics = { .at = &topic, .n = 1 } };
    struct offset_fetch_response response;
    const struct group_question ask = { group, &offset_fetch, &q, fetched_code };
    if (groups_ask(r->cli, r->brokers, &ask, &response, NULL) != CLI_DONE || response.topics.n != 1)
        return;
    for (uint32_t i = 0; i < response.topics.at->partitions.n; i++) {
        int32_t partition = response.topics.at->partitions.at[i].partition_index;
        int64_t committed = response.topics.at->partitions.at[i].committed_offset;
        int64_t end = restored_end(r->preview, partition);
        const char *outcome = "would be";
        if (committed <= end) continue;
        if (!args_has(r->cli->args, "dry-run"))
            outcome = commit(r, group, partition, end) ? "was" : "could not be";
        cli_warn(r->cli,
                 "group %s %s moved back from offset %" PRId64 " to %" PRId64 " in partition %d",
                 cli_name(r->cli, group), outcome, committed, end, partition);
    }
}

static void rewind_groups_of(const struct group_rewind *r, int32_t broker)
{
    struct list_groups_request q;
    struct list_groups_response response;
    struct err err;
    list_groups_request_init(&q);
    enum status s = brokers_ask(r->brokers, broker, &list_groups, &q, LIST_TIMEOUT_MS,
                                &r->cli->arena, &response, &err);
    if (s != STATUS_OK || response.error_code != 0) {
        cli_warn(r->cli, "cannot list the groups of broker %d: %s", broker,
                 s != STATUS_OK ? err.text : failure_of_kafka(response.error_code).text);
        return;
    }
    for (uint32_t i = 0; i < response.groups.n; i++) {
        if (slice_equal_text(response.groups.at[i].group_type, "share")) continue;
        struct arena outer = scratch_begin(r->cli);
        rewind_group(r, arena_text(&r->cli->arena, response.groups.at[i].group_id));
        scratch_end(r->cli, outer);
    }
}

void group_rewind_all(struct cli *cli, const struct restore_cluster_preview *preview)
{
    enum cli_exit ignored;
    struct int32_array ids;
    if (preview->lost_partitions.n == 0) return;
    const struct group_rewind r = { cli, cli_brokers(cli, &ignored), preview };
    if (r.brokers == NULL || brokers_all(r.brokers, loop_now_ms(&cli->loop) + cli->timeout_ms,
                                         &cli->arena, &ids) != CLI_DONE)
        return;
    for (uint32_t i = 0; i < ids.n; i++) rewind_groups_of(&r, ids.at[i]);
}
