/* A replica that is far behind copies the log while it keeps voting with its old one.
 *
 * 1 install_hold   a leader's InstallSnapshot is held, never stepped: libraft would drop its log at
 *                  once and refuse all votes until the end
 * 2 on_facts       where the leader's log begins and the copy ends; what of ours stays (the common
 *                  prefix, found by terms)                    ours contradicts: two histories, stop
 *                  a leader that has compacted refuses who does not say that it takes that: asked again
 * 3 on_entries     chunk by chunk into incoming/, checked;    no answer: on from there with the next
 *                  what compaction left of older ones first   InstallSnapshot, which comes each tick;
 *                                                             another leader, any other failure: anew
 *                                                             (no room, damage: ever more rarely)
 * 4 on_state       the machine's state at the end
 * 5 install_adopt  log closed, everything synced, `adopt` durable (the point of no return), opened
 *                  again and started as after any restart
 *
 * Step 5 is a restart, not RAFT_RECEIVE with RAFT_PERSISTED_SNAPSHOT: the same path then serves a
 * crash between any two of its steps. What was copied is committed, so it may be adopted whoever
 * leads by then; the leader's next heartbeat finds its anchor in our log and goes on from there. */
#include "common/raft/install.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/raft/install_private.h"
#include "proto/status_code.h"

/* Where a broker takes the place of another, all its replicas are far behind at one moment. With all of
 * them asking, each answer would wait behind those of the others for longer than ASK_MS, and nobody would ever
 * come to an end. Some of those places are for voters alone: a commit may wait for one, and for no stand-by. */
enum { ASK_MS = 10000, PAUSE_MS = 500, COPIES_MAX = 8, COPIES_OF_VOTERS = 2 };
/* A try that ends for lack of room has filled the disk for everybody there, and its lease holds the leader's
 * log: the next one comes when there is more room, or after a pause that doubles up to 17 minutes. */
enum { DOUBLINGS_MAX = 11, MORE_BYTES = MIB(32) };
/* So does a leader that finds no room for its machine's state, and when it has some it tells nobody. */
enum { LEADER_FULL_MS = 10000 };
/* After so many tries without room, beside an own log of which nothing would stay, it asks to be replaced. */
enum { FULLS_TOLD = 5 };

static void on_local_answer(struct host_answer *answer,
                            const struct read_entries_response *response);
static void on_facts(struct host_ask *a, enum status result,
                     const struct read_entries_response *answer);
static void on_entries(struct host_ask *a, enum status result,
                       const struct read_entries_response *answer);
static void entries_work(struct env_job *job);
static void on_entries_written(struct env_job *job);
static void ask_next(struct install *in);
static void on_state(struct host_ask *a, enum status result,
                     const struct read_entries_response *answer);
static void state_work(struct env_job *job);
static void on_state_written(struct env_job *job);
static void adopt_work(struct env_job *job);
static void on_adopted(struct env_job *job);

/* ---- life ---- */

static void entries_free(struct install *in)
{
    for (size_t i = 0; i < in->entries_n; i++) buf_unref(in->entries[i].piece.buf);
    free(in->entries);
    in->entries = NULL;
    in->entries_n = 0;
    buf_unref(in->chunk.buf);
    in->chunk = (struct piece){ .buf = NULL };
}

/* What was copied is given up; the next InstallSnapshot begins anew. */
static void reset(struct install *in)
{
    ASSERT(!in->is_asking && !in->job_runs);
    entries_free(in);
    install_free_facts(in);
    if (in->incoming != NULL) rlog_incoming_close(in->incoming);
    in->incoming = NULL;
    if (in->stage != INSTALL_IDLE) in->replica->host->copies--;
    in->stage = INSTALL_IDLE;
    in->lease = 0;
    in->next_index = in->state_position = 0;
    in->received_bytes = in->throttled_until_ms = 0;
    in->has_state = in->chunk_is_last = false;
    in->err.text[0] = '\0';
}

static void job_start(struct install *in, void (*work)(struct env_job *job),
                      void (*done)(struct env_job *job))
{
    in->job_runs = true;
    replica_child_begin(in->replica);
    env_spawn(in->replica->host->env, &in->job, ENV_JOB_OTHER, work, done);
}

