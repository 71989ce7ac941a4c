/* A gap has these steps:
 *
 * 1. The leader proposes its end, before the entry that ends the import. A forced recovery appends
 *    it to the survivor's log instead (catalog_refound.c). After a return to snapshots, a leader
 *    proposes it when it finds skipped terms at the log's end.
 * 2. Every replica stores that end, with the log's end as the first offset.
 * 3. Before the next append, the leader commits fillers up to that end. A new leader continues that.
 *
 * A mirror may import records after step 2, as on a restored standby. That cancels the gap.
 *
 * A gap is no larger than it has to be, because tools subtract offsets to count records, and Spark
 * passes only a limited number of offsets in each batch. */
#include "broker/partition/partition_gap.h"

#include "broker/partition/arrivals.h"
#include "broker/partition/partition_extension.h"
#include "broker/partition/partition_impl.h"
#include "broker/partition/partition_remote.h"
#include "common/base/assert.h"
#include "common/base/offset_set.h"
#include "common/config/internal_topic.h"
#include "common/config/staging_topic.h"
#include "common/raft/host_restore.h"

enum { RATE_MARGIN = 4, RATE_WINDOW_MIN_MS = 1000, SKIPPED_RANGES_MAX = 16 };
/* A mirror's source may claim any end, and each filler takes at most 2^28 offsets. */
#define KNOWN_OFFSETS_MAX (INT64_C(1) << 40)

/* The time that the copy has missed is compared with the equally long time before it. */
static double estimate_offsets(const struct lost_tail *tail, int64_t wall_ms)
{
    const struct arrival_series *s = tail->arrivals;
    struct arrival_sample last = arrival_series_last(s);
    int64_t complete_ms = tail->complete_ms > 0 ? tail->complete_ms : last.wall_ms;
    int64_t missed_ms = wall_ms - complete_ms;
    if (s->samples.n == 0 || missed_ms <= 0) return 0;
    int64_t before = (int64_t)arrival_series_end_before(s, complete_ms - missed_ms);
    if (before > 0) return (double)(last.end_offset - before);
    /* The samples cover a shorter time. */
    int64_t window_ms = (int64_t)last.wall_ms - (int64_t)s->samples.at[0].wall_ms;
    if (window_ms < RATE_WINDOW_MIN_MS) window_ms = RATE_WINDOW_MIN_MS;
    double offsets = (double)(last.end_offset - s->samples.at[0].end_offset);
    return window_ms < missed_ms ? offsets * (double)missed_ms / (double)window_ms : offsets;
}

int64_t lost_tail_offsets(const struct lost_tail *tail, int64_t wall_ms)
{
    double estimate = RATE_MARGIN * estimate_offsets(tail, wall_ms);
    int64_t known = tail->known_offsets > 0 ? tail->known_offsets : 0;
    int64_t unseen = GAP_BURST_OFFSETS + (estimate < (double)GAP_ESTIMATE_OFFSETS_MAX
                                              ? (int64_t)estimate
                                              : GAP_ESTIMATE_OFFSETS_MAX);
    return (known < KNOWN_OFFSETS_MAX ? known : KNOWN_OFFSETS_MAX) +
           (1 + tail->earlier_restores) * unseen;
}

int64_t partition_recovery_gap_offsets(const struct partition *survivor)
{
    if (survivor == NULL) return GAP_BURST_OFFSETS;
    const struct lost_tail tail = { survivor->gap.end_offset - (int64_t)survivor->high_watermark,
                                    .arrivals = partition_own_arrivals(survivor) };
    return lost_tail_offsets(&tail, env_wall_ms(survivor->shard->env));
}

struct offset_gap partition_gap(const struct partition *p)
{
    return p->gap;
}

bool partition_gap_awaits(const struct partition *p, int64_t offset)
{
    return offset > (int64_t)p->high_watermark && offset <= p->gap.end_offset;
}

const struct offset_set *partition_skipped_offsets(const struct partition *p)
{
    return &p->skipped;
}

uint64_t partition_count_offsets(const struct partition *p, uint64_t from, uint64_t end)
{
    return end > from ? end - from - offset_set_count(&p->skipped, from, end) : 0;
}

