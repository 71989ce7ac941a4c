/* A return replaces the primary's records with the standby's. After a drill or a false alarm, the
 * applications have never left the primary, and that must not happen. Before a return begins:
 *
 * 1. If the copied logs have grown on the primary, watch them for a minute. A new record from a
 *    client is a blocker, and ends the watch. What the brokers write themselves does not count.
 *    New records are read every second. One that retention deletes unread is a blocker too.
 * 2. Wait until no group of the selected topics has members there, because those from before a crash
 *    stay until their sessions expire. A group that keeps its members is a blocker. */
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/config/staging_topic.h"
#include "controller/cli/commands/mirror/mirror_wait.h"
#include "controller/cli/commands/mirror/return_impl.h"
#include "controller/cli/commands/records/record_commands.h"
#include "proto/forwarder_id.h"
#include "proto/mirror_selection.h"

enum { WATCH_MS = 60000, SESSIONS_EXPIRE_MS = 60000, POLL_MS = 1000 };
enum { RECENT_RECORDS = 1000 };

static void report_usage(struct mirror_return *r, enum finding_kind kind, const char *area,
                         struct slice name, const char *what)
{
    findings_add(
        &r->plan, kind, area, arena_text(&r->arena, name),
        "%s. If the applications never left the primary, discard the switch instead: on the standby, run flotilla mirror delete %s, delete its topics, and create the mirror again",
        what, r->name);
}

/* ---- step 1 ---- */

/* The records that clients have written to a range of one partition. */
struct writes {
    bool is_found;
    bool has_grown;  /* by records of any writer */
    bool has_unread; /* records of any writer were deleted before they were read */
};

static bool add_client_record(void *arg, struct consume_range *range, const struct record *record)
{
    struct writes *w = arg;
    if (producer_id_is_forwarder(range->producer_id)) return true;
    struct reader headers = reader_of(record->headers);
    for (struct record_header h; record_header_next(&headers, &h);)
        if (slice_equal_text(h.key, HEADER_ID) || slice_equal_text(h.key, "__dlq.errors.topic"))
            return true;
    w->is_found = true;
    return true;
}

static int read_writes(struct remote *primary, const struct partition_offset *end, int64_t from,
                       struct writes *out)
{
    if (from < end->offset - RECENT_RECORDS) from = end->offset - RECENT_RECORDS;
    struct consume_range range = { end->partition, .position = from, .end = end->offset,
                                   .skips_trimmed = true };
    struct offsets at;
    char topic[LIMIT_TOPIC_NAME + 1];
    slice_to_text(end->topic, topic, sizeof topic);
    int result = offsets_open(&at, primary->cli, primary->brokers, topic, end->partition);
    if (result == CLI_DONE) result = consume_ranges(&at, &range, 1, add_client_record, out);
    out->has_unread |= range.has_skipped;
    offsets_close(&at);
    return result;
}

/* Reads what each log has gained since `read_ends`, and advances those. */
static int read_growth(struct remote *primary, struct partition_offset *ends, size_t n,
                       int64_t *read_ends, struct writes *growth)
{
    int result = CLI_DONE;
    struct slice used = SLICE_NULL;
    inventory_offsets(primary, OFFSET_END, ends, n);
    for (size_t i = 0; result == CLI_DONE && i < n; i++) {
        if (!growth[i].is_found && ends[i].offset > read_ends[i] &&
            !slice_equal(ends[i].topic, used)) {
            if (read_ends[i] >= 0)
                result = read_writes(primary, &ends[i], read_ends[i], &growth[i]);
            read_ends[i] = ends[i].offset;
            growth[i].has_grown = true;
        }
        if (growth[i].is_found) used = ends[i].topic;
    }
    return result;
}

typedef ARRAY_OF(struct partition_offset) partition_ends;

/* `name` outlives the metadata. */
static void add_partitions(partition_ends *ends, const struct metadata_topic_result *t,
                           struct slice name)
{
    for (uint32_t k = 0; t != NULL && k < t->partitions.n; k++)
        if (t->partitions.at[k].leader_id >= 0)
            ARRAY_APPEND(ends, (struct partition_offset){ name, .partition = (int32_t)k });
}

