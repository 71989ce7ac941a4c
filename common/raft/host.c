/* A loop turn                                            and what could go wrong
 * 1 host_receive, completions   events into mailboxes      a full mailbox drops: raft sends again
 * 2 turn_run                    step dirty replicas       a promise: the replica waits, others go on
 *                                                          after TURN_US: the rest, next turn
 * 3 (rlog)                      dirty logs are handed to the group commit at the turn's end
 * 4 peers_flush                 one frame a link          a full link: descriptors wait, merged
 *
 * Time: followers and candidates stand in one heap by raft_timeout, re-armed after every step.
 * Leaders are driven by the tick alone: libraft demotes every peer that was not heard between two of
 * its timeouts, so driving it exactly would put pipelines back to probing at every beat. */
#include "common/raft/host.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/raft/commit_marks.h"
#include "common/raft/host_metrics.h"
#include "common/raft/host_private.h"
#include "common/raft/host_restore.h"
#include "common/raft/replica_private.h"
#include "common/raft/scrub.h"

/* Where nobody leads for certain: long enough for a vote over a local network, short enough that the
 * gap is a tenth of a second. */
enum { HINT_ELECTION_MS = 50 };
/* After so long a turn sends its frames and leaves the other replicas to the next one, so that peers
 * hear this process however much it has to do. */
enum { TURN_US = 50000, RUNS_PER_CLOCK_READ = 16 };
/* Turns until the frames that waited through a stall are read: a turn reads each socket once, and a
 * socket holds more than one read. */
enum { STALL_TURNS = 3 };
enum { LAG_MAX_DEFAULT_MS = 30000 };
/* Their heartbeats and the responses take about a tenth of a tick. */
enum { LEADERS_PER_TICK = 500 };

/* Every message looks up its replica, and each step along a chain misses the cache. */
#undef HASH_BKT_CAPACITY_THRESH
#define HASH_BKT_CAPACITY_THRESH 5U

/* So much is read and applied again after a kill, before all that is hosted here serves: 5 s of the loop's
 * time, and 16 of a fast disk's. Of thousands of replicas each is far below what makes its own due. */
static const struct unsaved unsaved_max = { .bytes = MIB(16384), .entries = 1 << 24 };

static void on_deadline(struct env_timer *t);
static void await_tick(struct host *h);
static void on_tick(struct env_timer *t);
static void on_turn(struct env_deferred *d);
static void on_stall_turn(struct env_timer *t);
static void run_tick(struct host *h);
static void on_hint_end(struct env_timer *t);

/* ---- life ---- */

enum status host_new(const struct host_options *o, struct host **out, struct err *err)
{
    if (!guard_library_is_known()) {
        err_set(err, "unsupported libraft version: Flotilla depends on the memory ownership "
                     "and replication behaviour of 0.22.1. Install libraft 0.22.1.");
        return STATUS_UNSUPPORTED_VERSION;
    }
    struct host *h = calloc(1, sizeof *h);
    ASSERT(h != NULL);
    h->options = *o;
    h->env = o->env;
    list_init(&h->dirty);
    list_init(&h->routine);
    list_init(&h->hinted);
    campaign_queue_init(&h->campaigns);
    list_init(&h->leaders);
    list_init(&h->ticking);
    list_init(&h->active);
    list_init(&h->hungry);
    list_init(&h->closed);
    deadlines_init(&h->deadlines);
    frame_init(&h->frame);
    h->unsaved_max = unsaved_max;
    h->leaders_per_tick = LEADERS_PER_TICK;
    h->lag_max_ms = LAG_MAX_DEFAULT_MS;
    env_random(h->env, &h->rng, sizeof h->rng);
    struct rng pulse_rng = h->rng;
    h->first_pulse = rng_next(&pulse_rng) / 2;
    h->shard = (struct rlog_shard){ .env = h->env,
                                    .hard_state = o->hard_state,
                                    .tail = tail_budget_new(o->tail_budget_bytes),
                                    .segment_bytes = o->segment_bytes,
                                    .account = o->account };
    enum status s = group_commit_new(h->env, o->data_folder, o->sync_mode, &h->shard.group_commit);
    if (s != STATUS_OK) {
        err_set(err, "%s: %s", o->data_folder, status_text(s));
        h->shard.hard_state = NULL; /* still the caller's */
        host_free(h);
        return s;
    }
    host_metrics(h, o->metrics);
    h->alive_ms = env_now_ms(h->env);
    await_tick(h);
    host_watch_begin(h);
    h->scrub = scrub_new(h);
    *out = h;
    return STATUS_OK;
}

