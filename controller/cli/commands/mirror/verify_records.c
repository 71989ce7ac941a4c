/* Compares the offsets and records of every partition.
 *
 * 1. Compare the starts and ends (verify_offsets.c).
 * 2. Compare the records of a window of partitions at a time (verify_fetch.c). Each begins at its
 *    checkpoint, if it has one that is still valid.
 * 3. Save the checkpoints every few seconds. A partition that differs loses its checkpoint.
 *
 * A partition that makes no progress for two minutes, or for --timeout, is reported as not compared. */
#include <inttypes.h>

#include "controller/cli/commands/mirror/records_check.h"

enum {
    STALL_MS_MAX = 120000, /* Kafka can take 20 s to replace a leader */
    SAVE_MS = 3000,
    KEYS_MAX = 4 << 20,      /* of about 100 bytes each */
    KEYS_RESERVED = 3 << 20, /* for the first compacted partition of the window */
};

const char *partition_check_name(struct records_check *c, const struct partition_check *p)
{
    return arena_printf(&c->v->arena, "%.*s/%d", (int)p->topic->name.n,
                        (const char *)p->topic->name.at, p->partition);
}

void partition_check_fail(struct records_check *c, struct partition_check *p, const char *why)
{
    if (!p->has_failed)
        findings_add(c->v->findings, FINDING_UNCHECKED, "records", partition_check_name(c, p), "%s",
                     why);
    p->has_failed = true;
}

/* ---- checkpoints ---- */

static bool compares_everything(const struct records_check *c)
{
    return c->v->opts.last == 0 && !c->v->opts.skips[VERIFY_RECORDS];
}

/* Once a later tombstone has expired, only the older records show whether the copy got it. */
static bool may_resume(const struct records_check *c, const struct partition_check *p,
                       const struct checkpoint *at)
{
    int64_t age_ms = env_wall_ms(c->v->cli->opts->env) - at->time_ms;
    if (at->resume.offset < p->start[SIDE_SOURCE] || at->resume.offset >= p->end[SIDE_LOCAL])
        return false;
    return !p->is_compacted || at->end_offset == p->end[SIDE_SOURCE] ||
           (age_ms >= 0 && age_ms < p->tombstone_retention_ms);
}

static void note_checkpoint(struct records_check *c, const struct partition_check *p)
{
    const struct comparison_result *r = comparison_result(p->comparison);
    bool is_complete =
        comparison_is_done(p->comparison) && r->failure.text[0] == '\0' && r->uncopied_offset < 0;
    struct checkpoint reached = {
        .resume = { r->resume.offset, p->earlier.resume.records + r->resume.records },
        .end_offset = is_complete ? p->end[SIDE_SOURCE] : -1,
        .time_ms = is_complete ? c->began_wall_ms : p->earlier.time_ms,
    };
    if (comparison_differs(p->comparison) || r->failure.text[0] != '\0')
        checkpoints_forget(&c->checkpoints, p->key);
    else if (compares_everything(c) && r->resume.offset >= 0)
        checkpoints_put(&c->checkpoints, p->key, reached);
}

static void save_now_and_then(struct records_check *c)
{
    if (now_of(c) - c->saved_ms < SAVE_MS) return;
    for (size_t i = 0; i < c->window_n; i++) note_checkpoint(c, c->window[i]);
    checkpoints_save(&c->checkpoints);
    c->saved_ms = now_of(c);
}

/* ---- the window ---- */

static void report_tally(struct records_check *c, const struct partition_check *p,
                         struct offset_tally tally, const char *what)
{
    if (tally.count > 0)
        findings_add(c->v->findings, FINDING_DIFFERENCE, "records", partition_check_name(c, p),
                     "%s: %" PRId64 ", the first at offset %" PRId64, what, tally.count,
                     tally.first_offset);
}

/* The copy of a queue may compact finished jobs away before its source does. The question follows the
 * comparison, because the copy goes on discarding. */
static void explain_absent(struct records_check *c, struct partition_check *p)
{
    struct offset_set discarded = { 0 };
    struct partition_offset start = { p->topic->name, p->partition, .discarded = &discarded };
    inventory_offsets(c->v->remotes[SIDE_LOCAL], OFFSET_START_AND_DISCARDED, &start, 1);
    if (start.offset >= 0)
        comparison_excuse(p->comparison, start.offset, &discarded);
    else
        partition_check_fail(c, p,
                             "its leader here does not say which finished jobs it has discarded");
    offset_set_close(&discarded);
}

