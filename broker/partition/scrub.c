/* A step                                       and what else may be
 * 1 on_due      the log where it was: goes on  at its end, or gone: the next one by its id, as it is now
 *                                              no log has anything: looks again within a minute
 * 2 on_read     whole: behind it next time     damaged: named, and read again in ever smaller steps, so
 *                                              that only the damaged entry is passed over
 * 3 rest        as long as its share of all the bytes is of the whole time */
#include "broker/partition/scrub.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"

enum { IDLE_MS = 60000, REST_MIN_MS = 100, STRIDE_MAX = 1 << 16 };
#define STEP_BYTES MIB(1)

struct scrub {
    struct env *env;
    const struct catalog *catalog;
    uint64_t every_ms;
    struct env_timer due;
    bool is_stopped;
    /* where it is: entries [next_index, end_index] of this log, stride at a time */
    uint64_t raft_group, replica_id;
    uint64_t next_index, end_index, stride;
    uint64_t all_bytes; /* of all logs, when this one was begun */
    struct rlog_read read;
    struct err told; /* the damage that was named last */
    struct scrub_facts facts;
};

/* After a start, and when there was nothing to read. */
static uint64_t idle_ms(const struct scrub *s)
{
    if (s->every_ms < REST_MIN_MS) return REST_MIN_MS;
    return s->every_ms < IDLE_MS ? s->every_ms : IDLE_MS;
}

static void on_due(struct env_timer *t);
static void on_read(struct rlog_read *op, enum status result);

static void rest(struct scrub *s, uint64_t ms)
{
    if (!s->is_stopped) env_timer_start(s->env, &s->due, ms, on_due);
}

struct scrub *scrub_new(struct env *env, const struct catalog *catalog, uint64_t every_ms)
{
    struct scrub *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->env = env;
    s->catalog = catalog;
    s->every_ms = every_ms;
    if (every_ms > 0) rest(s, idle_ms(s));
    return s;
}

void scrub_stop(struct scrub *s)
{
    s->is_stopped = true;
    env_timer_stop(s->env, &s->due);
}

void scrub_free(struct scrub *s)
{
    if (s == NULL) return;
    scrub_stop(s);
    free(s);
}

struct scrub_facts scrub_facts(const struct scrub *s)
{
    return s->facts;
}

/* ---- 1 which log ---- */

/* What is committed of an open log, and what compaction left before it, which has numbers of its own;
 * false: nothing. */
static bool extent(const struct partition *p, struct rlog **log, uint64_t *first, uint64_t *last)
{
    struct replica *r = partition_replica(p);
    struct replica_facts rf;
    struct rlog_facts lf;
    *log = r != NULL ? replica_log(r) : NULL;
    if (*log == NULL) return false;
    replica_facts(r, &rf);
    rlog_facts(*log, &lf);
    *first = lf.first_number;
    *last = rf.applied_index;
    return *first <= *last;
}

struct survey {
    const struct scrub *scrub;
    const struct partition *next, *first, *last; /* by id: behind where it was; of all */
    uint64_t bytes;
};

static bool is_before(const struct partition *p, uint64_t raft_group, uint64_t replica_id)
{
    const struct rlog_id *id = &partition_spec(p)->id;
    return id->raft_group != raft_group ? id->raft_group < raft_group : id->replica_id < replica_id;
}

static bool is_earlier(const struct partition *p, const struct partition *than)
{
    if (than == NULL) return true;
    const struct rlog_id *id = &partition_spec(than)->id;
    return is_before(p, id->raft_group, id->replica_id);
}

static void look_at(void *arg, struct partition *p)
{
    struct survey *v = arg;
    struct rlog_facts f;
    struct rlog *log;
    uint64_t first, last;
    if (!extent(p, &log, &first, &last)) return;
    rlog_facts(log, &f);
    v->bytes += f.size_bytes;
    if (is_earlier(p, v->first)) v->first = p;
    if (v->last == NULL || is_earlier(v->last, p)) v->last = p;
    bool is_behind = !is_before(p, v->scrub->raft_group, v->scrub->replica_id + 1);
    if (is_behind && is_earlier(p, v->next)) v->next = p;
}

