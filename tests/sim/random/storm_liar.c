/* A broken peer. Beside a living process stands one that says its hello and speaks for its replicas: what they
 * could say now, wrong in the way of one row of the guard (common/raft/guard.h). It ends with that process.
 *
 * lie         for a while, to all its peers, what the guard drops: nothing may come of it
 * contradict  once, what shows two histories: the replica that hears it stops, and is replaced
 *
 * Never what could be true, as an acknowledgement of what it has not got: raft bears no such peer. */
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/node/node.h"
#include "common/raft/host_private.h"
#include "common/raft/replica_private.h"
#include "common/rpc/hello.h"
#include "proto/gen/api.h"
#include "proto/gen/peer_frame.h"
#include "proto/internal_batch.h"
#include "tests/sim/random/storm.h"

enum { ROUND_MS = 20, CONTRADICT_MS = 300, FAR = 1 << 24 /* terms or entries */ };

/* To one peer. */
struct line {
    int to;
    struct link *link;
    struct hello hello;
};

struct liar {
    struct storm *s;
    int node;             /* in whose name */
    uint32_t incarnation; /* of that one */
    uint64_t until_ms;
    struct replica_key victim; /* of a contradiction; replica 0: it lies to all */
    bool has_contradicted;
    struct sim_process *process;
    struct identity identity;
    struct line lines[FLOTILLA_NODES + 1];
    struct liar *next;
};

/* One message in the making. */
struct lie {
    struct frame *frame;
    struct replica_key from;
    uint32_t term; /* of the replica that it speaks for, as is the end of the log */
    uint64_t last_index;
    uint32_t last_term;
    uint64_t to;
    struct raft_message m;
};

/* ---- what could be said ---- */

static struct raft_request_vote *vote(struct lie *x)
{
    x->m.type = RAFT_REQUEST_VOTE;
    x->m.request_vote = (struct raft_request_vote){ .term = x->term + 1,
                                                    .last_log_index = x->last_index,
                                                    .last_log_term = x->last_term,
                                                    .disrupt_leader = true };
    return &x->m.request_vote;
}

static struct raft_append_entries *heartbeat(struct lie *x)
{
    x->m.type = RAFT_APPEND_ENTRIES;
    x->m.append_entries = (struct raft_append_entries){ .term = x->term,
                                                        .prev_log_index = x->last_index,
                                                        .prev_log_term = x->last_term };
    return &x->m.append_entries;
}

/* Of one entry, whose batch is whole: else it would not come as far as the guard. */
static struct raft_append_entries *append(struct lie *x, enum internal_type type, uint32_t term)
{
    struct buf *batch = internal_batch_new(NULL, type, slice_of("", 0), 0);
    record_batch_stamp(batch, buf_slice(batch), 0, term);
    frame_gather(x->frame, &(struct entry){ .term = term,
                                            .type = (enum entry_type)type,
                                            .length_bytes = (uint32_t)batch->size_bytes,
                                            .piece = { batch, buf_slice(batch) } });
    buf_unref(batch);
    heartbeat(x)->n_entries = 1;
    return &x->m.append_entries;
}

/* ---- lies that are dropped, each named after its row ---- */

static void sender_none(struct lie *x)
{
    vote(x);
    x->from.replica_id = 0;
}

/* Of a third replica the hearer may not know yet where it lives, and would believe it. */
static void sender_foreign(struct lie *x)
{
    vote(x);
    x->from.replica_id = x->to;
}

static void term_bound(struct lie *x)
{
    vote(x)->term += FAR;
}

static void candidate_log(struct lie *x)
{
    vote(x)->last_log_term = x->term + 2;
}

static void pre_vote_ahead(struct lie *x)
{
    x->m.type = RAFT_REQUEST_VOTE_RESULT;
    x->m.request_vote_result = (struct raft_request_vote_result){ .term = x->term + 1000,
                                                                  .vote_granted = true,
                                                                  .pre_vote = true };
}

static void result_index(struct lie *x)
{
    x->m.type = RAFT_APPEND_ENTRIES_RESULT;
    x->m.append_entries_result =
        (struct raft_append_entries_result){ .term = x->term,
                                             .last_log_index = x->last_index + FAR };
}

static void prev_term(struct lie *x)
{
    heartbeat(x)->prev_log_term = x->term + 1;
}

static void prev_below_trail(struct lie *x)
{
    struct raft_append_entries *a = append(x, INTERNAL_BARRIER, x->term);
    a->prev_log_index = a->prev_log_term = 0;
}

static void entry_term(struct lie *x)
{
    append(x, INTERNAL_BARRIER, x->term + 1);
}

static void configuration_bytes(struct lie *x)
{
    append(x, INTERNAL_CONFIGURATION, x->term);
}

static void snapshot_fields(struct lie *x)
{
    x->m.type = RAFT_INSTALL_SNAPSHOT;
    x->m.install_snapshot = (struct raft_install_snapshot){ .term = x->term,
                                                            .last_index = x->last_index + FAR,
                                                            .last_term = x->term + 1,
                                                            .conf_index = x->last_index };
}

