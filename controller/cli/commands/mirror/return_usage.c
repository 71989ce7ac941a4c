/* A return replaces the primary's records with the standby's. After a drill or a false alarm, the
 * applications have never left the primary, and that must not happen. Before a return begins:
 *
 * 1. If the primary's logs have grown since the switch, watch them for ten seconds. A new record from a
 *    client is a blocker. What the brokers write themselves does not count.
 * 2. Wait until no selected group has members there, because those from before a crash stay until their
 *    sessions expire. A group that keeps its members is a blocker. */
#include "common/config/staging_topic.h"
#include "controller/cli/commands/mirror/mirror_wait.h"
#include "controller/cli/commands/mirror/return_impl.h"
#include "controller/cli/commands/records/record_commands.h"
#include "proto/mirror_selection.h"

enum { WATCH_MS = 10000, SESSIONS_EXPIRE_MS = 60000, POLL_MS = 1000 };

static void report_usage(struct mirror_return *r, enum finding_kind kind, const char *area,
                         struct slice name, const char *what)
{
    findings_add(
        &r->plan, kind, area, arena_text(&r->arena, name),
        "%s. If the applications never left the primary, discard the switch instead: on the standby, run flotilla mirror delete %s, delete its topics, and create the mirror again",
        what, r->name);
}

/* ---- step 1 ---- */

static bool find_client_record(void *is_found, struct consume_range *range,
                               const struct record *record)
{
    struct reader headers = reader_of(record->headers);
    for (struct record_header h; record_header_next(&headers, &h);)
        if (slice_equal_text(h.key, HEADER_ID) || slice_equal_text(h.key, "__dlq.errors.topic"))
            return true;
    *(bool *)is_found = true;
    return false;
}

static int read_growth(struct mirror_return *r, struct remote *primary,
                       const struct partition_offset *end, int64_t end_before, bool *is_written)
{
    struct consume_range range = { end->partition, .position = end_before, .end = end->offset };
    struct offsets at;
    int result = offsets_open(&at, primary->cli, primary->brokers,
                              arena_text(&r->arena, end->topic), end->partition);
    if (result == CLI_DONE) result = consume_ranges(&at, &range, 1, find_client_record, is_written);
    offsets_close(&at);
    return *is_written ? CLI_DONE : result;
}

static int watch_producers(struct mirror_return *r, struct remote *primary, bool *is_used)
{
    ARRAY_OF(struct partition_offset) ends = { 0 };
    for (uint32_t i = 0; i < primary->metadata.topics.n; i++) {
        const struct metadata_topic_result *t = &primary->metadata.topics.at[i];
        if (!inventory_is_copied(&r->forward.selection, t)) continue;
        struct slice name = arena_slice(&r->arena, t->name);
        for (uint32_t k = 0; k < t->partitions.n; k++)
            if (t->partitions.at[k].leader_id >= 0)
                ARRAY_APPEND(&ends, (struct partition_offset){ name, .partition = (int32_t)k });
    }
    int64_t *before = arena_array(&r->arena, ends.n, sizeof *before);
    bool has_grown = false;
    inventory_offsets(primary, OFFSET_END, ends.at, ends.n);
    for (size_t i = 0; i < ends.n; i++) {
        before[i] = ends.at[i].offset;
        has_grown |=
            before[i] > return_switch_offset(&r->forward, ends.at[i].topic, ends.at[i].partition);
    }
    if (has_grown) {
        ticker_show(primary->cli, &(struct ticker){ 0 }, "watching the primary for producers");
        loop_sleep(&primary->cli->loop, WATCH_MS);
        inventory_offsets(primary, OFFSET_END, ends.at, ends.n);
    }
    int result = CLI_DONE;
    struct slice reported = SLICE_NULL;
    for (size_t i = 0; result == CLI_DONE && i < ends.n; i++) {
        const struct partition_offset *end = &ends.at[i];
        bool is_written = false;
        if (before[i] < 0 || end->offset <= before[i] || slice_equal(end->topic, reported))
            continue;
        result = read_growth(r, primary, end, before[i], &is_written);
        if (!is_written) continue;
        reported = end->topic;
        *is_used = true;
        report_usage(r, FINDING_BLOCKER, "producers", end->topic,
                     "a producer still writes to it on the primary; stop that first");
    }
    ARRAY_FREE(&ends);
    return result;
}

/* ---- step 2 ---- */

/* Returns whether a group has members. return_plan_groups reports a listing that fails. */
static bool find_members(struct mirror_return *r, struct remote *primary, bool reports)
{
    struct listed_groups groups;
    struct arena arena;
    struct err ignored;
    bool is_found = false;
    arena_init(&arena, MIRROR_ARENA_BYTES);
    if (!inventory_groups(primary, &arena, &groups, &ignored)) groups.n = 0;
    for (size_t i = 0; i < groups.n; i++) {
        if (!return_group_is_active(r, &groups.at[i])) continue;
        is_found = true;
        if (reports)
            report_usage(r, return_blocker_unless_forced(r), "groups", groups.at[i].id,
                         "it has members on the primary; stop them, or use --force");
    }
    arena_close(&arena);
    return is_found;
}

int return_plan_usage(struct mirror_return *r, struct remote *primary)
{
    struct cli *cli = primary->cli;
    struct ticker ticker = { 0 };
    uint64_t patience_ms = SESSIONS_EXPIRE_MS;
    if (args_has(cli->args, "timeout") && cli->timeout_ms < patience_ms)
        patience_ms = cli->timeout_ms;
    uint64_t until_ms = loop_now_ms(&cli->loop) + patience_ms;
    bool is_used = false;
    int result = watch_producers(r, primary, &is_used);
    if (result != CLI_DONE) return result;
    while (!is_used && !args_has(cli->args, "force") && loop_now_ms(&cli->loop) < until_ms) {
        if (!find_members(r, primary, false)) return CLI_DONE;
        ticker_show(cli, &ticker, "waiting for the members of the primary's groups to leave");
        loop_sleep(&cli->loop, POLL_MS);
    }
    find_members(r, primary, true);
    return CLI_DONE;
}