static void forget_work(struct env_job *job)
{
    struct install *in = CONTAINER_OF(job, struct install, job);
    rlog_incoming_forget(in->incoming);
    in->incoming = NULL;
}

static void on_forgotten(struct env_job *job)
{
    struct install *in = CONTAINER_OF(job, struct install, job);
    in->job_runs = false;
    reset(in);
    replica_child_end(in->replica);
}

static void give_up(struct install *in, const char *why)
{
    struct replica *r = in->replica;
    TRACE_WARN(r->host->env->trace,
               "snapshot transfer abandoned replica=%s source_replica=%" PRIu64 " reason=\"%s\"",
               r->name, in->leader, why);
    in->pause_ends_ms = env_now_ms(r->host->env) + PAUSE_MS;
    if (in->incoming == NULL) {
        reset(in);
        return;
    }
    in->stage = INSTALL_GIVEN_UP;
    job_start(in, forget_work, on_forgotten);
}

static void interruption_ends(struct install *in)
{
    if (!in->is_interrupted) return;
    in->is_interrupted = false;
    in->replica->host->copies_interrupted--;
    env_timer_stop(in->replica->host->env, &in->lease_timer);
}

static void on_lease_over(struct env_timer *t)
{
    struct install *in = CONTAINER_OF(t, struct install, lease_timer);
    interruption_ends(in);
    give_up(in, "no leader resumed it after the interruption");
}

/* What is here stays: a copy that takes longer than a link lasts would else never end. */
static void interrupt(struct install *in, enum status why)
{
    struct replica *r = in->replica;
    TRACE_WARN(r->host->env->trace,
               "snapshot transfer interrupted replica=%s source_replica=%" PRIu64 " reason=\"%s\"",
               r->name, in->leader, status_text(why));
    in->is_interrupted = true;
    r->host->copies_interrupted++;
    in->pause_ends_ms = env_now_ms(r->host->env) + PAUSE_MS;
    env_timer_start(r->host->env, &in->lease_timer, LEASE_IDLE_MS, on_lease_over);
}

static void go_on(struct install *in, uint64_t leader)
{
    if (leader == in->leader && env_now_ms(in->replica->host->env) < in->pause_ends_ms) return;
    interruption_ends(in);
    if (leader == in->leader)
        ask_next(in);
    else
        give_up(in, "the leader changed");
}

void install_stop(struct replica *r)
{
    struct install *in = r->install;
    if (in == NULL) return;
    interruption_ends(in);
    env_timer_stop(r->host->env, &in->throttle_timer);
    if (in->is_asking && in->is_local) {
        host_answer_forget(&in->answer);
        in->is_asking = false;
        replica_child_end(r);
    }
    if (in->is_asking)
        r->host->options.ask_cancel(r->host->options.owner, &in->ask);
    else if (!in->job_runs)
        reset(in);
}

void install_dispose(struct replica *r)
{
    struct install *in = r->install;
    if (in == NULL) return;
    in->is_asking = in->job_runs = false;
    reset(in);
    free(in);
    r->install = NULL;
}

bool install_is_running(const struct replica *r)
{
    return r->install != NULL && r->install->stage != INSTALL_IDLE;
}

uint64_t install_received_bytes(const struct replica *r)
{
    return r->install != NULL ? r->install->received_bytes : 0;
}

/* ---- throttling ---- */

static void count_chunk(struct install *in, const struct read_entries_response *chunk)
{
    struct replica *r = in->replica;
    uint32_t pause_ms = throttle_charge(r, THROTTLE_RECEIVE, r->key.replica_id, chunk);
    if (chunk->pause_ms > pause_ms) pause_ms = chunk->pause_ms;
    if (pause_ms > THROTTLE_PAUSE_MAX_MS) pause_ms = THROTTLE_PAUSE_MAX_MS;
    in->throttled_until_ms = env_now_ms(r->host->env) + pause_ms;
    in->throttle_resets = r->host->throttle.resets;
    in->received_bytes += throttle_bytes_of(chunk);
}

static void ask_next_throttled(struct install *in);