void host_free(struct host *h)
{
    struct replica *r, *next;
    campaign_queue_clear(&h->campaigns);
    HASH_ITER(hh, h->replicas, r, next)
    replica_dispose(r);
    for (struct list *node; (node = list_pop_front(&h->closed)) != NULL;)
        replica_free_memory(LIST_ENTRY(node, struct replica, dirty));
    scrub_free(h->scrub);
    commit_marks_free(h);
    peers_free(h);
    frame_close(&h->frame);
    mailbox_spares_close(&h->spare_messages);
    free_list_close(&h->spare_outgoing);
    deadlines_close(&h->deadlines);
    if (h->shard.group_commit != NULL) group_commit_free(h->shard.group_commit);
    tail_budget_free(h->shard.tail);
    if (h->shard.hard_state != NULL) hard_state_close(h->shard.hard_state);
    free(h);
}

void host_set_lag_max(struct host *h, uint64_t lag_max_ms)
{
    h->lag_max_ms = lag_max_ms;
}

const struct guard_hits *host_guard_hits(const struct host *h)
{
    return &h->hits;
}

struct scrub_facts host_scrubbed(const struct host *h)
{
    return h->scrubbed;
}

uint64_t host_age(const struct host *h)
{
    return hard_state_age(h->shard.hard_state);
}

struct rlog_shard *host_shard(struct host *h)
{
    return &h->shard;
}

/* ---- replicas ---- */

struct replica *host_find(struct host *h, uint64_t raft_group, uint64_t replica_id)
{
    struct replica_key key = { .raft_group = raft_group, .replica_id = replica_id };
    struct replica *r;
    HASH_FIND(hh, h->replicas, &key, sizeof key, r);
    return r;
}

enum status host_start_replica(struct host *h, const struct replica_spec *spec,
                               struct replica **out)
{
    if (h->is_closing) return STATUS_CLOSED;
    if (host_find(h, spec->id.raft_group, spec->id.replica_id) != NULL) return STATUS_EXISTS;
    struct replica *r = replica_new(h, spec);
    HASH_ADD(hh, h->replicas, key, sizeof r->key, r);
    h->replicas_n++;
    list_push_back(&h->active, &r->active);
    replica_open(r);
    *out = r;
    return STATUS_OK;
}

void host_stop_replica(struct host *h, struct replica *r, struct replica_close *op,
                       void (*cb)(struct replica_close *op))
{
    ASSERT(r->closing == NULL);
    op->cb = cb;
    r->closing = op;
    replica_wake(r);
}

void host_skip_terms(struct host *h)
{
    h->skips_terms = true;
    for (struct replica *r = h->replicas; r != NULL; r = r->hh.next)
        if (r->first_term != 0 && r->term < r->first_term + RESTORE_SKIPPED_TERMS)
            replica_reopen(r, REOPEN_NOW);
}

void host_forget_replica(struct host *h, struct replica *r)
{
    HASH_DEL(h->replicas, r);
    h->replicas_n--;
    checkpoint_forget_applied(r);
    list_remove(&r->dirty);
    list_remove(&r->leading);
    list_remove(&r->ticking);
    list_remove(&r->active);
    list_remove(&r->hungry);
    deadlines_disarm(&h->deadlines, &r->deadline);
}

/* ---- time ---- */

static uint64_t now_ms(const struct host *h)
{
    return env_now_ms(h->env);
}

/* Called wherever time is looked at. A loop that was not seen for long stood still: frames that came
 * meanwhile are read before any timeout counts or any read is answered. */
static void note_alive(struct host *h)
{
    uint64_t now = now_ms(h);
    h->last_stall = stall_latest(h, now);
    if (now - h->alive_ms > h->options.election_timeout_ms / 2) {
        TRACE_WARN(h->env->trace,
                   "event loop stalled, reading pending messages before checking timeouts "
                   "stalled_ms=%" PRIu64,
                   now - h->alive_ms);
        h->stall_turns = STALL_TURNS;
        h->asleep_ms = h->alive_ms;
        h->awake_ms = now;
        env_timer_start(h->env, &h->stall_timer, 0, on_stall_turn);
    }
    h->alive_ms = now;
}