int64_t partition_gap_skip_trimmed(const struct partition *p, int64_t offset)
{
    int64_t start = (int64_t)p->log_start_offset;
    return p->gap.first_offset <= offset && offset < start && start <= p->gap.end_offset ? start
                                                                                         : offset;
}

static bool is_copy(const struct partition *p)
{
    void *state = NULL;
    const struct remote_log *remote = remote_log_of(p, &state);
    return p->gap.end_offset > 0 || partition_extension(p, EXTENSION_MIRROR) != NULL ||
           (remote != NULL && remote->restored_end_offset(state, 0) > 0);
}

/* Consumers read only committed records, so an election invalidates no position. A forced recovery
 * or a restore in place can, unless a gap follows. Both skip thousands of terms. */
bool partition_position_epoch_end(const struct partition *p, uint32_t epoch, uint32_t *found,
                                  uint64_t *end_offset)
{
    bool is_known = partition_epoch_end(p, epoch, found, end_offset);
    if (!is_copy(p)) return is_known;
    if (is_known && epoch > 0 && partition_epoch_at(p, *end_offset) >= epoch + SKIPPED_TERMS_MIN &&
        (p->gap.end_offset == 0 || (int64_t)*end_offset != p->gap.first_offset))
        return true;
    *found = epoch;
    *end_offset = INT64_MAX;
    return true;
}

/* ---- step 1 ---- */

/* A staging topic skips its lost ids by itself. */
bool partition_gets_gaps(struct uuid topic_id, int32_t feature_level)
{
    return feature_level >= FEATURE_LEVEL_8 && !is_staging_topic(topic_id) &&
           internal_topic_of(topic_id) == INTERNAL_TOPIC_NONE;
}

static bool gets_gaps(const struct partition *p)
{
    return partition_gets_gaps(p->spec.id.topic_id, shard_feature_level(p->shard));
}

/* The margin covers elections that the copy has missed, and makes the next raise rare. A larger
 * step would look like a lost end. A mirror's source may claim any epoch. */
bool partition_pass_epoch(struct partition *p, int64_t original_epoch)
{
    enum { MARGIN = 100, STEP_MAX = SKIPPED_TERMS_MIN / 2, EPOCH_MAX = 1 << 20 };
    if (original_epoch <= p->term || original_epoch > EPOCH_MAX || p->replica == NULL ||
        !gets_gaps(p))
        return false;
    int64_t step = original_epoch + MARGIN - p->term;
    replica_raise_term(p->replica, p->term + (uint32_t)(step < STEP_MAX ? step : STEP_MAX));
    return true;
}

bool partition_is_blank(const struct partition *p)
{
    return partition_import_end(p) == 0 && p->gap.end_offset == 0 && gets_gaps(p) &&
           !partition_is_restoring(p);
}

enum status partition_copy_gap(struct partition *p, int64_t end_offset)
{
    if (!gets_gaps(p) || end_offset <= p->gap.end_offset) return STATUS_OK;
    if (!p->is_serving || p->is_ended || p->replica == NULL) return STATUS_NOT_LEADER;
    ASSERT((uint64_t)end_offset > partition_import_end(p));
    enum status s = internal_require_level_2(p); /* the state file needs its sections */
    if (s != STATUS_OK) return s;
    struct buf *batch =
        internal_batch_gap(p->shard->account, end_offset, env_wall_ms(p->shard->env));
    struct proposal proposal = { .type = ENTRY_LOG_START, .piece = { batch, buf_slice(batch) } };
    s = replica_propose(p->replica, &proposal);
    proposal_forget(&proposal);
    buf_unref(batch);
    return s;
}

/* If the original had planned a gap too, its lost records lie behind that. */
enum status partition_plan_gap(struct partition *p, struct lost_tail tail)
{
    int64_t from = (int64_t)partition_import_end(p);
    if (p->gap.end_offset > from) from = p->gap.end_offset;
    if (tail.arrivals == NULL) tail.arrivals = partition_own_arrivals(p);
    return partition_copy_gap(p, from + lost_tail_offsets(&tail, env_wall_ms(p->shard->env)));
}

/* The skip is in the log, so a leader that fails before its proposal commits leaves the gap to its
 * successor. A gap that was planned before the skip is no protection, because the lost records may
 * lie behind it. A new log only seems to skip terms, up to the cluster's term floor. */