static void on_throttle_timer(struct env_timer *t)
{
    struct install *in = CONTAINER_OF(t, struct install, throttle_timer);
    if (in->throttle_resets != in->replica->host->throttle.resets) in->throttled_until_ms = 0;
    ask_next_throttled(in);
}

/* The pause also follows the last chunk, or many small logs would not be limited at all. It ends
 * early if the limits may have changed. */
static void ask_next_throttled(struct install *in)
{
    struct env *env = in->replica->host->env;
    uint64_t now_ms = env_now_ms(env);
    if (in->throttled_until_ms <= now_ms) {
        ask_next(in);
        return;
    }
    uint64_t pause_ms = in->throttled_until_ms - now_ms;
    env_timer_start(env, &in->throttle_timer, pause_ms < PAUSE_MS ? pause_ms : PAUSE_MS,
                    on_throttle_timer);
}

/* ---- asking ---- */

static void ask(struct install *in, void (*cb)(struct host_ask *a, enum status result,
                                               const struct read_entries_response *answer))
{
    struct replica *r = in->replica;
    in->request.raft_group = r->key.raft_group;
    in->request.from_replica_id = r->key.replica_id;
    in->request.to_replica_id = in->leader;
    in->request.lease = in->lease;
    in->ask = (struct host_ask){ .to = { .node_id = replica_node_of(r, in->leader),
                                         .role = r->host->options.self.role },
                                 .request = &in->request,
                                 .timeout_ms = ASK_MS,
                                 .cb = cb };
    in->is_asking = true;
    in->is_local = in->ask.to.node_id == r->host->options.self.node_id;
    replica_child_begin(r);
    if (in->is_local) {
        in->answer = (struct host_answer){ .cb = on_local_answer };
        host_read_entries(r->host, in->ask.to, &in->request, &in->answer);
    } else {
        r->host->options.ask(r->host->options.owner, &in->ask);
    }
}

static void on_local_answer(struct host_answer *answer,
                            const struct read_entries_response *response)
{
    struct install *in = CONTAINER_OF(answer, struct install, answer);
    in->ask.cb(&in->ask, STATUS_OK, response);
}

/* When the pause after one more such failure is over. */
static uint64_t pause_doubled(struct host *h, uint32_t *failures)
{
    uint64_t ms = (uint64_t)PAUSE_MS << *failures;
    if (*failures < DOUBLINGS_MAX) ++*failures;
    return env_now_ms(h->env) + ms / 2 + rng_below(&h->rng, ms / 2 + 1);
}

/* Most is mended before the next try: only what is met again makes it wait longer. */
static void meets_damage(struct install *in)
{
    uint64_t at = in->is_compacted ? in->compacted_offset : in->next_index;
    if (at != in->damage_at) in->damages = 0;
    in->damage_at = at;
    in->damage_ends_ms = pause_doubled(in->replica->host, &in->damages);
}

/* The copy is not to go on now: the replica closes, or the answer is none. */
static bool answer_fails(struct install *in, enum status result,
                         const struct read_entries_response *answer)
{
    in->is_asking = false;
    enum status s = result == STATUS_OK ? status_of_code(answer->error_code) : result;
    if (in->replica->reopen != REOPEN_NOT) s = STATUS_CANCELED;
    if (s == STATUS_OK) return false;
    /* BUSY: with a question that we took for lost */
    if (in->lease != 0 && s != STATUS_CANCELED && (result != STATUS_OK || s == STATUS_BUSY)) {
        interrupt(in, s);
        return true;
    }
    if (s == STATUS_FAULTY) meets_damage(in);
    give_up(in, status_text(s));
    if (s == STATUS_DISK_FULL)
        in->pause_ends_ms = env_now_ms(in->replica->host->env) + LEADER_FULL_MS;
    return true;
}

static void no_room(struct install *in)
{
    in->full_ends_ms = pause_doubled(in->replica->host, &in->fulls);
    in->useless_below = in->adoption.keep_to == 0 ? in->adoption.base_index : 0;
}

