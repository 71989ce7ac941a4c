/* 1 on_look      files that are old enough end, so       nothing is due: looks again later
 *                that they can be compacted; who needs
 *                it most is chosen
 * 2 ask          how far the consumer groups have read,  unknown: all tombstones stay
 *                if it has tombstones to keep for them
 * 3 begin        its replica does it                     -
 * 4 on_compacted one line says what became of it         it failed: this partition rests, others do not */
#include "broker/partition/compactor.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/partition/partition_arrivals.h"
#include "broker/partition/partition_queue.h"
#include "common/base/assert.h"
#include "common/base/order.h"

enum {
    KEYS_MAX = 3 << 19,  /* three quarters of 2^21 places of 24 bytes: 48 MiB */
    LOOK_SOON_MS = 1000, /* while a partition waits for Raft to release its segments */
    REST_CANCELED_MS = 5 * 1000,
    REST_FAILED_MAX_MS = 10 * 60 * 1000, /* the pause doubles up to it */
    /* Only this run can free the disk of a queue, so it may use most of the space that others leave. */
    QUEUE_RESERVE_DIVISOR = 8,
    HOLD_RECHECK_MS = 24 * 3600 * 1000,
};

/* Kafka Streams commits no offsets in changelogs and global tables, so no broker knows how far a
 * stopped instance has read. A week outlasts a weekend and most outages. */
#define HOLD_MIN_MS (INT64_C(7) * 24 * 3600 * 1000)
/* A group that never commits again must not keep deleted keys for ever. */
#define HOLD_MAX_MS (INT64_C(30) * 24 * 3600 * 1000)

enum compactor_state { COMPACTOR_IDLE, COMPACTOR_ASKING, COMPACTOR_RUNNING };

struct compactor {
    struct env *env;
    struct catalog *catalog;
    uint64_t look_ms;
    struct env_timer look;
    enum compactor_state state;
    bool is_stopped;
    compactor_commit_finder *find_commit;
    void *finder;
    struct replica_compaction run;
    struct aborted_lookup aborted;
    struct offset_set discarded;     /* the run's copy */
    uint64_t raft_group, replica_id; /* of the run */
    char name[LIMIT_TOPIC_NAME + 16];
    uint64_t begun_ms;
    struct compactor_facts facts;
    struct compaction_failure {
        enum status result;
        struct err why;
    } failure; /* of some partition at the last look */
};

static void on_look(struct env_timer *t);
static void on_compacted(struct replica_compaction *run, enum status result);

static void look_again(struct compactor *c, uint64_t ms)
{
    if (!c->is_stopped) env_timer_start(c->env, &c->look, ms, on_look);
}

struct compactor *compactor_new(struct env *env, struct catalog *catalog, uint64_t look_ms)
{
    struct compactor *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->env = env;
    c->catalog = catalog;
    c->look_ms = look_ms;
    catalog_shard(catalog)->compactor = c;
    look_again(c, look_ms);
    return c;
}

void compactor_set_commit_finder(struct compactor *c, compactor_commit_finder *find, void *owner)
{
    c->find_commit = find;
    c->finder = owner;
}

void compactor_wake(struct compactor *c)
{
    if (c->state == COMPACTOR_IDLE) look_again(c, 0);
}

void compactor_stop(struct compactor *c)
{
    c->is_stopped = true;
    catalog_shard(c->catalog)->compactor = NULL;
    env_timer_stop(c->env, &c->look);
    if (c->state == COMPACTOR_RUNNING) replica_compact_stop(&c->run);
}

void compactor_free(struct compactor *c)
{
    if (c == NULL) return;
    env_timer_stop(c->env, &c->look);
    offset_set_close(&c->discarded);
    free(c);
}

struct compactor_facts compactor_facts(const struct compactor *c)
{
    return c->facts;
}

enum status compactor_failure(const struct compactor *c, struct err *why)
{
    if (c->failure.result != STATUS_OK) *why = c->failure.why;
    return c->failure.result;
}

/* ---- 1 whose turn it is ---- */

struct choice {
    int64_t wall_ms;
    struct partition *partition; /* NULL: nobody's */
    struct cleaning plan;
    bool is_any_waiting;
    struct compaction_failure *failure;
};

static bool is_needier(const struct cleaning *a, const struct cleaning *b)
{
    return a->is_late != b->is_late ? a->is_late : a->dirty_ratio > b->dirty_ratio;
}

