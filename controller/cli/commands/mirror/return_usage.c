/* A return replaces the primary's records with the standby's. After a drill or a false alarm, the
 * applications have never left the primary, and that must not happen. Before a return begins:
 *
 * 1. If the primary's logs have grown since the switch, watch them for ten seconds. A new record from a
 *    client is a blocker. What the brokers write themselves does not count. If a log's last records
 *    show longer pauses, watch for up to a minute, and report a pause that may last even longer.
 *    New records are read every second. One that retention deletes unread is a blocker too.
 * 2. Wait until no selected group has members there, because those from before a crash stay until their
 *    sessions expire. A group that keeps its members is a blocker. */
#include "common/config/staging_topic.h"
#include "controller/cli/commands/mirror/mirror_wait.h"
#include "controller/cli/commands/mirror/return_impl.h"
#include "controller/cli/commands/records/record_commands.h"
#include "proto/mirror_selection.h"

enum { WATCH_MS = 10000, SESSIONS_EXPIRE_MS = 60000, POLL_MS = 1000 };
enum { WATCH_MAX_MS = 60000, RECENT_RECORDS = 1000 };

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
    bool has_unread; /* records of any writer were deleted before they were read */
    int64_t last_ms, longest_pause_ms;
    unsigned long_pauses;
};

static bool add_client_record(void *arg, struct consume_range *range, const struct record *record)
{
    struct writes *w = arg;
    struct reader headers = reader_of(record->headers);
    for (struct record_header h; record_header_next(&headers, &h);)
        if (slice_equal_text(h.key, HEADER_ID) || slice_equal_text(h.key, "__dlq.errors.topic"))
            return true;
    w->is_found = true;
    if (record->timestamp_ms <= w->last_ms) return true;
    int64_t pause_ms = w->last_ms > 0 ? record->timestamp_ms - w->last_ms : 0;
    if (pause_ms > w->longest_pause_ms) w->longest_pause_ms = pause_ms;
    w->long_pauses += pause_ms > WATCH_MS;
    w->last_ms = record->timestamp_ms;
    return true;
}

static int read_writes(struct mirror_return *r, struct remote *primary,
                       const struct partition_offset *end, int64_t from, struct writes *out)
{
    if (from < end->offset - RECENT_RECORDS) from = end->offset - RECENT_RECORDS;
    struct consume_range range = { end->partition, .position = from, .end = end->offset,
                                   .skips_trimmed = true };
    struct offsets at;
    int result = offsets_open(&at, primary->cli, primary->brokers,
                              arena_text(&r->arena, end->topic), end->partition);
    if (result == CLI_DONE) result = consume_ranges(&at, &range, 1, add_client_record, out);
    out->has_unread |= range.has_skipped;
    offsets_close(&at);
    return result;
}

/* How much longer the partition must stay silent until its producers count as stopped. */
static int64_t doubt_ms(struct remote *primary, const struct writes *w)
{
    int64_t now_ms = env_wall_ms(primary->cli->opts->env);
    if (w->last_ms > now_ms + WATCH_MAX_MS) return 0; /* the timestamps are no times of writing */
    return w->last_ms + (w->longest_pause_ms * 3 / 2) - now_ms;
}

/* Reads what follows the switch, and the record before. *watch_ms stays 0 if no log has grown. */
static int read_tails(struct mirror_return *r, struct remote *primary,
                      const struct partition_offset *ends, size_t n, struct writes *tails,
                      int64_t *watch_ms)
{
    int result = CLI_DONE;
    for (size_t i = 0; result == CLI_DONE && i < n; i++) {
        struct partition_offset start = ends[i];
        int64_t from = return_switch_offset(&r->forward, start.topic, start.partition);
        if (ends[i].offset <= from) continue;
        if (*watch_ms == 0) *watch_ms = WATCH_MS;
        inventory_offsets(primary, OFFSET_START, &start, 1);
        if (start.offset < 0) continue;
        result = read_writes(r, primary, &ends[i], from > start.offset ? from - 1 : start.offset,
                             &tails[i]);
        int64_t ms = doubt_ms(primary, &tails[i]);
        if (ms > *watch_ms) *watch_ms = ms < WATCH_MAX_MS ? ms : WATCH_MAX_MS;
    }
    return result;
}

/* A crash can leave one late record behind, but hardly several with pauses between them. */
static bool report_rare_producer(struct mirror_return *r, struct remote *primary,
                                 struct slice topic, const struct writes *tail)
{
    int64_t left_s = doubt_ms(primary, tail) / 1000;
    if (left_s <= 0 || tail->long_pauses == 0) return false;
    report_usage(
        r, tail->long_pauses > 1 ? return_blocker_unless_forced(r) : FINDING_WARNING, "producers",
        topic,
        arena_printf(
            &r->arena,
            "a producer with pauses of %lld s may still write to it on the primary; stop that, and then wait %lld s or use --force",
            (long long)(tail->longest_pause_ms / 1000), (long long)left_s));
    return tail->long_pauses > 1;
}

/* Reads what each log has gained since `read_ends`, and advances those. */
static int read_growth(struct mirror_return *r, struct remote *primary,
                       struct partition_offset *ends, size_t n, int64_t *read_ends,
                       struct writes *growth)
{
    int result = CLI_DONE;
    struct slice used = SLICE_NULL;
    inventory_offsets(primary, OFFSET_END, ends, n);
    for (size_t i = 0; result == CLI_DONE && i < n; i++) {
        if (!growth[i].is_found && ends[i].offset > read_ends[i] &&
            !slice_equal(ends[i].topic, used)) {
            if (read_ends[i] >= 0)
                result = read_writes(r, primary, &ends[i], read_ends[i], &growth[i]);
            read_ends[i] = ends[i].offset;
        }
        if (growth[i].is_found) used = ends[i].topic;
    }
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
    struct writes *tails = arena_array(&r->arena, ends.n, sizeof *tails);
    struct writes *growth = arena_array(&r->arena, ends.n, sizeof *growth);
    int64_t watch_ms = 0;
    inventory_offsets(primary, OFFSET_END, ends.at, ends.n);
    for (size_t i = 0; i < ends.n; i++) before[i] = ends.at[i].offset;
    int result = read_tails(r, primary, ends.at, ends.n, tails, &watch_ms);
    if (result == CLI_DONE && watch_ms > 0)
        ticker_show(primary->cli, &(struct ticker){ 0 }, "watching the primary for producers");
    struct loop *loop = &primary->cli->loop;
    uint64_t until_ms = loop_now_ms(loop) + (uint64_t)watch_ms;
    for (bool is_over = watch_ms == 0; result == CLI_DONE && !is_over;) {
        loop_sleep(loop, POLL_MS);
        is_over = loop_now_ms(loop) >= until_ms;
        result = read_growth(r, primary, ends.at, ends.n, before, growth);
    }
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
            (report_unread(r, ends.at[i].topic, &growth[i]) ||
             report_rare_producer(r, primary, ends.at[i].topic, &tails[i])))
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
