/* Damage on disk. An index record is an address (raft group, index, term, length, CRC), so any replica
 * of the raft group that has the entry whole can give it back, also one that is damaged elsewhere. It
 * needs no leader and no controller.
 *
 * 1 mend_note    a reader or a start met damage    the replica runs on; one that cannot open or apply
 *                                                  is faulty meanwhile
 * 2 look_work    the first entry there whose       record and batch both bad: it stays as it is. Who
 *                batch is not what its record      runs on all the same says so, too, so that it can
 *                says; none left: done, and a      be replaced; looked at again now and then, for a
 *                faulty replica opens again        disk may have been silent for a while only
 *                A leader hands over: whoever reads
 *                or copies the log from it now would
 *                wait for the replacement
 * 3 on_answer    the members are asked for it,     nobody has it: again later, ever more rarely.
 *                one after the other: by its       A leader hands over, too
 *                index, then by its offset
 * 4 write_work   checked, written into its place,  a crash before the sync: it is found again.
 *                synced; then 2 goes on            The disk does not take it: damaged for good
 *
 * Each place is remembered until it is whole or gone, for the scrub comes by only once a week: new ones are
 * looked at first, those that stayed in turn. The first of these is marked in the folder, for the next start (P16).
 * One entry at a time and MENDS_MAX replicas of a host at a time: a disk that rots all over asks no
 * more of its peers than a slow reader. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/raft/replica_private.h"
#include "proto/gen/read_entries.h"
#include "proto/status_code.h"

enum { ASK_MS = 5000, MENDS_MAX = 4, TURN_MS = 50, REST_MS = 1000, REST_DOUBLINGS_MAX = 6 };
/* One more, and the one that has waited longest is forgotten until it is met again. */
enum { DAMAGES_MAX = 32 };

struct damage {
    struct rlog_range where; /* what is still to be looked at, of one segment; end 0: nothing */
    struct err problem;      /* why it stayed; "": it was not tried yet */
};

enum mend_stage { MEND_IDLE, MEND_LOOKING, MEND_ASKING, MEND_WRITING, MEND_RESTING };

struct mend {
    struct replica *replica;
    enum mend_stage stage;
    struct damage now; /* until it is whole or stays: `log` may hold entries of its segment */
    struct damage waiting[DAMAGES_MAX];
    size_t waiting_n;
    bool old_ones_first; /* the last new one was none: a reader that is stuck starves nobody */
    struct configuration members; /* who is asked, besides those that the control plane names */
    size_t asked;                 /* of both, in that order */
    bool by_offset;               /* as the others know it who have compacted it: asked second */
    uint32_t rests;               /* since something was mended */
    bool is_met;                  /* by a reader, since a leader handed over for it */
    bool is_given_up;             /* the disk takes nothing any more */
    struct host_ask ask;
    struct read_entries_request request;
    struct env_timer timer;
    uint64_t marked_index; /* in the folder, or on its way there; UINT64_MAX: who knows */
    bool is_marking;
    bool is_unmarked; /* damage stays, its mark could not be written, and that was said */
    /* the jobs' */
    struct env_job marking;
    enum status marking_result;
    struct env_job job;
    struct rlog_mending log;
    struct buf *configuration;
    struct buf *batch;
    enum status result;
};

static void look_work(struct env_job *job);
static void on_looked(struct env_job *job);
static void on_answer(struct host_ask *a, enum status result,
                      const struct read_entries_response *answer);
static void write_work(struct env_job *job);
static void on_written(struct env_job *job);
static void on_rested(struct env_timer *t);

static bool is_busy(enum mend_stage stage)
{
    return stage == MEND_LOOKING || stage == MEND_ASKING || stage == MEND_WRITING;
}

static void enter(struct mend *m, enum mend_stage to)
{
    struct host *h = m->replica->host;
    if (is_busy(m->stage)) h->mends--;
    if (is_busy(to)) h->mends++;
    m->stage = to;
}

/* It runs, or it is faulty and nobody stops it. */
static bool may_go_on(const struct replica *r)
{
    return r->closing == NULL && (r->state == REPLICA_FAULTY || r->reopen == REOPEN_NOT);
}