const char *install_problem(const struct replica *r)
{
    const struct install *in = r->install;
    struct rlog_facts log;
    if (in == NULL || in->fulls < FULLS_TOLD || r->log == NULL) return NULL;
    rlog_facts(r->log, &log);
    bool is_in_the_way = log.offset_end > log.offset_base && log.last_index < in->useless_below;
    return is_in_the_way
               ? "its log is too old to catch up from, and the disk has no space for a snapshot beside it"
               : NULL;
}

static bool may_find_room(struct install *in)
{
    struct host *h = in->replica->host;
    struct env_disk disk;
    uint64_t now_ms = env_now_ms(h->env);
    if (env_path_disk(h->env, in->replica->spec.folder, &disk) != STATUS_OK) return true;
    if (now_ms < in->full_ends_ms && disk.free_bytes < in->free_bytes + MORE_BYTES) {
        in->pause_ends_ms = now_ms + PAUSE_MS;
        return false;
    }
    in->free_bytes = disk.free_bytes;
    return true;
}

/* The leader of one that is interrupted may be gone for good, so others begin; and if it is not, both go on. */
static bool has_its_turn(struct install *in)
{
    const struct replica *r = in->replica;
    const struct host *h = r->host;
    const struct member *self = configuration_find(replica_configuration(r), r->key.replica_id);
    bool is_voter = self != NULL && self->role == MEMBER_VOTER;
    uint32_t max = is_voter ? COPIES_MAX : COPIES_MAX - COPIES_OF_VOTERS;
    bool waits = h->copies - h->copies_interrupted >= max || h->copies >= max + COPIES_MAX;
    if (waits && !in->is_waiting)
        TRACE_INFO(h->env->trace, "snapshot transfer queued replica=%s active_transfers=%u",
                   r->name, h->copies);
    in->is_waiting = waits;
    return !waits;
}

void install_hold(struct replica *r, const struct raft_message *m)
{
    if (r->host->options.ask == NULL) return;
    if (r->install == NULL) {
        r->install = calloc(1, sizeof *r->install);
        ASSERT(r->install != NULL);
        r->install->replica = r;
    }
    struct install *in = r->install;
    if (in->is_interrupted) {
        go_on(in, m->server_id);
        return;
    }
    if (m->server_id == in->leader && env_now_ms(r->host->env) < in->damage_ends_ms) return;
    if (in->stage != INSTALL_IDLE || env_now_ms(r->host->env) < in->pause_ends_ms ||
        !has_its_turn(in) || !may_find_room(in))
        return; /* it comes again with every tick */
    TRACE_INFO(r->host->env->trace,
               "snapshot transfer started replica=%s source_replica=%llu snapshot_index=%llu",
               r->name, m->server_id, m->install_snapshot.last_index);
    in->leader = m->server_id;
    in->damage_ends_ms = 0;
    r->host->copies++;
    in->stage = INSTALL_FACTS;
    read_entries_request_init(&in->request);
    in->request.wants_facts = true;
    ask(in, on_facts);
}

/* ---- 2 facts ---- */

/* It has compacted, and was not told that we know of such. */
static bool is_asked_again(struct install *in, enum status result,
                           const struct read_entries_response *answer)
{
    if (result != STATUS_OK || in->request.takes_compacted || in->replica->reopen != REOPEN_NOT ||
        status_of_code(answer->error_code) != STATUS_UNSUPPORTED_VERSION)
        return false;
    in->request.takes_compacted = true;
    ask(in, on_facts);
    return true;
}

static void on_facts(struct host_ask *a, enum status result,
                     const struct read_entries_response *answer)
{
    struct install *in = CONTAINER_OF(a, struct install, ask);
    struct replica *r = in->replica;
    if (is_asked_again(in, result, answer)) {
        replica_child_end(r);
        return;
    }
    if (!answer_fails(in, result, answer)) {
        in->lease = answer->lease;
        const char *why = answer->facts == NULL ? "the leader sent no snapshot metadata"
                                                : install_take_facts(in, answer->facts);
        if (why != NULL)
            give_up(in, why);
        else
            ask_next(in);
    }
    replica_child_end(r);
}

/* ---- 3 entries ---- */

/* Or had it, and has dropped it since. */
static bool have_it_all(const struct install *in)
{
    const struct rlog_checkpoint *x = &in->adoption.checkpoint;
    struct rlog_facts log;
    rlog_facts(in->replica->log, &log);
    return log.base_index >= x->index || rlog_term(in->replica->log, x->index) == x->term;
}

