#include "common/raft/lanes.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/raft/peer_codec.h"
#include "common/raft/peers.h"
#include "common/raft/replica_private.h"

enum { BEAT_MS = 50 /* less than a leader's tick */, REPEAT_MAX_MS = 5000, REPEAT_HEARD_MS = 400 };
enum { UNANSWERED_LAGS = 4 };

struct lane_read {
    struct lane *lane;
    struct rlog_read op;
};

static void lane_on_read(struct rlog_read *op, enum status result);

/* ---- queue ---- */

static struct outgoing *queue_last(const struct lane *l)
{
    return list_is_empty(&l->queue) ? NULL : LIST_ENTRY(l->queue.prev, struct outgoing, node);
}

static void queue_remove(struct lane *l, struct outgoing *o)
{
    list_remove(&o->node);
    l->n--;
    free_list_give(&l->replica->host->spare_outgoing, o);
}

static void queue_pop(struct lane *l)
{
    queue_remove(l, LIST_ENTRY(l->queue.next, struct outgoing, node));
}

static void queue_push(struct lane *l, const struct raft_message *m)
{
    if (l->n == LANE_MESSAGES) queue_pop(l);
    struct outgoing *o = free_list_take(&l->replica->host->spare_outgoing, sizeof *o);
    list_init(&o->node);
    o->rpc = *m;
    o->rpc.server_address = NULL; /* libraft's memory; lanes route by id */
    o->rpc.append_entries.entries =
        m->type == RAFT_APPEND_ENTRIES ? NULL : o->rpc.append_entries.entries;
    list_push_back(&l->queue, &o->node);
    l->n++;
}

static uint64_t append_end(const struct raft_append_entries *a)
{
    return a->prev_log_index + a->n_entries;
}

static void queue_append(struct lane *l, const struct raft_message *m)
{
    const struct raft_append_entries *a = &m->append_entries;
    struct outgoing *last;
    while ((last = queue_last(l)) != NULL && last->rpc.type == RAFT_APPEND_ENTRIES &&
           (last->rpc.append_entries.prev_log_index > a->prev_log_index ||
            (last->rpc.append_entries.prev_log_index == a->prev_log_index &&
             last->rpc.append_entries.n_entries > 0)))
        queue_remove(l, last); /* the leader went back: what it sent from there on comes again */
    struct raft_append_entries *b = last == NULL ? NULL : &last->rpc.append_entries;
    if (b == NULL || last->rpc.type != RAFT_APPEND_ENTRIES || b->term != a->term ||
        append_end(b) != a->prev_log_index) {
        queue_push(l, m);
        return;
    }
    b->n_entries += a->n_entries;
    b->leader_commit = a->leader_commit;
}

/* Whether `m` says all that `before` said. */
static bool supersedes(const struct raft_message *m, const struct raft_message *before)
{
    if (m->type != before->type) return false;
    switch (m->type) {
    case RAFT_APPEND_ENTRIES_RESULT: {
        const struct raft_append_entries_result *a = &m->append_entries_result;
        const struct raft_append_entries_result *b = &before->append_entries_result;
        return a->term == b->term && a->rejected == b->rejected &&
               a->last_log_index >= b->last_log_index;
    }
    case RAFT_REQUEST_VOTE:
    case RAFT_INSTALL_SNAPSHOT: return true;
    case RAFT_APPEND_ENTRIES:
    case RAFT_REQUEST_VOTE_RESULT:
    case RAFT_TIMEOUT_NOW: break;
    }
    return false;
}

static void queue_message(struct lane *l, const struct raft_message *m)
{
    struct outgoing *last = queue_last(l);
    if (m->type == RAFT_APPEND_ENTRIES) {
        queue_append(l, m);
        return;
    }
    if (last != NULL && supersedes(m, &last->rpc)) queue_remove(l, last);
    queue_push(l, m);
}

/* ---- lanes of a replica ---- */

static bool has_something(const struct lane *l)
{
    return l->n > 0 || l->question.round > 0 || l->answer.round > 0;
}

static void lane_free(struct lane *l)
{
    list_remove(&l->of_replica);
    free(l);
}

static bool is_stranger(const struct replica *r, uint64_t replica_id)
{
    return configuration_find(replica_configuration(r), replica_id) == NULL;
}