static void rest(struct mend *m, uint64_t ms)
{
    struct host *h = m->replica->host;
    enter(m, MEND_RESTING);
    env_timer_start(h->env, &m->timer, ms / 2 + rng_below(&h->rng, ms / 2 + 1), on_rested);
}

static void rest_longer(struct mend *m)
{
    rest(m, (uint64_t)REST_MS << m->rests);
    if (m->rests < REST_DOUBLINGS_MAX) m->rests++;
}

static void on_rested(struct env_timer *t)
{
    struct mend *m = CONTAINER_OF(t, struct mend, timer);
    enter(m, MEND_IDLE);
    replica_wake(m->replica);
}

/* ---- what is known ---- */

static bool has_stayed(const struct damage *d)
{
    return d->problem.text[0] != '\0';
}

static bool overlap(struct rlog_range a, struct rlog_range b)
{
    return a.from < b.end && b.from < a.end;
}

static struct damage waiting_take(struct mend *m, size_t i)
{
    struct damage d = m->waiting[i];
    memmove(&m->waiting[i], &m->waiting[i + 1], (--m->waiting_n - i) * sizeof d);
    return d;
}

/* False: it was known. */
static bool waiting_add(struct mend *m, const struct damage *d)
{
    for (struct damage *k = m->waiting; k < m->waiting + m->waiting_n; k++) {
        if (has_stayed(k) != has_stayed(d) || !overlap(k->where, d->where)) continue;
        if (d->where.from < k->where.from) k->where.from = d->where.from;
        if (d->where.end > k->where.end) k->where.end = d->where.end;
        return false;
    }
    if (m->waiting_n == DAMAGES_MAX) waiting_take(m, 0);
    m->waiting[m->waiting_n++] = *d;
    return true;
}

/* What is not committed may be cut under our hands. */
static uint64_t open_end(const struct replica *r)
{
    return r->log != NULL ? r->commit_index + 1 : UINT64_MAX;
}

/* Whose turn it is; waiting_n: none can be looked at. */
static size_t waiting_next(const struct mend *m)
{
    size_t next = m->waiting_n;
    for (size_t i = 0; i < m->waiting_n; i++) {
        if (m->waiting[i].where.from >= open_end(m->replica)) continue;
        if (has_stayed(&m->waiting[i]) == m->old_ones_first) return i;
        if (next == m->waiting_n) next = i;
    }
    return next;
}

static const struct damage *first_that_stayed(const struct mend *m)
{
    const struct damage *first = has_stayed(&m->now) ? &m->now : NULL;
    for (const struct damage *d = m->waiting; d < m->waiting + m->waiting_n; d++)
        if (has_stayed(d) && (first == NULL || d->where.from < first->where.from)) first = d;
    return first;
}

static struct mend *mend_of(struct replica *r)
{
    if (r->mend != NULL) return r->mend;
    r->mend = calloc(1, sizeof *r->mend);
    ASSERT(r->mend != NULL);
    r->mend->replica = r;
    return r->mend;
}

/* ---- what a start is to know ---- */

static void mark(struct mend *m);

static void mark_work(struct env_job *job)
{
    struct mend *m = CONTAINER_OF(job, struct mend, marking);
    m->marking_result = rlog_mark_damage(job->env, m->replica->spec.folder, m->marked_index);
}

static void on_marked(struct env_job *job)
{
    struct mend *m = CONTAINER_OF(job, struct mend, marking);
    m->is_marking = false;
    /* A mark that cannot be removed costs one look at the next start, and no more. */
    bool is_unmarked = m->marking_result != STATUS_OK && m->marked_index != 0;
    if (is_unmarked && !m->is_unmarked)
        TRACE_WARN(
            m->replica->host->env->trace,
            "cannot record the position of corruption; after a restart only a read or the scrub will find it again replica=%s error=\"%s\"",
            m->replica->name, env_failure_reason(job->env, m->marking_result));
    m->is_unmarked = is_unmarked;
    if (m->marking_result != STATUS_OK)
        m->marked_index = UINT64_MAX; /* again after the next look */
    else
        mark(m); /* it may be another by now */
    replica_child_end(m->replica);
}