typedef void lie_fn(struct lie *x);

/* Appends come from leaders alone: who has no room takes one without its entries, and that is a heartbeat.
 * A candidate is rare, and the only one who listens to votes. */
static lie_fn *some_lie(struct storm *s, const struct replica *r, const struct replica *hearer)
{
    static lie_fn *const of_followers[] = { sender_none, sender_foreign, term_bound, candidate_log,
                                            result_index };
    static lie_fn *const of_leaders[] = { prev_term, prev_below_trail, entry_term,
                                          configuration_bytes, snapshot_fields };
    if (hearer->role == REPLICA_CANDIDATE) return pre_vote_ahead;
    if (r->role == REPLICA_LEADER)
        return of_leaders[storm_dice(s, sizeof of_leaders / sizeof *of_leaders)];
    return of_followers[storm_dice(s, sizeof of_followers / sizeof *of_followers)];
}

/* ---- lies that stop a replica; harmless if it has changed before they come ---- */

static void two_leaders(struct lie *x, const struct replica *hearer)
{
    *heartbeat(x) = (struct raft_append_entries){ .term = hearer->term };
}

static void committed_conflict(struct lie *x, const struct replica *hearer)
{
    uint64_t term = guard_term_at(&hearer->guard, hearer->commit_index);
    *heartbeat(x) = (struct raft_append_entries){ .term = hearer->term,
                                                  .prev_log_index = hearer->commit_index,
                                                  .prev_log_term = term > 1 ? term - 1 : 2 };
}

/* ---- a round ---- */

static int node_of_member(int peer, const struct member *m)
{
    return peer < BROKER(1) ? CONTROLLER(m->node_id) : BROKER(m->node_id);
}

/* What it says is on its disk then. */
static bool runs(const struct replica *r)
{
    return r != NULL && r->state == REPLICA_RUNNING && r->raft_is_up && r->term > 0;
}

static void add_lie(struct liar *l, struct frame *f, const struct replica *r,
                    const struct replica *hearer)
{
    uint64_t last_index = guard_last_index(&r->guard);
    struct lie x = { .frame = f,
                     .from = r->key,
                     .term = r->term,
                     .last_index = last_index,
                     .last_term = (uint32_t)guard_term_at(&r->guard, last_index),
                     .to = hearer->key.replica_id };
    if (l->victim.replica_id == 0) {
        some_lie(l->s, r, hearer)(&x);
    } else {
        if (l->has_contradicted || r->key.raft_group != l->victim.raft_group ||
            x.to != l->victim.replica_id)
            return;
        (hearer->role == REPLICA_LEADER ? two_leaders : committed_conflict)(&x, hearer);
        l->has_contradicted = true;
    }
    frame_add(f, &x.from, x.to, &x.m, slice_of("", 0));
}

/* Under the numbers of the real link: with higher ones that would be heard no more. */
static void send_frame(struct link *k, struct frame *f, struct host *h, int32_t to_node_id)
{
    struct message m;
    struct peer_frame_request q;
    struct writer w;
    frame_finish(f, h->options.boot, peers_get(h, to_node_id)->generation, NULL, &m);
    peer_frame_request_init(&q);
    q.frame = (struct records){ .at = m.at, .n = (uint32_t)m.n };
    call_one_way_begin(k, API_PEER_FRAME, 0, &w);
    peer_frame_request_encode(&w, 0, &q);
    call_one_way_send(k, &w);
    message_close(&m);
}

/* One lie for each two replicas that have to do with each other. */
static void lie_on(struct liar *l, const struct line *line)
{
    const struct node *self = flotilla_node(l->s->f, l->node);
    const struct node *peer = flotilla_node(l->s->f, line->to);
    struct frame f;
    if (peer == NULL || !link_is_up(line->link)) return;
    frame_init(&f);
    for (struct replica *r = self->host->replicas; r != NULL; r = r->hh.next)
        for (struct replica *hearer = peer->host->replicas; runs(r) && hearer != NULL;
             hearer = hearer->hh.next)
            if (hearer->key.raft_group == r->key.raft_group && runs(hearer))
                add_lie(l, &f, r, hearer);
    if (!frame_is_empty(&f)) send_frame(line->link, &f, self->host, peer->identity.process.node_id);
    frame_close(&f);
}

static void lie_to_all(void *arg)
{
    struct liar *l = arg;
    for (const struct line *line = l->lines; line <= l->lines + FLOTILLA_NODES; line++)
        if (line->link != NULL) lie_on(l, line);
}

static void liar_end(struct liar *l)
{
    if (sim_process_is_alive(l->process)) sim_process_crash(l->process, SIM_KILL);
}

static void on_round(void *arg)
{
    struct liar *l = arg;
    struct storm *s = l->s;
    if (sim_now_ms(s->sim) >= l->until_ms || flotilla_node(s->f, l->node) == NULL ||
        sim_process_incarnation(flotilla_process(s->f, l->node)) != l->incarnation)
        liar_end(l);
    if (!sim_process_is_alive(l->process)) return;
    sim_process_call(l->process, lie_to_all, l);
    sim_at(s->sim, ROUND_MS, on_round, l);
}

