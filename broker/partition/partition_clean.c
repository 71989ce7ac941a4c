/* What becomes of a partition's old records: where its log should start (the leader's decision, which all
 * follow), when a file ends so that it can go or be compacted, and whether it is to be compacted (each
 * replica's own matter). */
#include <stdlib.h>

#include "broker/partition/partition_impl.h"
#include "proto/internal_batch.h"

static struct rlog *log_of(const struct partition *p)
{
    return p->replica != NULL && !p->is_ended ? replica_log(p->replica) : NULL;
}

/* ---- the room of what is deleted ---- */

/* A checkpoint keeps the newest entries for followers that lack them, however large they are. Where much of
 * what is deleted would stay for that, barriers take its place: the next writer may be long in coming, and on a low
 * disk there is none. */
enum { KEPT_ENTRIES = LIMIT_INFLIGHT_ENTRIES + 1 };
#define KEPT_BYTES_MAX MIB(8)

static void on_filler(struct proposal *proposal, enum status result)
{
    free(proposal);
}

static bool would_stay(const struct rlog *log, uint64_t log_start_offset)
{
    size_t n;
    uint64_t bytes = 0, end = rlog_last_index(log) + 1;
    struct rlog_segment_facts *segments = rlog_all_segments(log, &n);
    for (size_t i = 0; i + 1 < n && segments[i].offset_end <= log_start_offset; i++)
        if (segments[i].last_index + KEPT_ENTRIES >= end) bytes += segments[i].size_bytes;
    free(segments);
    return bytes > KEPT_BYTES_MAX;
}

static void push_out(struct partition *p)
{
    enum status s = STATUS_OK;
    for (int i = 0; i <= KEPT_ENTRIES && s == STATUS_OK; i++) {
        struct proposal *filler = calloc(1, sizeof *filler);
        ASSERT(filler != NULL);
        struct buf *b = internal_batch_new(p->shard->account, INTERNAL_BARRIER, slice_of("", 0),
                                           env_wall_ms(p->shard->env));
        *filler = (struct proposal){ .type = ENTRY_BARRIER,
                                     .piece = { .buf = b, .slice = buf_slice(b) },
                                     .cb = on_filler };
        s = replica_propose(p->replica, filler);
        if (s != STATUS_OK) free(filler); /* what stays goes with a later start */
        buf_unref(b);
    }
}

void partition_before_trim(struct partition *p, uint64_t log_start_offset)
{
    if (would_stay(replica_log(p->replica), log_start_offset)) push_out(p);
}

/* Files end elsewhere on each replica. When all records are deleted each ends its last one, which never
 * goes; barriers must come behind that, so the leader sends them when all have had the time. */
void partition_after_trim(struct partition *p)
{
    enum { ALL_KNOW_MS = 1000 };
    struct rlog *log = log_of(p);
    if (log == NULL) return;
    size_t n;
    uint64_t bytes = 0;
    struct rlog_segment_facts *segments = rlog_all_segments(log, &n), last = segments[n - 1];
    for (size_t i = 0; i < n; i++) bytes += segments[i].size_bytes;
    free(segments);
    if (last.offset_end > p->log_start_offset || bytes <= KEPT_BYTES_MAX) return;
    if (last.offset_end > last.offset_base) rlog_roll(log);
    p->push_out_ms = env_now_ms(p->shard->env) + ALL_KNOW_MS;
}

/* What the checkpoint behind a trim had to keep. */
static void drop_what_stayed(struct partition *p, const struct rlog *log)
{
    if (p->push_out_ms != 0 && env_now_ms(p->shard->env) >= p->push_out_ms) {
        p->push_out_ms = 0;
        if (p->is_serving) push_out(p);
    }
    size_t n;
    struct rlog_segment_facts *segments = rlog_all_segments(log, &n), first = segments[0];
    free(segments);
    if (n > 1 && p->log_start_offset > 0 && first.offset_end <= p->log_start_offset &&
        first.last_index + KEPT_ENTRIES < rlog_last_index(log))
        replica_checkpoint(p->replica, p->log_start_offset);
}