/* Any process may say that replicas of ours live there. Those that are answered leave room for others. */
static bool has_room_for_stranger(struct replica *r)
{
    size_t n = 0;
    LIST_FOR_EACH_SAFE(it, &r->lanes)
    {
        struct lane *l = LIST_ENTRY(it, struct lane, of_replica);
        if (!is_stranger(r, l->to)) continue;
        if (has_something(l) || l->is_reading) {
            n++;
            continue;
        }
        lane_drop_all(l);
        lane_free(l);
    }
    return n < LANE_STRANGERS;
}

/* NULL: too many strangers wait already. */
static struct lane *lane_of(struct replica *r, struct peer *p, uint64_t to)
{
    LIST_FOR_EACH(it, &r->lanes)
    {
        struct lane *l = LIST_ENTRY(it, struct lane, of_replica);
        if (l->to == to && l->peer == p) return l;
    }
    if (is_stranger(r, to) && !has_room_for_stranger(r)) return NULL;
    struct lane *l = calloc(1, sizeof *l);
    ASSERT(l != NULL);
    list_init(&l->of_replica);
    list_init(&l->ready);
    list_init(&l->starved);
    list_init(&l->queue);
    l->replica = r;
    l->peer = p;
    l->to = to;
    list_push_back(&r->lanes, &l->of_replica);
    return l;
}

void lane_join_ready(struct lane *l)
{
    l->ready_ms = env_now_ms(l->replica->host->env);
    list_push_back(&l->peer->ready, &l->ready);
}

static void lane_make_ready(struct lane *l)
{
    if (!has_something(l) || list_is_linked(&l->ready)) return;
    lane_join_ready(l);
    host_turn_wanted(l->replica->host);
}

/* NULL: nobody is there to hear it. */
static struct lane *lane_to(struct replica *r, int32_t node_id, uint64_t to)
{
    struct peer *p = peers_get(r->host, node_id);
    return p->is_up ? lane_of(r, p, to) : NULL;
}

/* Members need no address to be read. A lane of the same id may be another process's, which only said that
 * such a replica lives there. */
static struct lane *lane_for(struct replica *r, const struct raft_message *m)
{
    struct member to;
    const struct member *known = configuration_find(replica_configuration(r), m->server_id);
    if (known != NULL) return lane_to(r, known->node_id, m->server_id);
    return member_parse_address(m->server_address, &to) ? lane_to(r, to.node_id, m->server_id)
                                                        : NULL;
}

void lanes_post(struct replica *r, const struct raft_message *m)
{
    struct lane *l = lane_for(r, m);
    if (l == NULL) return;
    queue_message(l, m);
    lane_make_ready(l);
}

/* Who waits for its disk answers each append with what it had before. */
static bool is_news(struct lane *l, const struct peer_message *m)
{
    const struct peer_rpc_append_entries_result *a = &m->rpc.append_entries_result;
    if (m->rpc.kind != PEER_RPC_APPEND_ENTRIES_RESULT || a->rejected != 0) return true;
    bool is_same = a->last_log_index == l->heard_index && l->heard_index < l->unheard_index;
    l->heard_index = a->last_log_index;
    return !is_same;
}

static void forget_sent_entries(struct lane *l)
{
    l->sent_index = 0;
    l->is_accepting = false;
}

/* A follower without memory for entries responds too, but with the same index as before. */
static void note_result(struct lane *l, const struct peer_rpc_append_entries_result *result)
{
    const struct replica *r = l->replica;
    if (result->rejected != 0)
        forget_sent_entries(l);
    else if (result->last_log_index > l->heard_index && replica_is_leader(r) &&
             result->term == raft_current_term(&r->raft))
        l->is_accepting = true;
}

void lanes_heard(struct replica *r, int32_t node_id, const struct peer_message *m)
{
    uint64_t soon_ms = env_now_ms(r->host->env) + REPEAT_HEARD_MS;
    LIST_FOR_EACH(it, &r->lanes)
    {
        struct lane *l = LIST_ENTRY(it, struct lane, of_replica);
        if (l->to != m->from_replica_id || l->peer->id.node_id != node_id) continue;
        l->awaits_response = false;
        if (m->rpc.kind == PEER_RPC_APPEND_ENTRIES_RESULT)
            note_result(l, &m->rpc.append_entries_result);
        if (is_news(l, m)) l->unheard_index = 0;
        if (l->repeat_at_ms > soon_ms)
            l->repeat_at_ms = soon_ms; /* it may have had no room for them */
    }
}