static void look_at(void *arg, struct partition *p)
{
    struct choice *best = arg;
    if (partition_spec(p)->config.is_compacted) partition_roll_if_due(p, best->wall_ms);
    struct cleaning plan = partition_cleaning(p, best->wall_ms);
    if (plan.failure != STATUS_OK) {
        best->failure->result = plan.failure;
        err_set(&best->failure->why, "compaction of %s-%" PRId32 " failed: %s",
                partition_spec(p)->topic, partition_spec(p)->id.partition,
                status_text(plan.failure));
    }
    if (plan.release_index != 0) {
        replica_release_below(partition_replica(p), plan.release_index);
        best->is_any_waiting = true;
    }
    if (plan.below_index == 0) return;
    if (best->partition != NULL && !is_needier(&plan, &best->plan)) return;
    best->partition = p;
    best->plan = plan;
}

/* ---- 2 and 3 ---- */

static void on_aborted_found(struct aborted_lookup *lookup, enum status result)
{
    struct compactor *c = CONTAINER_OF(lookup, struct compactor, aborted);
    rlog_compact_take_aborted(&c->run.log, result == STATUS_NOT_LEADER ? STATUS_CANCELED : result,
                              lookup->rows, lookup->n, lookup->end_offset);
}

static void find_aborted(struct rlog_compaction *log, uint64_t from_offset)
{
    struct compactor *c = CONTAINER_OF(log, struct compactor, run.log);
    struct partition *p = catalog_replica(c->catalog, c->raft_group, c->replica_id);
    enum status result = STATUS_CANCELED;
    c->aborted = (struct aborted_lookup){ .from_offset = from_offset, .cb = on_aborted_found };
    if (p != NULL) c->aborted.end_offset = partition_aborted_window_end(p, from_offset);
    if (p == NULL || partition_find_aborted(p, &c->aborted, &result))
        on_aborted_found(&c->aborted, result);
}

/* A delete.retention.ms below the default is a decision to erase keys soon. A higher one is not, and
 * must not protect the readers less than the default does. */
static bool holds_tombstones(const struct choice *chosen)
{
    const struct topic_config *config = &partition_spec(chosen->partition)->config;
    return config->role.kind != TOPIC_INTERNAL &&
           config->delete_retention_ms >= topic_config_default().delete_retention_ms;
}

/* A run has one time. Tombstones expire by the earliest that the clocks allow, so the difference is
 * added to the retention of those that get their delete horizon now. */
static int64_t tombstone_retention_ms(const struct choice *chosen, struct agreed_time time)
{
    int64_t ms = partition_spec(chosen->partition)->config.delete_retention_ms;
    if (holds_tombstones(chosen)) ms = max_i64(ms, HOLD_MIN_MS);
    return __builtin_add_overflow(ms, time.latest_ms - time.earliest_ms, &ms) ? INT64_MAX : ms;
}

static void begin(struct compactor *c, const struct choice *chosen, uint64_t lowest_commit)
{
    const struct partition_spec *spec = partition_spec(chosen->partition);
    struct partition_facts facts;
    partition_facts(chosen->partition, &facts);
    struct agreed_time time = partition_time(chosen->partition, chosen->wall_ms);
    snprintf(c->name, sizeof c->name, "%s-%" PRId32, spec->topic, spec->id.partition);
    c->begun_ms = env_now_ms(c->env);
    c->state = COMPACTOR_RUNNING;
    c->run = (struct replica_compaction){
        .log = { .below_index = chosen->plan.below_index,
                 .now_ms = time.earliest_ms,
                 .delete_retention_ms = tombstone_retention_ms(chosen, time),
                 .purge_offset = chosen->plan.purge_offset,
                 .last_stable_offset = facts.last_stable_offset,
                 .keys_max = KEYS_MAX,
                 .find_aborted = find_aborted,
                 .leaves_bytes = catalog_disk_to_leave(c->catalog) },
        .cb = on_compacted,
    };
    if (holds_tombstones(chosen))
        c->run.log.hold = (struct tombstone_hold){ lowest_commit, HOLD_MAX_MS, HOLD_RECHECK_MS };
    if (chosen->plan.discarded != NULL) {
        offset_set_add_all(&c->discarded, chosen->plan.discarded);
        c->run.log.discarded = &c->discarded;
        c->run.log.leaves_bytes /= QUEUE_RESERVE_DIVISOR;
    }
    replica_compact_start(partition_replica(chosen->partition), &c->run);
}