/* Begins at the offsets in `ends`, and stops early at a client's record. */
static int watch(struct remote *cluster, struct partition_offset *ends, size_t n, uint64_t watch_ms,
                 struct writes *growth)
{
    struct loop *loop = &cluster->cli->loop;
    uint64_t until_ms = loop_now_ms(loop) + watch_ms;
    int64_t *read_ends = calloc(n + 1, sizeof *read_ends);
    int result = CLI_DONE;
    ASSERT(read_ends != NULL);
    for (size_t i = 0; i < n; i++) read_ends[i] = ends[i].offset;
    for (bool is_over = false; result == CLI_DONE && !is_over;) {
        loop_sleep(loop, POLL_MS);
        is_over = loop_now_ms(loop) >= until_ms;
        result = read_growth(cluster, ends, n, read_ends, growth);
        for (size_t i = 0; i < n; i++) is_over |= growth[i].is_found;
    }
    free(read_ends);
    return result;
}

int return_find_writer(struct remote *cluster, const struct string_array *topics,
                       enum writers writers, uint64_t watch_ms, struct found_writer *out)
{
    partition_ends ends = { 0 };
    for (uint32_t i = 0; i < topics->n; i++)
        add_partitions(&ends, remote_topic(cluster, topics->at[i]), topics->at[i]);
    struct writes *growth = calloc(ends.n + 1, sizeof *growth);
    ASSERT(growth != NULL);
    inventory_offsets(cluster, OFFSET_END, ends.at, ends.n);
    int result = watch(cluster, ends.at, ends.n, watch_ms, growth);
    *out = (struct found_writer){ 0 };
    for (size_t i = 0; i < ends.n && !out->is_client; i++)
        if (growth[i].is_found || growth[i].has_unread ||
            (writers == WRITERS_ALL && growth[i].has_grown))
            *out = (struct found_writer){ ends.at[i].topic, growth[i].is_found };
    free(growth);
    ARRAY_FREE(&ends);
    return result;
}

static bool report_unread(struct mirror_return *r, struct slice topic, const struct writes *growth)
{
    if (growth->has_unread)
        report_usage(
            r, return_blocker_unless_forced(r), "producers", topic,
            "its new records on the primary were deleted before they could be read, so a producer may still write to it; stop that and run this again, or use --force");
    return growth->has_unread;
}

static int watch_producers(struct mirror_return *r, struct remote *primary, bool *is_used)
{
    partition_ends ends = { 0 };
    for (uint32_t i = 0; i < primary->metadata.topics.n; i++) {
        const struct metadata_topic_result *t = &primary->metadata.topics.at[i];
        const struct describe_mirrors_topic *copy = return_topic_in(&r->forward, t->name);
        if (!inventory_is_copied(&r->forward.selection, t) || copy == NULL ||
            !uuid_equal(copy->source_topic_id, t->topic_id))
            continue;
        add_partitions(&ends, t, arena_slice(&r->arena, t->name));
    }
    struct writes *growth = arena_array(&r->arena, ends.n, sizeof *growth);
    bool has_grown = false;
    int result = CLI_DONE;
    inventory_offsets(primary, OFFSET_END, ends.at, ends.n);
    for (size_t i = 0; i < ends.n; i++) {
        const struct partition_offset *end = &ends.at[i];
        has_grown |= end->offset > return_switch_offset(&r->forward, end->topic, end->partition);
    }
    /* A log that has grown has a tail to save. */
    if (has_grown) result = return_try_directory(r, primary->cli);
    if (has_grown && result == CLI_DONE)
        ticker_show(primary->cli, &(struct ticker){ 0 },
                    "watching the primary for producers, for one minute");
    if (has_grown && result == CLI_DONE) result = watch(primary, ends.at, ends.n, WATCH_MS, growth);
    struct slice reported = SLICE_NULL;
    for (size_t i = 0; result == CLI_DONE && i < ends.n; i++) {
        const struct partition_offset *end = &ends.at[i];
        if (!growth[i].is_found || slice_equal(end->topic, reported)) continue;
        reported = end->topic;
        *is_used = true;
        report_usage(r, FINDING_BLOCKER, "producers", end->topic,
                     "a producer still writes to it on the primary; stop that first");
    }
    for (size_t i = 0; !*is_used && i < ends.n; i++)
        if (!slice_equal(ends.at[i].topic, reported) &&
            report_unread(r, ends.at[i].topic, &growth[i]))
            reported = ends.at[i].topic;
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
    arena_init(&arena, MIRROR_ARENA_BYTES);
    if (!inventory_groups(primary, &arena, &groups, &ignored)) groups.n = 0;
    return_keep_active_groups(r, primary, NEW_GROUPS_IGNORED, &groups);
    for (size_t i = 0; reports && i < groups.n; i++)
        report_usage(r, return_blocker_unless_forced(r), "groups", groups.at[i].id,
                     "it has members on the primary; stop them, or use --force");
    arena_close(&arena);
    return groups.n > 0;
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
        loop_pause(&cli->loop, POLL_MS);
    }
    find_members(r, primary, true);
    return CLI_DONE;
}