void lanes_ask(struct replica *r, const struct member *to, const struct peer_rpc_confirm *question)
{
    struct lane *l = lane_to(r, to->node_id, to->replica_id);
    if (l == NULL) return;
    l->question = *question;
    lane_make_ready(l);
}

void lanes_answer(struct replica *r, int32_t node_id, uint64_t to,
                  const struct peer_rpc_confirm_result *answer)
{
    struct lane *l = lane_to(r, node_id, to);
    if (l == NULL) return;
    l->answer = *answer;
    lane_make_ready(l);
}

/* ---- turns at the disk ---- */

static bool turn_take(struct lane *l)
{
    struct peer *p = l->peer;
    if (l->has_turn) return true;
    if (p->readers == LANE_READERS) {
        if (!list_is_linked(&l->starved)) list_push_back(&p->starved, &l->starved);
        return false;
    }
    p->readers++;
    l->has_turn = true;
    return true;
}

/* Who has waited longest is next. */
static void turn_end(struct lane *l)
{
    struct peer *p = l->peer;
    list_remove(&l->starved);
    if (!l->has_turn) return;
    l->has_turn = false;
    struct list *node = list_pop_front(&p->starved);
    if (node == NULL) {
        p->readers--;
        return;
    }
    struct lane *next = LIST_ENTRY(node, struct lane, starved);
    next->has_turn = true;
    lane_make_ready(next);
}

static void read_forget(struct lane *l)
{
    if (l->is_reading) return;
    if (l->read != NULL) rlog_read_close(&l->read->op);
    free(l->read);
    l->read = NULL;
    turn_end(l);
}

/* ---- the end of what waits ---- */

void lanes_drop_appends(struct replica *r)
{
    LIST_FOR_EACH(it, &r->lanes)
    {
        struct lane *l = LIST_ENTRY(it, struct lane, of_replica);
        LIST_FOR_EACH_SAFE(node, &l->queue)
        {
            struct outgoing *o = LIST_ENTRY(node, struct outgoing, node);
            if (o->rpc.type == RAFT_APPEND_ENTRIES || o->rpc.type == RAFT_INSTALL_SNAPSHOT ||
                o->rpc.type == RAFT_TIMEOUT_NOW)
                queue_remove(l, o);
        }
        forget_sent_entries(l);
        l->unheard_index = 0;
        read_forget(l); /* perhaps nothing is ever sent there again */
        if (!has_something(l)) list_remove(&l->ready);
    }
}

void lane_drop_all(struct lane *l)
{
    while (l->n > 0) queue_pop(l);
    forget_sent_entries(l);
    l->question.round = l->answer.round = 0;
    l->unheard_index = 0;
    l->awaits_response = false;
    list_remove(&l->ready);
    read_forget(l);
}

void lanes_clear(struct replica *r)
{
    LIST_FOR_EACH_SAFE(it, &r->lanes)
    {
        struct lane *l = LIST_ENTRY(it, struct lane, of_replica);
        lane_drop_all(l);
        if (!l->is_reading) lane_free(l);
    }
}

void lanes_dispose(struct replica *r)
{
    LIST_FOR_EACH_SAFE(it, &r->lanes)
    {
        struct lane *l = LIST_ENTRY(it, struct lane, of_replica);
        l->is_reading = l->has_turn = false; /* nobody else is woken */
        lane_drop_all(l);
        lane_free(l);
    }
}

/* ---- an append becomes bytes ---- */

/* Still this leader's, in this term, on the log as it is. */
static bool append_is_current(const struct lane *l, const struct raft_append_entries *a)
{
    const struct replica *r = l->replica;
    return r->log != NULL && replica_is_leader(r) && raft_current_term(&r->raft) == a->term;
}

static bool read_begin(struct lane *l, uint64_t from, uint64_t to)
{
    ASSERT(l->read == NULL);
    l->read = malloc(sizeof *l->read);
    ASSERT(l->read != NULL);
    l->read->lane = l;
    l->read->op = (struct rlog_read){
        .from_index = from, .to_index = to, .bytes_max = LIMIT_APPEND_BYTES, .cb = lane_on_read
    };
    if (rlog_read_start(l->replica->log, &l->read->op)) return true;
    l->is_reading = true;
    list_remove(&l->ready);
    replica_child_begin(l->replica);
    return false;
}

