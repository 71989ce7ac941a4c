/* A leader that asks whether it still leads, so that a read is not old (ReadIndex; Ongaro, 2014, 6.4).
 *
 * 1 replica_confirm_start   waits for the next round         does not lead: NOT_LEADER
 * 2 round_begin             a question to each other voter   who comes now waits for the next round
 * 3 confirms_answer         (there) the newest term that     a newer one: its answer does not count
 *                           it knows, or is promising
 * 4 round_is_over           a majority knows nobody newer,   lost: asked again at each tick
 *                           and what was committed then      no majority for an election timeout:
 *                           is applied: OK                   TIMED_OUT
 *
 * Whoever leads in a newer term was elected by a majority, and one of those voters is among these: it
 * gave its vote after it was asked, so what that leader commits came after the read. Members change
 * one by one, and no second change begins before the first is committed, so the voters of now overlap
 * with those that elect anybody. Questions and answers need no order and bring no term to libraft. */
#include "common/base/assert.h"
#include "common/raft/replica_private.h"

void replica_confirm_start(struct replica *r, struct replica_confirm *c)
{
    list_init(&c->node);
    c->began_ms = env_now_ms(r->host->env);
    list_push_back(&r->confirms.waiting, &c->node);
    replica_wake(r);
}

void replica_confirm_forget(struct replica_confirm *c)
{
    if (c->node.next != NULL) list_remove(&c->node);
}

/* ---- the one that is asked ---- */

void confirms_answer(struct replica *r, int32_t node_id, uint64_t from,
                     const struct peer_rpc_confirm *q)
{
    lanes_answer(r, node_id, from,
                 &(struct peer_rpc_confirm_result){ .term = q->term,
                                                    .round = q->round,
                                                    .newest_term =
                                                        (uint32_t)raft_current_term(&r->raft) });
}

/* ---- the leader ---- */

static bool has_said(const struct confirms *f, uint64_t replica_id)
{
    for (size_t i = 0; i < f->said_n; i++)
        if (f->said[i] == replica_id) return true;
    return false;
}

void confirms_heard(struct replica *r, uint64_t from, const struct peer_rpc_confirm_result *a)
{
    struct confirms *f = &r->confirms;
    if (a->term != f->term || a->round != f->round || has_said(f, from) || f->said_n == MEMBERS_MAX)
        return;
    if (a->newest_term > f->term) return;
    f->said[f->said_n++] = from;
    replica_wake(r);
}

static void ask_the_others(struct replica *r)
{
    const struct confirms *f = &r->confirms;
    const struct configuration *c = replica_configuration(r);
    for (size_t i = 0; i < c->n; i++) {
        const struct member *m = &c->members[i];
        if (m->role != MEMBER_VOTER || m->replica_id == r->key.replica_id ||
            has_said(f, m->replica_id))
            continue;
        lanes_ask(r, m, &(struct peer_rpc_confirm){ .term = f->term, .round = f->round });
    }
}

static void round_begin(struct replica *r)
{
    struct confirms *f = &r->confirms;
    uint32_t term = (uint32_t)raft_current_term(&r->raft);
    if (f->term != term) { /* what was asked in another term is asked anew */
        list_splice_back(&f->asking, &f->waiting);
        list_splice_back(&f->waiting, &f->asking);
        f->term = term;
        f->round = 0;
    }
    if (!list_is_empty(&f->asking) || list_is_empty(&f->waiting)) return;
    list_splice_back(&f->asking, &f->waiting);
    f->round++;
    f->said_n = 0;
    f->commit_index = r->commit_index;
    ask_the_others(r);
}

/* By the voters of now: who was removed since does not count, who was added has to be asked. */
static bool has_majority(const struct replica *r)
{
    const struct configuration *c = replica_configuration(r);
    size_t voters = 0, loyal = 0;
    for (size_t i = 0; i < c->n; i++) {
        uint64_t id = c->members[i].replica_id;
        if (c->members[i].role != MEMBER_VOTER) continue;
        voters++;
        loyal += id == r->key.replica_id || has_said(&r->confirms, id);
    }
    return loyal > voters / 2;
}

static bool round_is_over(const struct replica *r)
{
    return r->serving && r->applied_index >= r->confirms.commit_index && has_majority(r);
}

/* Those that are in the list now; who asks again from inside its callback waits in another. */
static void answer_all(struct list *these, enum status result)
{
    struct list now;
    list_init(&now);
    list_splice_back(&now, these);
    for (struct list *node; (node = list_pop_front(&now)) != NULL;) {
        struct replica_confirm *c = LIST_ENTRY(node, struct replica_confirm, node);
        c->cb(c, result);
    }
}

static void answer_the_old(struct replica *r, struct list *of)
{
    uint64_t now_ms = env_now_ms(r->host->env);
    while (!list_is_empty(of)) {
        struct replica_confirm *c = LIST_ENTRY(of->next, struct replica_confirm, node);
        if (now_ms - c->began_ms < r->host->options.election_timeout_ms) return;
        list_remove(&c->node);
        c->cb(c, STATUS_TIMED_OUT);
    }
}

void confirms_end(struct replica *r)
{
    list_splice_back(&r->confirms.asking, &r->confirms.waiting);
    answer_all(&r->confirms.asking, STATUS_NOT_LEADER);
}

void confirms_run(struct replica *r)
{
    struct confirms *f = &r->confirms;
    bool is_tick = f->tick_is_due;
    f->tick_is_due = false;
    if (list_is_empty(&f->asking) && list_is_empty(&f->waiting)) return;
    if (!replica_is_leader(r)) {
        confirms_end(r);
        return;
    }
    for (round_begin(r); !list_is_empty(&f->asking) && round_is_over(r); round_begin(r))
        answer_all(&f->asking, STATUS_OK);
    if (!is_tick) return;
    answer_the_old(r, &f->asking);
    answer_the_old(r, &f->waiting);
    if (!list_is_empty(&f->asking)) ask_the_others(r);
}