/* The replica may have changed or closed meanwhile, so the run is planned again. */
void compactor_take_lowest_commit(struct compactor *c, uint64_t offset)
{
    ASSERT(c->state == COMPACTOR_ASKING);
    c->state = COMPACTOR_IDLE;
    if (c->is_stopped) return;
    struct partition *p = catalog_replica(c->catalog, c->raft_group, c->replica_id);
    struct choice again = { .wall_ms = env_wall_ms(c->env), .failure = &c->failure };
    if (p != NULL) look_at(&again, p);
    if (again.partition != NULL)
        begin(c, &again, offset);
    else
        look_again(c, 0);
}

static void ask_and_begin(struct compactor *c, const struct choice *chosen)
{
    const struct partition_spec *spec = partition_spec(chosen->partition);
    c->raft_group = spec->id.raft_group;
    c->replica_id = spec->id.replica_id;
    if (chosen->plan.has_tombstones && holds_tombstones(chosen) && c->find_commit != NULL) {
        c->state = COMPACTOR_ASKING;
        c->find_commit(c->finder, spec);
    } else {
        begin(c, chosen, 0);
    }
}

static void on_look(struct env_timer *t)
{
    struct compactor *c = CONTAINER_OF(t, struct compactor, look);
    struct choice best = { .wall_ms = env_wall_ms(c->env), .failure = &c->failure };
    c->failure.result = STATUS_OK;
    catalog_each(c->catalog, look_at, &best);
    if (best.partition != NULL)
        ask_and_begin(c, &best);
    else
        look_again(c, best.is_any_waiting && c->look_ms > LOOK_SOON_MS ? LOOK_SOON_MS : c->look_ms);
}

/* ---- 4 ---- */

static void trace_run(const struct compactor *c, enum status result)
{
    const struct rlog_compaction *run = &c->run.log;
    if (result != STATUS_OK && result != STATUS_CANCELED)
        TRACE_WARN(c->env->trace, "compaction failed partition=%s error=\"%s\"", c->name,
                   run->err.text[0] != '\0' ? run->err.text : env_failure_reason(c->env, result));
    if (run->tally.segments == 0) return;
    TRACE_INFO(c->env->trace,
               "%s finished partition=%s segments=%" PRIu64 " bytes_before=%" PRIu64
               " bytes_after=%" PRIu64 " records_before=%" PRIu64 " records_after=%" PRIu64
               " unreadable_batches=%" PRIu64 " duration_ms=%" PRIu64,
               run->purge_offset != 0 ? "purge" : "compaction", c->name, run->tally.segments,
               run->tally.bytes_before, run->tally.bytes_after, run->tally.records_before,
               run->tally.records_after, run->tally.closed_batches,
               env_now_ms(c->env) - c->begun_ms);
}

static void count(struct compactor_facts *f, const struct rlog_compaction *run, enum status result)
{
    f->runs++;
    f->failures += result != STATUS_OK && result != STATUS_CANCELED;
    f->bytes_before += run->tally.bytes_before;
    f->bytes_after += run->tally.bytes_after;
    f->records_gone += run->tally.records_before - run->tally.records_after;
}

static void on_compacted(struct replica_compaction *run, enum status result)
{
    struct compactor *c = CONTAINER_OF(run, struct compactor, run);
    struct partition *p = catalog_replica(c->catalog, c->raft_group, c->replica_id);
    c->state = COMPACTOR_IDLE;
    trace_run(c, result);
    count(&c->facts, &run->log, result);
    uint64_t rest_ms = REST_CANCELED_MS + (p != NULL ? partition_note_cleaning(p, result) : 0);
    if (result == STATUS_OK || result == STATUS_CANCELED) rest_ms = REST_CANCELED_MS;
    if (p != NULL && result == STATUS_OK && run->log.purge_offset == 0)
        partition_note_erased(p, &c->discarded);
    offset_set_close(&c->discarded);
    if (p != NULL && result == STATUS_OK && run->log.purge_offset != 0)
        partition_purged(p, run->log.purge_offset);
    else if (p != NULL && (result != STATUS_OK || run->log.tally.segments == 0))
        partition_rest_cleaning(p, rest_ms < REST_FAILED_MAX_MS ? rest_ms : REST_FAILED_MAX_MS);
    look_again(c, 0); /* another one may be due */
}