static void mark(struct mend *m)
{
    const struct damage *first = first_that_stayed(m);
    uint64_t index = first != NULL ? first->where.from : 0;
    if (m->is_marking || index == m->marked_index || !may_go_on(m->replica)) return;
    m->marked_index = index;
    m->is_marking = true;
    replica_child_begin(m->replica);
    env_spawn(m->replica->host->env, &m->marking, ENV_JOB_OTHER, mark_work, on_marked);
}

void mend_recall(struct replica *r, uint64_t index)
{
    struct damage d = { .where = { index, index + 1 } };
    if (index == 0) return;
    struct mend *m = mend_of(r);
    if (m->is_marking || m->marked_index != 0) return; /* it was only opened again */
    err_set(&d.problem, "entry %" PRIu64 " was found corrupt before this start", index);
    waiting_add(m, &d);
    m->marked_index = index;
}

/* ---- 1 ---- */

void mend_note(struct replica *r, struct rlog_range where)
{
    if (where.end == 0) return;
    struct mend *m = mend_of(r);
    if (m->is_given_up) return;
    if (!overlap(m->now.where, where)) waiting_add(m, &(struct damage){ .where = where });
    m->is_met = true;
    if (r->raft_is_up && !is_busy(m->stage)) m->members = *replica_configuration(r);
    replica_wake(r);
}

bool mend_may_help(const struct replica *r)
{
    const struct mend *m = r->mend;
    if (m == NULL || m->is_given_up || m->stage == MEND_RESTING) return false;
    return m->now.where.end != 0 || waiting_next(m) < m->waiting_n;
}

const char *mend_problem(const struct replica *r)
{
    const struct damage *first = r->mend != NULL ? first_that_stayed(r->mend) : NULL;
    return first != NULL ? first->problem.text : NULL;
}

void mend_run(struct replica *r)
{
    struct mend *m = r->mend;
    if (m == NULL || m->stage != MEND_IDLE || !may_go_on(r) || !mend_may_help(r)) return;
    if (m->now.where.end == 0) m->now = waiting_take(m, waiting_next(m));
    m->old_ones_first = false;
    m->log.env = r->host->env;
    m->log.folder = r->spec.folder;
    m->log.raft_group = r->key.raft_group;
    m->log.where = m->now.where;
    m->log.open_end = open_end(r);
    if (m->log.where.end > m->log.open_end) m->log.where.end = m->log.open_end;
    if (r->host->mends >= MENDS_MAX) {
        rest(m, TURN_MS);
        return;
    }
    enter(m, MEND_LOOKING);
    replica_child_begin(r);
    env_spawn(r->host->env, &m->job, ENV_JOB_READ, look_work, on_looked);
}

/* ---- 2 ---- */

static void look_work(struct env_job *job)
{
    struct mend *m = CONTAINER_OF(job, struct mend, job);
    m->result = rlog_mend_look(&m->log);
    if (m->result == STATUS_OK && m->members.n == 0)
        (void)rlog_last_configuration(job->env, m->log.folder, &m->configuration);
}

static void take_members(struct mend *m)
{
    if (m->configuration != NULL &&
        configuration_decode(buf_slice(m->configuration), &m->members) != STATUS_OK)
        m->members.n = 0;
    buf_unref(m->configuration);
    m->configuration = NULL;
}

/* What was done so far; false: nothing. */
static bool tell_mended(struct mend *m)
{
    struct replica *r = m->replica;
    uint64_t entries_n = m->log.entries_n, records_n = m->log.records_n;
    rlog_mend_close(&m->log);
    m->log.entries_n = m->log.records_n = 0;
    if (entries_n + records_n == 0) return false;
    r->host->entries_mended += entries_n;
    TRACE_WARN(r->host->env->trace,
               "corruption repaired replica=%s entries=%" PRIu64 " index_records=%" PRIu64
               " last_index=%" PRIu64,
               r->name, entries_n, records_n, m->log.where.from - 1);
    return true;
}