static void ask_next(struct install *in)
{
    int32_t bytes_max =
        (int32_t)throttle_chunk_bytes(in->replica, THROTTLE_RECEIVE, in->replica->key.replica_id,
                                      LIMIT_APPEND_BYTES);
    read_entries_request_init(&in->request);
    if (have_it_all(in)) { /* another leader fed us meanwhile */
        give_up(in, "the replica caught up during the transfer");
        return;
    }
    in->is_compacted = in->compacted_offset < in->adoption.base_offset && in->adoption.keep_to == 0;
    if (in->is_compacted) {
        in->stage = INSTALL_ENTRIES;
        in->request.wants_compacted = true;
        in->request.compacted_offset = in->compacted_offset;
        in->request.bytes_max = bytes_max;
        ask(in, on_entries);
    } else if (in->next_index <= in->adoption.checkpoint.index) {
        in->stage = INSTALL_ENTRIES;
        in->request.first_index = in->next_index;
        in->request.to_index = in->adoption.checkpoint.index;
        in->request.bytes_max = bytes_max;
        ask(in, on_entries);
    } else if (in->incoming == NULL) {
        job_start(in, entries_work, on_entries_written); /* there is none: only make incoming/ */
    } else if (in->has_state) {
        in->stage = INSTALL_STATE;
        in->request.wants_state = true;
        in->request.state_position = in->state_position;
        ask(in, on_state);
    } else {
        in->stage = INSTALL_READY;
        replica_reopen(in->replica, REOPEN_ADOPTED);
    }
}

static bool take_entry(struct install *in, const struct read_entries_entry *from)
{
    struct entry *e = &in->entries[in->entries_n];
    struct slice payload;
    struct piece bytes = records_piece(&from->records);
    uint64_t index = in->is_compacted ? from->index : in->next_index + in->entries_n;
    if (from->index != index || index > in->adoption.checkpoint.index || bytes.slice.n == 0 ||
        entry_from_batch(bytes, index, from->term, from->type, e, &payload) != STATUS_OK)
        return false;
    if (bytes.buf == NULL) {
        bytes.buf = buf_copy(in->replica->host->options.account, bytes.slice);
        bytes.slice = buf_slice(bytes.buf);
    } else {
        buf_ref(bytes.buf);
    }
    e->piece = bytes;
    in->entries_n++;
    return true;
}

static bool take_entries(struct install *in, const struct read_entries_entry_array *from)
{
    in->entries = calloc(from->n + 1, sizeof *in->entries);
    ASSERT(in->entries != NULL);
    for (uint32_t i = 0; i < from->n; i++)
        if (!take_entry(in, &from->at[i])) return false;
    return from->n > 0;
}

static void on_entries(struct host_ask *a, enum status result,
                       const struct read_entries_response *answer)
{
    struct install *in = CONTAINER_OF(a, struct install, ask);
    struct replica *r = in->replica;
    if (!answer_fails(in, result, answer)) {
        count_chunk(in, answer);
        if (take_entries(in, &answer->entries))
            job_start(in, entries_work, on_entries_written);
        else
            give_up(in, "the leader sent unexpected or corrupt entries");
    }
    replica_child_end(r);
}

static void entries_work(struct env_job *job)
{
    struct install *in = CONTAINER_OF(job, struct install, job);
    struct replica *r = in->replica;
    /* the last bytes are for those who only want to write a little */
    in->job_status = replica_has_room(r) ? STATUS_OK : STATUS_DISK_FULL;
    if (in->incoming == NULL && in->job_status == STATUS_OK) {
        if (in->entries_n > 0 && !in->is_compacted)
            in->adoption.base_offset = in->adoption.compacted_offset = in->entries[0].offset;
        in->job_status = rlog_incoming_open(r->host->env, r->spec.folder, &r->spec.id,
                                            &in->adoption, &in->incoming, &in->err);
    }
    if (in->job_status != STATUS_OK || in->entries_n == 0) return;
    in->job_status = (in->is_compacted ? rlog_incoming_compacted
                                       : rlog_incoming_append)(in->incoming, in->entries,
                                                               in->entries_n, &in->err);
}

