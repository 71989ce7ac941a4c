#include "controller/cli/commands/group/group_positions.h"

#include <inttypes.h>
#include <stdlib.h>

#include "controller/cli/client/groups.h"
#include "controller/cli/client/share_groups.h"
#include "proto/gen/api.h"
#include "proto/kafka_error.h"

enum { OFFSETS_PER_COMMAND = 1000 };

static const struct exchange offset_fetch = EXCHANGE(API_OFFSET_FETCH, 8);

static int16_t fetched_code(const void *response)
{
    const struct offset_fetch_response *r = response;
    return r->groups.n == 1 ? r->groups.at[0].error_code : KAFKA_INVALID_REQUEST;
}

static int fetch_offsets(struct cli *cli, struct brokers *b, struct slice name,
                         int16_t (*code_of)(const void *response),
                         struct offset_fetch_topic_result_array *out)
{
    struct offset_fetch_request *q =
        groups_offsets_request(offset_fetch.version, (struct string_array){ .at = &name, .n = 1 },
                               NULL, &cli->arena);
    struct offset_fetch_response r;
    struct group_question ask = { arena_text(&cli->arena, name), &offset_fetch, q, code_of };
    int failed = groups_ask(cli, b, &ask, &r, NULL);
    *out = (struct offset_fetch_topic_result_array){ 0 };
    if (failed == CLI_DONE && r.groups.n == 1) *out = r.groups.at[0].topics;
    return failed;
}

static int16_t fetched_code_if_passing(const void *response)
{
    return failure_is_passing(fetched_code(response)) ? fetched_code(response) : 0;
}

int group_committed(struct cli *cli, struct brokers *b, struct slice group,
                    struct offset_fetch_topic_result_array *out)
{
    return fetch_offsets(cli, b, group, fetched_code, out);
}

int group_committed_if_allowed(struct cli *cli, struct brokers *b, struct slice group,
                               struct offset_fetch_topic_result_array *out)
{
    return fetch_offsets(cli, b, group, fetched_code_if_passing, out);
}

int group_positions(struct cli *cli, struct brokers *b, const char *group,
                    struct offset_fetch_topic_result_array *out, bool *is_share)
{
    int failed = group_committed_if_allowed(cli, b, slice_of_text(group), out);
    *is_share = false;
    if (failed == CLI_DONE && out->n == 0) failed = share_groups_has(cli, b, group, is_share);
    if (failed == CLI_DONE && *is_share) failed = share_groups_start_offsets(cli, b, group, out);
    return failed;
}

int group_positions_require(struct cli *cli, struct brokers *b, const char *group,
                            struct offset_fetch_topic_result_array *out, bool *is_share)
{
    int failed = group_positions(cli, b, group, out, is_share);
    if (failed == CLI_DONE && out->n == 0 && !*is_share) /* this request reports a denial */
        failed = group_committed(cli, b, slice_of_text(group), out);
    if (failed != CLI_DONE || out->n > 0) return failed;
    return cli_fail(
        cli, CLI_NOT_FOUND,
        "%s %s has no offsets in a topic that you may describe; see flotilla group list",
        group_kind(*is_share), cli_name(cli, group));
}

struct offset_fetch_topic_result group_positions_in(struct offset_fetch_topic_result_array all,
                                                    const char *topic)
{
    for (uint32_t i = 0; i < all.n; i++)
        if (slice_equal_text(all.at[i].name, topic)) return all.at[i];
    return (struct offset_fetch_topic_result){ .name = slice_of_text(topic) };
}

void group_positions_note(struct undo *undo, const char *group, bool is_share,
                          const struct offset_fetch_topic_result *t)
{
    for (uint32_t i = 0; i < t->partitions.n;) {
        struct text list = { 0 };
        size_t n = 0;
        for (; i < t->partitions.n && n < OFFSETS_PER_COMMAND; i++)
            if (t->partitions.at[i].committed_offset >= 0)
                text_add(&list, "%s%d=%" PRId64, n++ > 0 ? "," : "",
                         t->partitions.at[i].partition_index, t->partitions.at[i].committed_offset);
        char *text = text_take(&list);
        if (n > 0) {
            undo_command(undo, is_share ? "group reset --share" : "group reset");
            undo_option(undo, "offsets", slice_of_text(text));
            undo_word(undo, slice_of_text(group));
            undo_word(undo, t->name);
        }
        free(text);
    }
}

const char *group_kind(bool is_share)
{
    return is_share ? "share group" : "consumer group";
}