/* Nothing there is damaged any more. */
static void finish(struct mend *m)
{
    struct replica *r = m->replica;
    bool is_better = tell_mended(m) || has_stayed(&m->now);
    m->now = (struct damage){ .where = { 0, 0 } };
    mark(m);
    if (is_better) {
        m->rests = 0;
        enter(m, MEND_IDLE);
    } else {
        rest_longer(m); /* whoever meets it again does not make us look at every meeting */
    }
    if (r->state == REPLICA_FAULTY && r->problem_why == STATUS_FAULTY) replica_open_again(r);
}

/* Others may have whole what is damaged here. If they do not, it comes back, and stays until somebody
 * reads those bytes again. */
static void hand_over(struct mend *m)
{
    if (m->is_met) replica_step_aside(m->replica);
    m->is_met = false;
}

/* It stays for now, and is shown with the replica. True: that was not said yet. */
static bool stay(struct mend *m, const struct err *why)
{
    struct damage d = { { m->log.where.from, m->now.where.end }, *why };
    m->old_ones_first = !waiting_add(m, &d);
    bool is_news = !m->old_ones_first && strcmp(m->now.problem.text, why->text) != 0;
    m->now = (struct damage){ .where = { 0, 0 } };
    mark(m);
    tell_mended(m);
    hand_over(m);
    rest_longer(m);
    return is_news;
}

static void cannot(struct mend *m)
{
    struct replica *r = m->replica;
    if (m->log.err.text[0] == '\0') err_set(&m->log.err, "entry %" PRIu64, m->log.where.from);
    if (stay(m, &m->log.err))
        TRACE_ERROR(r->host->env->trace, "corruption cannot be repaired replica=%s detail=\"%s\"",
                    r->name, m->log.err.text);
}

/* The disk does not take what is written there. */
static void give_up(struct mend *m)
{
    m->is_given_up = true;
    cannot(m);
}

/* It went with retention or a compaction since it was met, and not for good. */
static bool is_no_more(const struct mend *m)
{
    const struct rlog *log = m->replica->log;
    return m->result == STATUS_OUT_OF_RANGE && log != NULL && !rlog_has(log, m->log.where.from);
}

static void ask_next(struct mend *m);

static void on_looked(struct env_job *job)
{
    struct mend *m = CONTAINER_OF(job, struct mend, job);
    struct replica *r = m->replica;
    take_members(m);
    if (!may_go_on(r)) {
        enter(m, MEND_IDLE);
    } else if (m->result == STATUS_OK) {
        m->asked = 0;
        m->by_offset = m->log.wanted.is_compacted;
        ask_next(m);
    } else if (m->result == STATUS_NOT_FOUND || is_no_more(m)) {
        finish(m);
    } else if (m->result == STATUS_BUSY) {
        enter(m, MEND_IDLE);
        replica_fail(r, STATUS_FAULTY, "%s", m->log.err.text); /* it closes, is mended, opens */
    } else if (m->result == STATUS_IO) {
        give_up(m);
    } else if (m->result == STATUS_FAULTY || m->result == STATUS_OUT_OF_RANGE) {
        cannot(m);
    } else {
        rest_longer(m); /* no descriptor, no room */
    }
    replica_child_end(r);
}

/* ---- 3 ---- */

static const struct member *next_member(struct mend *m)
{
    const struct replica *r = m->replica;
    while (m->asked < m->members.n + r->spec.known_n) {
        size_t i = m->asked++;
        bool is_member = i < m->members.n;
        const struct member *to =
            is_member ? &m->members.members[i] : &r->spec.known[i - m->members.n];
        bool was_asked = !is_member && configuration_find(&m->members, to->replica_id) != NULL;
        if (!was_asked && to->node_id != r->host->options.self.node_id) return to;
    }
    return NULL;
}

static void nobody_has_it(struct mend *m)
{
    static const char nobody[] = "no other replica could supply";
    struct replica *r = m->replica;
    uint64_t index = m->log.wanted.index;
    struct err why;
    if (r->state == REPLICA_FAULTY && r->problem != NULL && strstr(r->problem, nobody) == NULL) {
        err_set(&why, "%s; %s entry %" PRIu64, r->problem, nobody, index);
        replica_set_problem(r, r->fault, why.text);
    }
    err_set(&why,
            "entry %" PRIu64 " is corrupt, and %s it; consumers can continue from offset %" PRIu64,
            index, nobody, m->log.wanted.offset_end);
    if (stay(m, &why))
        TRACE_ERROR(
            r->host->env->trace,
            "no other replica could supply a corrupt entry, will retry replica=%s index=%" PRIu64,
            r->name, index);
}