static void on_stall_turn(struct env_timer *t)
{
    struct host *h = CONTAINER_OF(t, struct host, stall_timer);
    h->last_stall = stall_latest(h, now_ms(h));
    h->alive_ms = now_ms(h);
    if (--h->stall_turns > 0) {
        env_timer_start(h->env, &h->stall_timer, 0, on_stall_turn);
        return;
    }
    on_deadline(&h->deadline_timer);
    /* A process that lags may stall before every tick, and would then never send a heartbeat. */
    if (h->lag.sustained_ms > 0) run_tick(h);
}

/* The clock is read afresh: this very turn may be the one that stood still. */
bool host_is_stalled(const struct host *h)
{
    uint64_t clock_ms = env_clock_us(h->env) / 1000;
    return h->stall_turns > 0 || clock_ms - h->alive_ms > h->options.election_timeout_ms / 2;
}

/* Frames are read before the timers that notice a stall. */
uint64_t host_said_ms(const struct host *h)
{
    if (h->stall_turns > 0) return h->asleep_ms;
    uint64_t now = now_ms(h);
    return now - h->alive_ms > h->options.election_timeout_ms / 2 ? h->alive_ms : now;
}

static void arm_deadline_timer(struct host *h)
{
    const struct deadline *first = deadlines_first(&h->deadlines);
    if (first == NULL) {
        env_timer_stop(h->env, &h->deadline_timer);
        return;
    }
    uint64_t now = now_ms(h);
    env_timer_start(h->env, &h->deadline_timer, first->at > now ? first->at - now : 0, on_deadline);
}

/* libraft waits between T and 2T, each replica as chance has it, and a vote needs two who have
 * waited: two thirds of a T are lost. Heartbeats come to all at one time, so a silence of T is noticed
 * by all at one time, and a little chance keeps them from asking for votes at once. A process whose
 * frames come is busy, not silent: then libraft's patience counts. */
uint64_t host_timeout_at(const struct replica *r)
{
    uint64_t at = raft_timeout(&r->raft), silent_at = replica_silent_at(r);
    if (at < replica_votes_until(r)) at = replica_votes_until(r);
    return silent_at != 0 && silent_at < at ? silent_at : at;
}

void host_rearm(struct host *h, struct replica *r)
{
    const struct deadline *before = deadlines_first(&h->deadlines);
    uint64_t before_at = before == NULL ? 0 : before->at;
    if (!r->raft_is_up || replica_is_leader(r) || replica_is_asleep(r)) {
        deadlines_disarm(&h->deadlines, &r->deadline);
    } else {
        uint64_t at = host_timeout_at(r), soon = now_ms(h) + 1;
        r->timeout_ms = at > soon ? at : soon;
        /* Every append postpones the timeout, so the heap is updated only when the old one expires. */
        if (!deadline_is_armed(&r->deadline) || r->timeout_ms < r->deadline.at)
            deadlines_arm(&h->deadlines, &r->deadline, r->timeout_ms);
    }
    const struct deadline *first = deadlines_first(&h->deadlines);
    if (first != before || (first != NULL && first->at != before_at)) arm_deadline_timer(h);
}

/* A grace shrinks with the lag, so it is computed again before its end. */
static uint64_t grace_check_at(const struct replica *r, uint64_t now)
{
    bool may_wait = r->host->knows_of_lag || host_slow_reason(r->host) != SLOW_NONE;
    if (!may_wait || !replica_can_step(r)) return now;
    uint64_t at = campaign_at_ms(r, host_timeout_at(r));
    uint64_t again = now + r->host->options.election_timeout_ms + lag_own_process_grace_ms(r->host);
    return at < again ? at : again;
}

static void on_deadline(struct env_timer *t)
{
    struct host *h = CONTAINER_OF(t, struct host, deadline_timer);
    note_alive(h);
    if (h->stall_turns > 0) return; /* on_stall_turn comes back here */
    uint64_t now = now_ms(h);
    for (struct deadline *d; (d = deadlines_first(&h->deadlines)) != NULL && d->at <= now;) {
        struct replica *r = CONTAINER_OF(d, struct replica, deadline);
        uint64_t at = r->timeout_ms > now ? r->timeout_ms : grace_check_at(r, now);
        if (at > now) {
            deadlines_arm(&h->deadlines, d, at);
            continue;
        }
        deadlines_disarm(&h->deadlines, d);
        r->timeout_is_due = true;
        replica_wake(r);
    }
    arm_deadline_timer(h);
}