/* True: go on. */
static bool written(struct install *in)
{
    in->job_runs = false;
    if (in->job_status == STATUS_DISK_FULL) no_room(in);
    if (in->job_status != STATUS_OK)
        give_up(in, in->err.text[0] != '\0' ? in->err.text : status_text(in->job_status));
    else if (in->replica->reopen != REOPEN_NOT)
        give_up(in, "the replica is closing");
    return in->stage != INSTALL_IDLE && in->stage != INSTALL_GIVEN_UP;
}

static void on_entries_written(struct env_job *job)
{
    struct install *in = CONTAINER_OF(job, struct install, job);
    struct replica *r = in->replica;
    if (written(in)) {
        if (in->is_compacted)
            in->compacted_offset = entry_offset_end(&in->entries[in->entries_n - 1]);
        else
            in->next_index += in->entries_n;
        entries_free(in);
        ask_next_throttled(in);
    }
    replica_child_end(r);
}

/* ---- 4 state ---- */

static bool take_chunk(struct install *in, const struct read_entries_state_chunk *from)
{
    struct piece bytes = records_piece(&from->bytes);
    if (from->position != in->state_position ||
        crc32c(0, bytes.slice.at, bytes.slice.n) != from->crc ||
        (bytes.slice.n == 0 && !from->is_last))
        return false;
    in->chunk.buf = buf_copy(in->replica->host->options.account, bytes.slice);
    in->chunk.slice = buf_slice(in->chunk.buf);
    in->chunk_is_last = from->is_last;
    return true;
}

static void on_state(struct host_ask *a, enum status result,
                     const struct read_entries_response *answer)
{
    struct install *in = CONTAINER_OF(a, struct install, ask);
    struct replica *r = in->replica;
    if (!answer_fails(in, result, answer)) {
        count_chunk(in, answer);
        if (answer->state != NULL && take_chunk(in, answer->state))
            job_start(in, state_work, on_state_written);
        else
            give_up(in, "the leader sent an unexpected or corrupt chunk of the state file");
    }
    replica_child_end(r);
}

static void state_work(struct env_job *job)
{
    struct install *in = CONTAINER_OF(job, struct install, job);
    in->job_status =
        rlog_incoming_state(in->incoming, in->chunk.slice, in->state_position, &in->err);
}

static void on_state_written(struct env_job *job)
{
    struct install *in = CONTAINER_OF(job, struct install, job);
    struct replica *r = in->replica;
    if (written(in)) {
        in->state_position += in->chunk.slice.n;
        in->has_state = !in->chunk_is_last;
        entries_free(in);
        ask_next_throttled(in);
    }
    replica_child_end(r);
}

/* ---- 5 adoption ---- */

void install_adopt(struct replica *r)
{
    struct install *in = r->install;
    ASSERT(in != NULL && in->stage == INSTALL_READY && r->log == NULL);
    job_start(in, adopt_work, on_adopted);
}

static void adopt_work(struct env_job *job)
{
    struct install *in = CONTAINER_OF(job, struct install, job);
    in->job_status = rlog_incoming_adopt(in->incoming, &in->adoption, &in->err);
}

static void on_adopted(struct env_job *job)
{
    struct install *in = CONTAINER_OF(job, struct install, job);
    struct replica *r = in->replica;
    in->job_runs = false;
    if (in->job_status == STATUS_OK) {
        TRACE_INFO(r->host->env->trace, "snapshot transfer finished replica=%s index=%" PRIu64,
                   r->name, in->adoption.checkpoint.index);
        /* P2: a full disk may have cost the end of the log, and a leader that does not serve yet may have
         * applied less than we. Else the machine begins from the state that came with the copy. */
        if (in->adoption.checkpoint.index > r->applied_index) r->machine_has_state = false;
        in->fulls = in->damages = 0;
        reset(in);
    } else {
        if (in->job_status == STATUS_DISK_FULL) no_room(in);
        give_up(in, in->err.text); /* the old log is whole */
    }
    if (r->reopen == REOPEN_ADOPTED) r->reopen = REOPEN_NOW;
    replica_child_end(r);
}