static void ask_next(struct mend *m)
{
    struct replica *r = m->replica;
    const struct member *to = r->host->options.ask == NULL ? NULL : next_member(m);
    if (to == NULL && !m->by_offset) {
        m->by_offset = true;
        m->asked = 0;
        ask_next(m);
        return;
    }
    if (to == NULL) {
        nobody_has_it(m);
        return;
    }
    read_entries_request_init(&m->request);
    m->request.raft_group = r->key.raft_group;
    m->request.from_replica_id = r->key.replica_id;
    m->request.to_replica_id = to->replica_id;
    m->request.wants_entry = true;
    m->request.first_index = m->log.wanted.index;
    m->request.entry_term = m->log.wanted.term;
    m->request.entry_length_bytes = m->log.wanted.length_bytes;
    m->request.entry_crc = m->log.wanted.batch_crc;
    m->request.entry_is_compacted = m->by_offset;
    if (m->by_offset) m->request.entry_offset = m->log.wanted.offset;
    m->ask =
        (struct host_ask){ .to = { .node_id = to->node_id, .role = r->host->options.self.role },
                           .request = &m->request,
                           .timeout_ms = ASK_MS,
                           .cb = on_answer };
    enter(m, MEND_ASKING);
    replica_child_begin(r);
    r->host->options.ask(r->host->options.owner, &m->ask);
}

static void on_answer(struct host_ask *a, enum status result,
                      const struct read_entries_response *answer)
{
    struct mend *m = CONTAINER_OF(a, struct mend, ask);
    struct replica *r = m->replica;
    enum status s = result == STATUS_OK ? status_of_code(answer->error_code) : result;
    if (!may_go_on(r)) {
        enter(m, MEND_IDLE);
    } else if (s == STATUS_OK && answer->entries.n == 1) {
        m->batch =
            buf_copy(r->host->options.account, records_piece(&answer->entries.at[0].records).slice);
        enter(m, MEND_WRITING);
        replica_child_begin(r);
        env_spawn(r->host->env, &m->job, ENV_JOB_OTHER, write_work, on_written);
    } else {
        ask_next(m);
    }
    replica_child_end(r);
}

/* ---- 4 ---- */

static void write_work(struct env_job *job)
{
    struct mend *m = CONTAINER_OF(job, struct mend, job);
    m->result = rlog_mend_take(&m->log, buf_slice(m->batch));
}

static void on_written(struct env_job *job)
{
    struct mend *m = CONTAINER_OF(job, struct mend, job);
    struct replica *r = m->replica;
    buf_unref(m->batch);
    m->batch = NULL;
    if (m->result == STATUS_OK) m->now.where.from = m->log.where.from;
    if (m->result == STATUS_OK || !may_go_on(r))
        enter(m, MEND_IDLE);
    else if (m->result == STATUS_CORRUPT)
        ask_next(m);
    else if (m->result == STATUS_IO)
        give_up(m);
    else
        rest_longer(m);
    replica_child_end(r); /* wakes it: what is left of the range comes next */
}

/* ---- the end ---- */

void mend_stop(struct replica *r)
{
    struct mend *m = r->mend;
    if (m == NULL) return;
    if (m->stage == MEND_ASKING) r->host->options.ask_cancel(r->host->options.owner, &m->ask);
    if (m->stage != MEND_RESTING) return;
    env_timer_stop(r->host->env, &m->timer);
    enter(m, MEND_IDLE);
}

void mend_dispose(struct replica *r)
{
    struct mend *m = r->mend;
    if (m == NULL) return;
    enter(m, MEND_IDLE);
    buf_unref(m->configuration);
    buf_unref(m->batch);
    rlog_mend_close(&m->log);
    free(m);
    r->mend = NULL;
}