static void lane_on_read(struct rlog_read *op, enum status result)
{
    struct lane *l = CONTAINER_OF(op, struct lane_read, op)->lane;
    struct replica *r = l->replica;
    l->is_reading = false;
    if (result == STATUS_FAULTY && !mend_may_help(r))
        replica_fail(r, STATUS_FAULTY, "%s", op->err.text);
    if (result != STATUS_OK || r->closing != NULL || r->reopen != REOPEN_NOT || l->n == 0)
        read_forget(l);
    if (result != STATUS_OK || !l->peer->is_up)
        lane_drop_all(l); /* below the base by now: the next reject brings a snapshot pointer; or
                             damaged: raft sends it again, and by then it is mended or we fail; or
                             the link ended meanwhile */
    lane_make_ready(l);
    replica_child_end(r);
}

static bool read_entry(const struct lane *l, uint64_t index, struct entry *out)
{
    if (l->read == NULL || l->is_reading) return false;
    const struct rlog_read *op = &l->read->op;
    if (index < op->from_index || index - op->from_index >= op->n) return false;
    *out = op->entries[index - op->from_index];
    return true;
}

/* The entries of the next wire message, from memory or the last read. They fill at most one frame:
 * the follower hears nothing until a frame is complete, and a link sends only part of one per turn. */
static enum status gather(struct lane *l, const struct raft_append_entries *a, struct frame *f,
                          uint32_t *n)
{
    size_t bytes = 0;
    enum status s = STATUS_OK;
    for (*n = 0; *n < a->n_entries && bytes < FRAME_APPEND_BYTES; (*n)++) {
        struct entry e;
        uint64_t index = a->prev_log_index + 1 + *n;
        s = read_entry(l, index, &e) ? STATUS_OK : rlog_entry(l->replica->log, index, &e);
        if (s != STATUS_OK || (*n > 0 && bytes + e.length_bytes > FRAME_APPEND_BYTES)) break;
        frame_gather(f, &e);
        bytes += e.length_bytes;
    }
    return *n > 0 ? STATUS_OK : s;
}

enum take { TAKE_SENT, TAKE_PARTLY, TAKE_WAITS };

/* What waits for the disk comes later, and the follower is to know meanwhile that it has a leader; the leader
 * needs its answers, too. So the append begins with a part of no entries. */
static enum take take_beat(struct lane *l, const struct outgoing *o, struct frame *f)
{
    uint64_t now_ms = env_now_ms(l->replica->host->env);
    struct raft_message part = o->rpc;
    part.append_entries.n_entries = 0;
    if (now_ms < l->sent_ms + BEAT_MS) return TAKE_WAITS;
    frame_add(f, &l->replica->key, l->to, &part, SLICE_NULL);
    l->sent_ms = now_ms;
    return TAKE_WAITS;
}

/* What goes on where the last one ended is new. */
static bool is_repeated(const struct lane *l, const struct raft_append_entries *a)
{
    return a->prev_log_index < l->unheard_index &&
           env_now_ms(l->replica->host->env) < l->repeat_at_ms;
}

/* libraft goes back to the last acknowledged entry whenever a follower is silent for one tick, which
 * under load it is while it syncs. The link is ordered, so the append can start behind what was sent.
 * A follower that has lost any of that rejects the append, and then gets all of it again. */
static void skip_sent_entries(const struct lane *l, struct raft_append_entries *a)
{
    uint64_t index = l->sent_index < append_end(a) ? l->sent_index : append_end(a);
    if (!l->is_accepting || index <= a->prev_log_index) return;
    uint32_t term = rlog_term(l->replica->log, index);
    if (term == 0) return; /* retention has removed it */
    a->n_entries -= (unsigned)(index - a->prev_log_index);
    a->prev_log_index = index;
    a->prev_log_term = term;
}

