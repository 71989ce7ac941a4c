/* A step                                       and what else may be
 * 1 on_due      the log where it was: goes on  at its end, or gone: the next one by its id, as it is now
 *                                              no log has anything: looks again within a minute
 * 2 on_read     whole: behind it next time     damaged: named, and read again in ever smaller steps, so
 *                                              that only the damaged entry is passed over; of many in
 *                                              a row ever more, for a whole file may be gone
 * 3 rest        as long as its share of all the bytes is of the whole time */
#include "common/raft/scrub.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/raft/host_private.h"
#include "common/raft/replica_private.h"

enum { IDLE_MS = 60000, REST_MIN_MS = 100, STRIDE_MAX = 1 << 16, BYTES_A_SECOND = 5000000 };
#define STEP_BYTES MIB(1)

struct scrub {
    struct env *env;
    struct host *host;
    uint64_t every_ms;
    struct env_timer due;
    bool is_stopped;
    /* where it is: entries [next_index, end_index] of this log, stride at a time */
    uint64_t raft_group, replica_id;
    uint64_t next_index, end_index, stride;
    uint64_t passed;    /* entries, since the last that was whole */
    uint64_t all_bytes; /* of all logs, when this one was begun */
    struct rlog_read read;
    struct err told; /* the damage that was named last */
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

struct scrub *scrub_new(struct host *h)
{
    struct scrub *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->env = h->env;
    s->host = h;
    s->every_ms = h->options.scrub_every_ms;
    if (s->every_ms > 0) rest(s, idle_ms(s));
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

/* ---- 1 which log ---- */

/* What is committed of an open log, and what compaction left before it, which has numbers of its own;
 * false: nothing. */
static bool extent(struct replica *r, struct rlog **log, uint64_t *first, uint64_t *last)
{
    struct rlog_facts f;
    *log = r->closing == NULL ? replica_log(r) : NULL;
    if (*log == NULL) return false;
    rlog_facts(*log, &f);
    *first = f.first_number;
    *last = r->applied_index;
    return *first <= *last;
}

struct survey {
    const struct scrub *scrub;
    struct replica *next, *first, *last; /* by id: behind where it was; of all */
    uint64_t bytes;
};

static bool is_before(const struct replica *r, uint64_t raft_group, uint64_t replica_id)
{
    const struct replica_key *id = &r->key;
    return id->raft_group != raft_group ? id->raft_group < raft_group : id->replica_id < replica_id;
}

static bool is_earlier(const struct replica *r, const struct replica *than)
{
    return than == NULL || is_before(r, than->key.raft_group, than->key.replica_id);
}

static void look_at(struct survey *v, struct replica *r)
{
    struct rlog_facts f;
    struct rlog *log;
    uint64_t first, last;
    if (!extent(r, &log, &first, &last)) return;
    rlog_facts(log, &f);
    v->bytes += f.size_bytes;
    if (is_earlier(r, v->first)) v->first = r;
    if (v->last == NULL || is_earlier(v->last, r)) v->last = r;
    bool is_behind = !is_before(r, v->scrub->raft_group, v->scrub->replica_id + 1);
    if (is_behind && is_earlier(r, v->next)) v->next = r;
}

/* So that a broker that is restarted often does not check the same logs each time. */
static void begin_anywhere(struct scrub *s, const struct survey *v)
{
    uint64_t dice, first = v->first->key.raft_group;
    env_random(s->env, &dice, sizeof dice);
    s->raft_group = first + dice % (v->last->key.raft_group - first + 1);
}

static bool next_log(struct scrub *s)
{
    struct survey v = { .scrub = s };
    bool is_first = s->raft_group == 0;
    for (struct replica *r = s->host->replicas; r != NULL; r = r->hh.next) look_at(&v, r);
    if (v.first == NULL) return false;
    if (is_first) {
        begin_anywhere(s, &v);
        return next_log(s);
    }
    struct replica *r = v.next != NULL ? v.next : v.first;
    struct rlog *log;
    extent(r, &log, &s->next_index, &s->end_index);
    s->raft_group = r->key.raft_group;
    s->replica_id = r->key.replica_id;
    s->stride = STRIDE_MAX;
    s->passed = 0;
    s->all_bytes = v.bytes;
    return true;
}

/* NULL: there is nothing to read there any more. What retention took meanwhile is passed over. */
static struct rlog *this_log(struct scrub *s)
{
    struct replica *r = host_find(s->host, s->raft_group, s->replica_id);
    struct rlog *log;
    uint64_t first, last;
    if (r == NULL || !extent(r, &log, &first, &last)) return NULL;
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
        /* A controller's few files would stay there for good; a broker's readers need theirs. */
        .uncaches = s->host->options.self.role == PROCESS_CONTROLLER,
        .cb = on_read,
    };
    if (rlog_read_start(log, &s->read)) on_read(&s->read, STATUS_OK);
}

/* ---- the pace ---- */

static uint64_t least_ms(size_t bytes)
{
    uint64_t ms = bytes * 1000 / BYTES_A_SECOND;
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
    s->passed = 0;
    s->host->scrubbed.bytes += bytes;
    return share_ms(s, bytes);
}

static uint64_t take_damaged(struct scrub *s)
{
    if (strcmp(s->told.text, s->read.err.text) != 0) {
        s->told = s->read.err;
        s->host->scrubbed.damages++;
        TRACE_ERROR(s->env->trace, "background scrub found corruption detail=\"%s\"", s->told.text);
    }
    uint64_t looked_at = s->read.to_index - s->read.from_index + 1;
    if (looked_at == 1) {
        uint64_t step = 1 + s->passed / 16;
        s->next_index = s->read.from_index + step;
        s->passed += step;
    } else {
        s->stride = looked_at / 2;
    }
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