/* When thousands of groups wake together, a heartbeat for each in every tick saturates the event
 * loops, and then no group can fall asleep again. Beyond leaders_per_tick, leaders therefore take
 * turns. Each still sends a heartbeat about twice per election timeout. */
static void tick_leaders(struct host *h)
{
    uint32_t wait_max = (h->options.election_timeout_ms / h->options.tick_ms + 1) / 2;
    h->ticks++;
    for (size_t n = 0; !list_is_empty(&h->ticking); n++) {
        struct replica *r = LIST_ENTRY(h->ticking.next, struct replica, ticking);
        uint32_t waited = h->ticks - r->ticked;
        if (waited == 0 || (n >= h->leaders_per_tick && waited < wait_max)) return;
        host_tick_for(h, r, false);
        host_tick_for(h, r, true);
        r->tick_is_due = r->confirms.tick_is_due = true;
        replica_wake_for_heartbeat(r);
    }
}

/* With a very short election timeout, note_alive would take a coarse timer's delay for a stall. */
static void await_tick(struct host *h)
{
    uint64_t tick_ms = h->options.tick_ms;
    if (h->options.election_timeout_ms / 2 >= tick_ms + 2 * (uint64_t)ENV_COARSE_STEP_MS)
        env_timer_start_coarse(h->env, &h->tick_timer, tick_ms, on_tick);
    else
        env_timer_start(h->env, &h->tick_timer, tick_ms, on_tick);
}

static void run_tick(struct host *h)
{
    sleep_on_tick(h);
    tick_leaders(h);
}

static void on_tick(struct env_timer *t)
{
    struct host *h = CONTAINER_OF(t, struct host, tick_timer);
    health_on_tick(h, lag_on_tick(h, t->deadline.at));
    await_tick(h);
    note_alive(h);
    if (h->stall_turns == 0) run_tick(h);
}

void host_lead(struct host *h, struct replica *r, bool leads)
{
    list_remove(&r->leading);
    if (leads) list_push_back(&h->leaders, &r->leading);
    host_tick_for(h, r, leads);
}

void host_tick_for(struct host *h, struct replica *r, bool ticks)
{
    if (!ticks) {
        list_remove(&r->ticking);
    } else if (!list_is_linked(&r->ticking)) {
        r->ticked = h->ticks;
        list_push_back(&h->ticking, &r->ticking);
    }
}

void host_count_leaderships(struct host *h)
{
    for (struct peer *p = h->peers; p != NULL; p = p->hh.next) p->leaderships = 0;
    for (const struct replica *r = h->replicas; r != NULL; r = r->hh.next)
        if (r->leader_node >= 0) peers_get(h, r->leader_node)->leaderships++;
}

/* ---- the phases of a turn ---- */

void host_turn_wanted(struct host *h)
{
    env_defer(h->env, &h->turn, on_turn);
}

/* The two queues take turns, so that neither elections and writes nor heartbeats wait for all of the
 * other kind. */
static struct list *next_to_run(struct host *h, size_t runs)
{
    bool takes_routine = list_is_empty(&h->dirty) || (runs % 2 == 1 && !list_is_empty(&h->routine));
    return list_pop_front(takes_routine ? &h->routine : &h->dirty);
}

static void on_resume(struct env_timer *t)
{
    host_turn_wanted(CONTAINER_OF(t, struct host, resume_timer));
}

static void run_replicas(struct host *h)
{
    uint64_t end_us = 0;
    struct list *node;
    for (size_t runs = 1; (node = next_to_run(h, runs)) != NULL; runs++) {
        replica_run(LIST_ENTRY(node, struct replica, dirty));
        if (runs % RUNS_PER_CLOCK_READ != 0) continue;
        uint64_t clock_us = env_clock_us(h->env);
        if (end_us == 0) end_us = clock_us + TURN_US;
        if (clock_us < end_us || (list_is_empty(&h->dirty) && list_is_empty(&h->routine))) continue;
        env_timer_start(h->env, &h->resume_timer, 0, on_resume);
        return;
    }
}