/* ---- retention ---- */

static void on_retained(struct partition_trim *t, enum status result)
{
    t->partition->is_retaining = false;
}

void partition_retain(struct partition *p, int64_t wall_ms)
{
    struct rlog *log = log_of(p);
    if (log == NULL) return;
    drop_what_stayed(p, log);
    if (!p->is_serving || p->is_retaining || !p->spec.config.is_deleted) return;
    size_t n;
    struct rlog_segment_facts *segments = rlog_all_segments(log, &n);
    uint64_t start = retention_log_start(segments, n, &p->spec.config, p->log_start_offset,
                                         p->high_watermark, wall_ms);
    free(segments);
    if (start <= p->log_start_offset) return;
    TRACE_INFO(p->shard->env->trace, "retention: %s-%d starts at offset %llu, was %llu",
               p->spec.topic, p->spec.id.partition, (unsigned long long)start,
               (unsigned long long)p->log_start_offset);
    p->is_retaining = true;
    p->retention = (struct partition_trim){ .offset = start, .cb = on_retained };
    partition_trim_start(p, &p->retention);
}

/* ---- the last file ---- */

/* How old it may become. */
static int64_t age_max_ms(const struct topic_config *config)
{
    bool is_sooner = config->is_compacted && config->max_compaction_lag_ms < config->segment_ms;
    return is_sooner ? config->max_compaction_lag_ms : config->segment_ms;
}

/* One that a start found is as old as its first record says; one that began since, as our own clock says.
 * So whatever times clients write, and however the wall clock jumps, a start ends one file too early and
 * not one after the other. */
static int64_t age_ms(struct partition *p, const struct rlog_segment_facts *last, int64_t wall_ms)
{
    int64_t now_ms = (int64_t)env_now_ms(p->shard->env);
    if (last->first_index != p->tail_first_index) {
        bool is_found = p->tail_first_index == 0 && last->timestamp_first_ms >= 0 &&
                        last->timestamp_first_ms < wall_ms;
        p->tail_first_index = last->first_index;
        p->tail_since_ms = now_ms - (is_found ? wall_ms - last->timestamp_first_ms : 0);
    }
    return now_ms - p->tail_since_ms;
}

void partition_roll_if_due(struct partition *p, int64_t wall_ms)
{
    struct rlog *log = log_of(p);
    if (log == NULL) return;
    size_t n;
    struct rlog_segment_facts *segments = rlog_all_segments(log, &n), last = segments[n - 1];
    free(segments);
    if (last.offset_end == last.offset_base) return;
    const struct topic_config *config = &p->spec.config;
    bool is_old = age_ms(p, &last, wall_ms) >= age_max_ms(config);
    bool is_due = config->is_deleted && config->retention_ms >= 0 && last.timestamp_max_ms >= 0 &&
                  wall_ms - last.timestamp_max_ms > config->retention_ms;
    if (is_old || is_due) rlog_roll(log);
}

/* ---- compaction ---- */

struct cleaning partition_cleaning(const struct partition *p, int64_t wall_ms)
{
    struct rlog *log = log_of(p);
    if (log == NULL || !p->spec.config.is_compacted ||
        env_now_ms(p->shard->env) < p->cleaning_rests_until_ms)
        return (struct cleaning){ .below_index = 0 };
    struct rlog_facts facts;
    rlog_facts(log, &facts);
    struct cleaning_log of = { .clean_offset = facts.clean_offset,
                               .below_index = replica_compact_below(p->replica),
                               .high_watermark = p->high_watermark };
    struct rlog_segment_facts *segments = rlog_all_segments(log, &of.n);
    of.segments = segments;
    struct cleaning plan = cleaning_plan(&of, &p->spec.config, wall_ms);
    free(segments);
    return plan;
}

void partition_rest_cleaning(struct partition *p, uint64_t ms)
{
    p->cleaning_rests_until_ms = env_now_ms(p->shard->env) + ms;
}