/* ---- a liar begins ---- */

static void on_greeted(struct hello *h, enum status result, const struct greeting *theirs,
                       enum greeting_news news)
{
    struct link *k = CONTAINER_OF(h, struct line, hello)->link;
    if (link_state(k) != LINK_HELLO) return;
    if (result == STATUS_OK)
        link_accept(k);
    else
        link_reject(k, result);
}

static void on_connected(void *owner, struct link *k)
{
    hello_start(&((struct line *)owner)->hello, k);
}

static void dial_peers(void *arg)
{
    static const struct link_events events = { .on_connected = on_connected };
    struct liar *l = arg;
    struct env *env = sim_process_env(l->process);
    struct acquaintances *known = acquaintances_new(env);
    bool is_broker = l->node >= BROKER(1);
    for (int to = 1; to <= FLOTILLA_NODES; to++) {
        if (to == l->node || (to >= BROKER(1)) != is_broker || storm_node(l->s, to) == 0) continue;
        struct line *line = &l->lines[to];
        struct link_opts o = { .env = env,
                               .to.port = is_broker ? BROKER_PORT : CONTROLLER_PORT,
                               .events = &events,
                               .owner = line };
        o.name = flotilla_name(to, o.to.host);
        *line =
            (struct line){ .to = to,
                           .link = link_new(&o),
                           .hello = { .self = &l->identity, .known = known, .cb = on_greeted } };
    }
}

/* NULL: that one does not run. */
static struct liar *liar_new(struct storm *s, int node, uint64_t for_ms)
{
    const struct node *n = node == 0 ? NULL : flotilla_node(s->f, node);
    if (n == NULL) return NULL;
    struct sim_process *beside = flotilla_process(s->f, node);
    struct liar *l = calloc(1, sizeof *l);
    ASSERT(l != NULL);
    *l = (struct liar){ .s = s,
                        .node = node,
                        .incarnation = sim_process_incarnation(beside),
                        .until_ms = sim_now_ms(s->sim) + for_ms,
                        .process =
                            sim_process_new_beside(beside, "liar", sim_disk_new(s->sim, NULL)),
                        .identity = n->identity,
                        .next = s->liars };
    l->identity.age = 0; /* it would fall behind that of the real process */
    s->liars = l;
    sim_process_call(l->process, dial_peers, l);
    sim_at(s->sim, ROUND_MS, on_round, l);
    return l;
}

/* ---- verbs ---- */

static bool lie(struct storm *s, const int32_t *a)
{
    int node = storm_node(s, a[0]);
    bool is_alone = node < BROKER(1) && flotilla_controllers(s->f) == 1;
    return !is_alone && liar_new(s, node, (uint64_t)a[1]) != NULL;
}

/* One that two others can do without, and where one of those lives; NULL: it has none that leads, or follows. */
static struct replica *some_victim(struct storm *s, int node, bool leads, int *other)
{
    const struct node *n = flotilla_node(s->f, node);
    for (struct replica *r = n == NULL ? NULL : n->host->replicas; r != NULL; r = r->hh.next) {
        struct replica_facts f;
        replica_facts(r, &f);
        if (!runs(r) || f.members_n < 3 || (f.role == REPLICA_LEADER) != leads) continue;
        size_t i = storm_dice(s, f.members_n);
        if (f.members[i].replica_id == f.id.replica_id) i = (i + 1) % f.members_n;
        *other = node_of_member(node, &f.members[i]);
        return r;
    }
    return NULL;
}

/* A replica that has stopped is as good as lost: so it is one of the broker that loses things in this night. */
static bool contradict(struct storm *s, const int32_t *a)
{
    int node = storm_bad_broker(s), other;
    if (!storm_can_lose_one(s)) return false;
    const struct replica *victim = some_victim(s, node, a[0] != 0, &other);
    struct liar *l = victim == NULL ? NULL : liar_new(s, other, CONTRADICT_MS);
    if (l == NULL) return false;
    l->victim = victim->key;
    storm_loses_one(s, node);
    flotilla_run(s->f, CONTRADICT_MS);
    return l->has_contradicted;
}

/* ---- the part ---- */

static void calm(struct storm *s)
{
    for (struct liar *l = s->liars; l != NULL; l = l->next) liar_end(l);
}

static void end(struct storm *s)
{
    for (struct liar *l = s->liars, *next; l != NULL; l = next) {
        next = l->next;
        free(l);
    }
}

static const struct verb verbs[] = {
    { "lie", 5, { { ARGUMENT_NODE, 0, 0 }, { ARGUMENT_MS, 300, 4000 } }, lie, false },
    { "contradict", 3, { { ARGUMENT_NUMBER, 0, 1 } }, contradict, true },
};

const struct storm_part liar_part = {
    .verbs = { .part = "liar", .at = verbs, .n = sizeof verbs / sizeof *verbs },
    .calm = calm,
    .end = end,
};