static void on_turn(struct env_deferred *d)
{
    struct host *h = CONTAINER_OF(d, struct host, turn);
    h->turn_is_running = true;
    if (!env_timer_is_running(&h->resume_timer)) run_replicas(h);
    h->turn_is_running = false;
    peers_flush(h);
}

void host_on_room(struct env_timer *t)
{
    host_turn_wanted(CONTAINER_OF(t, struct host, room_timer));
}

/* ---- frames ---- */

/* Who was away while members changed does not know who leads now, nor does a newcomer: a configuration
 * of ours says nothing of later members (Ongaro, 2014, 4.1). Of a replica that we never heard of the word
 * of its process counts, which has said hello.
 *
 * Accepting only known members would isolate that replica until one of them leads again, or a
 * controller updates it. */
static bool belongs_to(struct replica *r, uint64_t replica_id, int32_t node_id)
{
    int32_t known = replica_node_of(r, replica_id);
    if (known >= 0) return known == node_id;
    size_t at = r->spec.known_n < MEMBERS_MAX ? r->spec.known_n++ : MEMBERS_MAX - 1;
    r->spec.known[at] = (struct member){ .node_id = node_id, .replica_id = replica_id };
    return true;
}

/* `to` lives here, and `from` is no other process's, as far as anybody told us. */
static struct replica *addressee(struct host *h, struct process_id from,
                                 const struct peer_message *m)
{
    struct replica *r = host_find(h, m->raft_group, m->to_replica_id);
    if (r == NULL || !r->raft_is_up || from.role != h->options.self.role) return NULL;
    if (belongs_to(r, m->from_replica_id, from.node_id)) return r;
    guard_hit(&r->guard, GUARD_SENDER_FOREIGN);
    return NULL;
}

/* Questions and answers of confirm.c change nothing that libraft knows: they wait for no step. */
static bool is_about_confirming(struct replica *r, struct process_id from,
                                const struct peer_message *m)
{
    bool asks = m->rpc.kind == PEER_RPC_CONFIRM;
    if (!asks && m->rpc.kind != PEER_RPC_CONFIRM_RESULT) return false;
    if (r != NULL && asks)
        confirms_answer(r, from.node_id, m->from_replica_id, &m->rpc.confirm);
    else if (r != NULL)
        confirms_heard(r, m->from_replica_id, &m->rpc.confirm_result);
    return true;
}

/* Its sender's memory rots, or its disk: the others' messages in that frame are whole. This replica does
 * not hear its leader any more, so that another one leads, who has not got that entry. */
static void drop_damaged(struct host *h, struct replica *r, const struct peer_message *m)
{
    uint64_t behind = m->rpc.append_entries.prev_log_index;
    if (r->damage_met_behind != behind)
        TRACE_WARN(h->env->trace,
                   "dropped an append with corrupt entries replica=%s from=%" PRIu64 " "
                   "prev_index=%" PRIu64,
                   r->name, m->from_replica_id, behind);
    r->damage_met_behind = behind;
    r->damage_met_term = m->rpc.append_entries.term;
}

/* Without memory entries do not wait for their step: they will be sent once more. One message may always wait,
 * or nothing went on. An append without entries does not make up for one whose entries were damaged. */
static bool is_welcome(const struct host *h, const struct replica *r, const struct peer_message *m)
{
    if (m->rpc.kind != PEER_RPC_APPEND_ENTRIES) return true;
    if (m->rpc.append_entries.entries.n == 0)
        return m->rpc.append_entries.term != r->damage_met_term;
    return r->mailbox.n == 0 || h->options.account == NULL || !account_is_short(h->options.account);
}

/* P13: leaders commit with others, so nothing but this holds back what is sent to a slow disk. A little of
 * a replica that has nothing waiting always fits: busy partitions are not to starve quiet ones. */
static bool has_room_for(const struct replica *r, const struct peer_rpc_append_entries *a)
{
    const struct account *account = r->host->options.account;
    uint64_t bytes = 0;
    if (a->entries.n == 0 || account == NULL || r->host->unwritten_bytes < account->limit_bytes / 2)
        return true;
    for (uint32_t i = 0; i < a->entries.n; i++) bytes += a->entries.at[i].length_bytes;
    return r->unwritten_bytes == 0 && r->mailbox.n == 0 && bytes <= KIB(16);
}