static bool ends_in_unprotected_skip(const struct partition *p)
{
    struct rlog *log = replica_log(p->replica);
    const struct rlog_term_run *runs;
    uint64_t end = partition_import_end(p);
    size_t n = log != NULL ? rlog_term_runs(log, &runs) : 0;
    for (size_t i = n > 0 ? n - 1 : 0; i > 0 && runs[i].first_offset == end; i--)
        if (runs[i].term - runs[i - 1].term >= SKIPPED_TERMS_MIN)
            return runs[i - 1].term > FOUNDING_TERM &&
                   (runs[i].term == p->term || p->gap.end_offset <= (int64_t)end);
    return false;
}

/* BUSY until the owed gap is applied, because a record before it would cancel it. */
static enum status propose_owed_gap(struct partition *p)
{
    if (p->owed_gap == GAP_OWED) {
        enum status s = partition_plan_gap(p, (struct lost_tail){ 0 });
        if (s != STATUS_OK) return s;
        p->owed_gap = GAP_PROPOSED;
    }
    return p->owed_gap == GAP_PROPOSED ? STATUS_BUSY : STATUS_OK;
}

/* A restore plans its own gap, and a mirror may import the lost records again. If no gap is proposed
 * here, the first append does it. */
void gap_on_serving(struct partition *p)
{
    bool is_owed = gets_gaps(p) && !partition_is_restoring(p) && ends_in_unprotected_skip(p);
    p->owed_gap = is_owed ? GAP_OWED : GAP_NOT_OWED;
    if (is_owed && partition_check_writable(p) == STATUS_OK) (void)propose_owed_gap(p);
}

/* ---- step 2 ---- */

void gap_apply_entry(struct partition *p, struct offset_gap gap)
{
    if (gap.end_offset > p->gap.end_offset) p->gap = gap;
    p->owed_gap = GAP_NOT_OWED;
}

/* Only the last filler of a gap can be small. */
static void note_filler(struct offset_set *s, uint64_t first, uint64_t end)
{
    if (end - first < GAP_BURST_OFFSETS && (s->n == 0 || offset_set_end(s) != first)) return;
    offset_set_append(s, first, end);
    if (s->n > SKIPPED_RANGES_MAX) memmove(s->at, s->at + 1, --s->n * sizeof *s->at);
}

void gap_apply_batch(struct partition *p, const struct record_batch *b)
{
    p->owed_gap = GAP_NOT_OWED; /* a mirror has imported it */
    if (b->count == 0)
        note_filler(&p->skipped, (uint64_t)b->base_offset, (uint64_t)record_batch_offset_end(b));
    if (b->count > 0 && b->base_offset < p->gap.end_offset) p->gap = (struct offset_gap){ 0 };
}

struct buf *gap_save(const struct partition *p)
{
    bool has_skipped = p->skipped.n > 0 && shard_feature_level(p->shard) >= FEATURE_LEVEL_8;
    if (p->gap.end_offset == 0 && !has_skipped) return NULL;
    struct writer w;
    writer_init(&w, NULL);
    write_int64(&w, p->gap.first_offset);
    write_int64(&w, p->gap.end_offset);
    struct buf *skipped = offset_set_encode(&p->skipped, UINT64_MAX, SIZE_MAX);
    if (skipped != NULL) write_raw(&w, buf_slice(skipped));
    buf_unref(skipped);
    return writer_finish_buf(&w);
}

enum status gap_load(struct partition *p, struct slice section)
{
    p->gap = (struct offset_gap){ 0 };
    offset_set_close(&p->skipped);
    if (section.n == 0) return STATUS_OK;
    struct reader r = reader_of(section);
    p->gap.first_offset = read_int64(&r);
    p->gap.end_offset = read_int64(&r);
    p->skipped = offset_set_decode(read_rest(&r));
    return reader_done(&r);
}

/* ---- step 3 ---- */

enum status gap_open(struct partition *p)
{
    enum status s = propose_owed_gap(p);
    if (s != STATUS_OK || (int64_t)p->high_watermark >= p->gap.end_offset) return s;
    s = partition_import_fill(p, (uint64_t)p->gap.end_offset);
    return s == STATUS_OK ? STATUS_BUSY : s;
}

bool partition_open_gap(struct partition *p)
{
    return partition_check_writable(p) == STATUS_OK && gap_open(p) == STATUS_BUSY;
}