/* So that a broker that is restarted often does not check the same logs each time. */
static void begin_anywhere(struct scrub *s, const struct survey *v)
{
    uint64_t dice, first = partition_spec(v->first)->id.raft_group;
    env_random(s->env, &dice, sizeof dice);
    s->raft_group = first + dice % (partition_spec(v->last)->id.raft_group - first + 1);
}

static bool next_log(struct scrub *s)
{
    struct survey v = { .scrub = s };
    bool is_first = s->raft_group == 0;
    catalog_each(s->catalog, look_at, &v);
    if (v.first == NULL) return false;
    if (is_first) {
        begin_anywhere(s, &v);
        return next_log(s);
    }
    const struct partition *p = v.next != NULL ? v.next : v.first;
    struct rlog *log;
    extent(p, &log, &s->next_index, &s->end_index);
    s->raft_group = partition_spec(p)->id.raft_group;
    s->replica_id = partition_spec(p)->id.replica_id;
    s->stride = STRIDE_MAX;
    s->all_bytes = v.bytes;
    return true;
}

/* NULL: there is nothing to read there any more. What retention took meanwhile is passed over. */
static struct rlog *this_log(struct scrub *s)
{
    const struct partition *p = catalog_replica(s->catalog, s->raft_group, s->replica_id);
    struct rlog *log;
    uint64_t first, last;
    if (p == NULL || !extent(p, &log, &first, &last)) return NULL;
    if (s->next_index < first) s->next_index = first;
    return s->next_index <= s->end_index ? log : NULL;
}

static void on_due(struct env_timer *t)
{
    struct scrub *s = CONTAINER_OF(t, struct scrub, due);
    struct rlog *log = this_log(s);
    if (log == NULL && next_log(s)) log = this_log(s);
    if (log == NULL) {
        rest(s, idle_ms(s));
        return;
    }
    uint64_t left = s->end_index - s->next_index + 1;
    s->read = (struct rlog_read){
        .from_index = s->next_index,
        .to_index = s->next_index + (left < s->stride ? left : s->stride) - 1,
        .bytes_max = STEP_BYTES,
        .from_disk = true,
        .cb = on_read,
    };
    if (rlog_read_start(log, &s->read)) on_read(&s->read, STATUS_OK);
}

/* ---- the pace ---- */

static uint64_t least_ms(size_t bytes)
{
    uint64_t ms = bytes * 1000 / SCRUB_BYTES_A_SECOND;
    return ms > REST_MIN_MS ? ms : REST_MIN_MS;
}

static uint64_t share_ms(const struct scrub *s, size_t bytes)
{
    if (s->all_bytes == 0) return least_ms(bytes);
    double share = (double)bytes / (double)s->all_bytes;
    uint64_t ms = (uint64_t)(share * (double)s->every_ms);
    return ms > least_ms(bytes) ? ms : least_ms(bytes);
}

/* ---- 2 what it said ---- */

/* How long to rest after it. */
static uint64_t take_whole(struct scrub *s)
{
    size_t bytes = 0;
    for (size_t i = 0; i < s->read.n; i++) bytes += s->read.entries[i].length_bytes;
    if (s->read.n > 0)
        s->next_index = s->read.entries[s->read.n - 1].index + 1;
    else
        s->end_index = 0; /* not on disk yet */
    if (s->stride < STRIDE_MAX) s->stride *= 2;
    s->facts.bytes += bytes;
    return share_ms(s, bytes);
}

static uint64_t take_damaged(struct scrub *s)
{
    if (strcmp(s->told.text, s->read.err.text) != 0) {
        s->told = s->read.err;
        s->facts.damages++;
        TRACE_ERROR(s->env->trace, "damage found before it was needed: %s", s->told.text);
    }
    uint64_t looked_at = s->read.to_index - s->read.from_index + 1;
    if (looked_at == 1)
        s->next_index = s->read.from_index + 1;
    else
        s->stride = looked_at / 2;
    return least_ms(STEP_BYTES);
}

static void on_read(struct rlog_read *op, enum status result)
{
    struct scrub *s = CONTAINER_OF(op, struct scrub, read);
    uint64_t rest_ms = REST_MIN_MS;
    if (result == STATUS_OK)
        rest_ms = take_whole(s);
    else if (result == STATUS_FAULTY)
        rest_ms = take_damaged(s);
    else
        s->end_index = 0; /* the log is another by now */
    rlog_read_close(op);
    rest(s, rest_ms);
}