/* Without room an append is taken without its entries: who leads, and what is committed, is still heard. */
static enum status take_message(struct host *h, const struct replica *r,
                                const struct peer_message *pm, struct frame_input *in,
                                struct mailbox_message **out)
{
    struct peer_message bare;
    if (r != NULL && pm->rpc.kind == PEER_RPC_APPEND_ENTRIES &&
        !has_room_for(r, &pm->rpc.append_entries)) {
        enum status s = peer_message_take(pm, in, false, out);
        /* what follows entries that were left out would be rejected, and all be sent again at once */
        if (s != STATUS_OK || pm->rpc.append_entries.prev_log_index > rlog_last_index(r->log))
            return s;
        bare = *pm;
        bare.rpc.append_entries.entries.n = 0;
        pm = &bare;
    }
    return peer_message_take(pm, in, r != NULL && is_welcome(h, r, pm), out);
}

/* A heartbeat of the replica's leader, or a response to a leader that has nothing to commit. */
static bool is_routine(const struct replica *r, const struct peer_message *m)
{
    if (m->rpc.kind == PEER_RPC_APPEND_ENTRIES)
        return m->rpc.append_entries.entries.n == 0 && m->from_replica_id == r->leader;
    return m->rpc.kind == PEER_RPC_APPEND_ENTRIES_RESULT && r->serving &&
           r->commit_index == guard_last_index(&r->guard);
}

static enum status receive_messages(struct host *h, struct process_id from, uint64_t incarnation,
                                    const struct peer_frame *frame, const struct reader *payload)
{
    uint64_t said_ms = host_said_ms(h);
    struct frame_input in = { .payload = *payload,
                              .payload_bytes = reader_left(payload),
                              .from_node = from.node_id,
                              .account = h->options.account,
                              .spares = &h->spare_messages };
    for (uint32_t i = 0; i < frame->messages.n; i++) {
        const struct peer_message *pm = &frame->messages.at[i];
        if (pulse_owns(pm) || pm->rpc.kind == PEER_RPC_PROBE || pm->rpc.kind == PEER_RPC_CLOCK)
            continue;
        struct replica *r = addressee(h, from, pm);
        struct mailbox_message *m;
        if (is_about_confirming(r, from, pm)) continue;
        if (r != NULL) lanes_heard(r, from.node_id, pm);
        enum status s = take_message(h, r, pm, &in, &m);
        if (s == STATUS_CORRUPT && r != NULL)
            drop_damaged(h, r, pm);
        else if (s != STATUS_OK)
            return s;
        if (m == NULL) continue;
        if (m->n > 0) r->damage_met_term = 0;
        m->said_ms = said_ms;
        m->incarnation = incarnation;
        if (m->rpc.type == RAFT_APPEND_ENTRIES) proposals_on_append(r, &m->rpc.append_entries);
        if (!mailbox_push(&r->mailbox, m)) continue;
        if (is_routine(r, pm))
            replica_wake_for_heartbeat(r);
        else
            replica_wake(r);
    }
    return STATUS_OK;
}

enum status host_receive(struct host *h, struct process_id from, struct piece frame)
{
    return host_receive_from(h, from, 0, frame);
}

enum status host_receive_from(struct host *h, struct process_id from, uint64_t incarnation,
                              struct piece frame)
{
    struct arena arena;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    struct reader rd = reader_of_piece(frame);
    struct peer_frame decoded;
    struct peer *p = peers_get(h, from.node_id);
    enum status s = peer_frame_decode(&rd, &arena, &decoded);
    /* Probes come and go between brokers that share no group, and their end is no failure. */
    bool is_probe = s == STATUS_OK && decoded.messages.n == 1 &&
                    decoded.messages.at[0].rpc.kind == PEER_RPC_PROBE;
    if (!is_probe) p->heard_ms = now_ms(h);
    if (s == STATUS_OK && peer_hears(p, decoded.boot, decoded.generation)) {
        if (from.role == h->options.self.role) {
            lag_receive(h, p, &decoded);
            health_receive(h, p, &decoded);
            peer_clock_receive(h, p, &decoded);
            p->health.traffic += frame.slice.n;
            pulse_receive(h, p, &decoded);
        }
        s = receive_messages(h, from, incarnation, &decoded, &rd);
    }
    arena_close(&arena);
    return s;
}