static void end_comparison(struct records_check *c, struct partition_check *p)
{
    const struct comparison_result *r = comparison_result(p->comparison);
    if (r->failure.text[0] != '\0') partition_check_fail(c, p, r->failure.text);
    if (r->absent.n > 0) explain_absent(c, p);
    report_tally(c, p, r->missing, "records that only the source has");
    report_tally(c, p, r->extra, "records that only this cluster has");
    report_tally(c, p, r->changed, "records that differ");
    report_tally(c, p, r->stale, "keys whose latest values differ");
    if (r->uncopied_offset >= 0)
        findings_add(c->v->findings, FINDING_DIFFERENCE, "offsets", partition_check_name(c, p),
                     "offsets %" PRId64 " to %" PRId64 " of the source %s", r->uncopied_offset,
                     p->end[SIDE_SOURCE] - 1,
                     p->promoted_at >= 0 ? "were not copied before the promotion"
                                         : "are not copied yet");
    note_checkpoint(c, p);
    c->v->compared[VERIFY_RECORDS] += p->earlier.resume.records + r->records;
    c->v->earlier_records += p->earlier.resume.records;
    c->v->bytes += r->bytes;
    c->v->partitions += !p->has_failed;
    comparison_free(p->comparison);
}

static void begin_comparison(struct records_check *c, struct partition_check *p)
{
    if (!compares_everything(c) || !checkpoints_get(&c->checkpoints, p->key, &p->earlier) ||
        !may_resume(c, p, &p->earlier))
        p->earlier = (struct checkpoint){ .time_ms = c->began_wall_ms };
    struct comparison_opts opts = { .resume_offset = p->earlier.resume.offset,
                                    .is_compacted = p->is_compacted,
                                    .lists_absent = p->lists_absent,
                                    .keys_left = &c->keys_left,
                                    .keys_reserved = KEYS_RESERVED };
    memcpy(opts.start, p->start, sizeof opts.start);
    memcpy(opts.may_discard, p->may_discard, sizeof opts.may_discard);
    memcpy(opts.end, p->end, sizeof opts.end);
    env_random(c->v->cli->opts->env, &opts.secret, sizeof opts.secret);
    p->comparison = comparison_new(&opts);
    p->progress_ms = now_of(c);
    c->window[c->window_n++] = p;
}

static bool wants_records(const struct partition_check *p)
{
    int64_t offset;
    return comparison_wants(p->comparison, SIDE_SOURCE, &offset) ||
           comparison_wants(p->comparison, SIDE_LOCAL, &offset);
}

static void move_window(struct records_check *c)
{
    size_t kept = 0;
    for (size_t i = 0; i < c->window_n; i++) {
        struct partition_check *p = c->window[i];
        if (wants_records(p) && now_of(c) - p->progress_ms > c->stall_ms_max)
            partition_check_fail(c, p,
                                 p->last_error != NULL ? p->last_error
                                                       : "its records do not arrive");
        if (p->has_failed || comparison_is_done(p->comparison))
            end_comparison(c, p);
        else
            c->window[kept++] = p;
    }
    for (c->window_n = kept; c->window_n < RECORDS_WINDOW && c->begun < c->n; c->begun++)
        if (!c->partitions[c->begun].has_failed) begin_comparison(c, &c->partitions[c->begun]);
}

/* Partitions with many differently cleaned keys go on one after the other. Waiting is no stall. */
static void share_keys(struct records_check *c)
{
    size_t reserved = 0;
    for (size_t i = 0; i < c->window_n; i++) {
        struct partition_check *p = c->window[i];
        if (!p->is_compacted) continue;
        if (!wants_records(p)) p->progress_ms = now_of(c);
        comparison_continue(p->comparison, reserved);
        reserved = KEYS_RESERVED;
    }
}

static void show_progress(struct records_check *c)
{
    char line[100], bytes[16];
    int64_t total_bytes = c->v->bytes;
    for (size_t i = 0; i < c->window_n; i++)
        total_bytes += comparison_result(c->window[i]->comparison)->bytes;
    snprintf(line, sizeof line, "verifying: %s of records, %zu of %zu partitions done",
             show_bytes((uint64_t)total_bytes, bytes), c->begun - c->window_n, c->n);
    ticker_show(c->v->cli, &c->ticker, line);
}

void verify_records(struct verification *v)
{
    struct cli *cli = v->cli;
    struct records_check c = {
        .v = v,
        .keys_left = KEYS_MAX,
        .stall_ms_max = args_has(cli->args, "timeout") ? cli->timeout_ms : STALL_MS_MAX,
        .began_wall_ms = env_wall_ms(cli->opts->env),
    };
    c.ticker = (struct ticker){ .shown_ms = now_of(&c), .has_shown = true };
    records_check_offsets(&c);
    /* A partial comparison keeps the checkpoints, except those that it refutes. */
    checkpoints_open(&c.checkpoints, cli, v->remotes[SIDE_LOCAL]->metadata.cluster_id, &v->mirror,
                     compares_everything(&c) ? v->opts.checkpoints : CHECKPOINTS_ALL);
    if (compares_everything(&c)) c.checkpoints.is_finished = false;
    c.saved_ms = now_of(&c);
    for (move_window(&c); c.window_n > 0; move_window(&c)) {
        share_keys(&c);
        records_check_fetch(&c);
        save_now_and_then(&c);
        show_progress(&c);
    }
    if (compares_everything(&c)) c.checkpoints.is_finished = v->partitions == (int64_t)c.n;
    checkpoints_close(&c.checkpoints);
}