static void note_sent(struct lane *l, uint64_t prev_log_index, uint32_t n)
{
    l->sent_index = prev_log_index + n;
    if (l->unheard_index == 0)
        l->repeat_ms = BEAT_MS;
    else if (prev_log_index < l->unheard_index && l->repeat_ms < REPEAT_MAX_MS)
        l->repeat_ms *= 2;
    l->repeat_at_ms = env_now_ms(l->replica->host->env) + l->repeat_ms;
    l->unheard_index = prev_log_index + n;
}

/* A process that lags may need longer for a round of heartbeats than this one needs to send the next.
 * The last one may also have been dropped there, so it is repeated well within the follower's grace. */
static bool is_needless_heartbeat(const struct lane *l, const struct raft_append_entries *a)
{
    uint64_t wait_ms = UNANSWERED_LAGS * (uint64_t)l->peer->lag.reported_ms;
    return a->n_entries == 0 && l->awaits_response && wait_ms > 0 &&
           env_now_ms(l->replica->host->env) < l->sent_ms + wait_ms;
}

static enum take take_append(struct lane *l, struct outgoing *o, struct frame *f)
{
    struct raft_append_entries *a = &o->rpc.append_entries;
    if (!append_is_current(l, a)) return TAKE_SENT;
    if (l->is_reading) return take_beat(l, o, f);
    if (is_repeated(l, a)) a->n_entries = 0;
    skip_sent_entries(l, a);
    if (is_needless_heartbeat(l, a)) return TAKE_SENT;
    uint32_t n = 0;
    enum status s = a->n_entries == 0 ? STATUS_OK : gather(l, a, f, &n);
    if (s == STATUS_BUSY) {
        if (l->read != NULL) read_forget(l); /* and whoever waits is first */
        if (!turn_take(l) || !read_begin(l, a->prev_log_index + 1, append_end(a)))
            return take_beat(l, o, f);
        s = gather(l, a, f, &n);
    }
    if (s != STATUS_OK) return TAKE_SENT; /* trimmed under it: as if the network had lost it */
    struct raft_message part = o->rpc;
    part.append_entries.n_entries = n;
    frame_add(f, &l->replica->key, l->to, &part, SLICE_NULL);
    l->sent_ms = env_now_ms(l->replica->host->env);
    l->awaits_response = true;
    if (n > 0) note_sent(l, a->prev_log_index, n);
    a->prev_log_index += n;
    a->n_entries -= n;
    if (n > 0) a->prev_log_term = rlog_term(l->replica->log, a->prev_log_index);
    return a->n_entries > 0 ? TAKE_PARTLY : TAKE_SENT;
}

static struct slice snapshot_configuration(const struct lane *l, const struct raft_message *m)
{
    const struct rlog_configuration *c =
        l->replica->log == NULL
            ? NULL
            : replica_configuration_at(l->replica, m->install_snapshot.last_index);
    return c == NULL ? SLICE_NULL : buf_slice(c->bytes);
}

static enum take take_message(struct lane *l, struct outgoing *o, struct frame *f)
{
    if (o->rpc.type == RAFT_APPEND_ENTRIES) return take_append(l, o, f);
    struct slice bytes =
        o->rpc.type == RAFT_INSTALL_SNAPSHOT ? snapshot_configuration(l, &o->rpc) : SLICE_NULL;
    frame_add(f, &l->replica->key, l->to, &o->rpc, bytes);
    return TAKE_SENT;
}

static void take_confirm(struct lane *l, struct frame *f)
{
    if (l->question.round > 0)
        frame_add_rpc(f, &l->replica->key, l->to,
                      &(struct peer_rpc){ .kind = PEER_RPC_CONFIRM, .confirm = l->question });
    if (l->answer.round > 0)
        frame_add_rpc(f, &l->replica->key, l->to,
                      &(struct peer_rpc){ .kind = PEER_RPC_CONFIRM_RESULT,
                                          .confirm_result = l->answer });
    l->question.round = l->answer.round = 0;
}

bool lane_take(struct lane *l, struct frame *f)
{
    take_confirm(l, f);
    while (l->n > 0 && !frame_is_full(f)) {
        struct outgoing *o = LIST_ENTRY(l->queue.next, struct outgoing, node);
        enum take t = take_message(l, o, f);
        if (t == TAKE_WAITS) return false;
        if (t == TAKE_SENT) queue_pop(l);
    }
    if (l->n == 0) read_forget(l);
    return l->n > 0;
}