/* ---- links ---- */

void host_peer_up(struct host *h, struct process_id id)
{
    if (id.role != h->options.self.role) return;
    peer_up(h, peers_get(h, id.node_id));
}

void host_peer_writable(struct host *h, struct process_id id)
{
    if (id.role != h->options.self.role) return;
    peers_get(h, id.node_id)->is_blocked = false;
    host_turn_wanted(h);
}

static void shorten(struct host *h, struct replica *r, unsigned election_ms)
{
    r->hint_ends_ms = now_ms(h) + h->options.election_timeout_ms;
    list_remove(&r->hinted);
    list_push_back(&h->hinted, &r->hinted);
    raft_set_election_timeout(&r->raft, election_ms);
    host_rearm(h, r);
    if (!env_timer_is_running(&h->hint_timer))
        env_timer_start(h->env, &h->hint_timer, h->options.election_timeout_ms, on_hint_end);
}

void host_elect_soon(struct host *h, struct replica *r)
{
    shorten(h, r, HINT_ELECTION_MS);
}

/* Between half a T and a whole one, and so much it has waited already. Who is silent may only be too busy,
 * like the network and the disks that a vote needs: elections must not follow each other quickly. */
void host_elect_now(struct host *h, struct replica *r)
{
    shorten(h, r, h->options.election_timeout_ms / 2);
}

void host_unhint(struct host *h, struct replica *r)
{
    if (r->hint_ends_ms == 0) return;
    r->hint_ends_ms = 0;
    list_remove(&r->hinted);
    raft_set_election_timeout(&r->raft, h->options.election_timeout_ms);
    host_rearm(h, r);
}

static void on_hint_end(struct env_timer *t)
{
    struct host *h = CONTAINER_OF(t, struct host, hint_timer);
    uint64_t now = now_ms(h);
    while (!list_is_empty(&h->hinted)) {
        struct replica *r = LIST_ENTRY(h->hinted.next, struct replica, hinted);
        if (r->hint_ends_ms > now) {
            env_timer_start(h->env, t, r->hint_ends_ms - now, on_hint_end);
            return;
        }
        host_unhint(h, r);
    }
}

void host_peer_down(struct host *h, struct process_id id, bool proven_dead)
{
    if (id.role != h->options.self.role) return;
    struct peer *p = peers_get(h, id.node_id);
    peer_down(h, p);
    if (!proven_dead) return;
    peer_forget(p);
    for (struct replica *r = h->replicas; r != NULL; r = r->hh.next)
        if (r->leader != 0 && r->leader_node == id.node_id) campaign_leader_died(r);
}

bool host_misses(const struct host *h, int32_t node_id)
{
    const struct peer *p;
    uint64_t now = now_ms(h), election_ms = h->options.election_timeout_ms;
    HASH_FIND(hh, h->peers, &node_id, sizeof node_id, p);
    if (p == NULL || p->heard_ms == 0 || host_is_stalled(h)) return false;
    uint64_t listened_ms = p->heard_ms > h->awake_ms ? p->heard_ms : h->awake_ms;
    return now - listened_ms >= election_ms / 2 && now - p->heard_ms < 2 * election_ms;
}

static bool is_listed(const struct process_id *list, size_t n, int32_t node_id)
{
    for (size_t i = 0; i < n; i++)
        if (list[i].node_id == node_id) return true;
    return false;
}

static size_t want(const struct host *h, const struct member *members, size_t members_n,
                   struct process_id *out, size_t n, size_t max)
{
    for (size_t i = 0; i < members_n && n < max; i++) {
        int32_t node_id = members[i].node_id;
        if (node_id != h->options.self.node_id && !is_listed(out, n, node_id))
            out[n++] = (struct process_id){ .node_id = node_id, .role = h->options.self.role };
    }
    return n;
}

size_t host_wanted_peers(struct host *h, struct process_id *out, size_t max)
{
    size_t n = 0;
    for (const struct replica *r = h->replicas; r != NULL; r = r->hh.next) {
        const struct configuration *c = replica_configuration(r);
        n = want(h, c->members, c->n, out, n, max);
        n = want(h, r->spec.known, r->spec.known_n, out, n, max);
    }
    return n;
}
