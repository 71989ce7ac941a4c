/* A broker or a controller restarts without its last writes, which it has acknowledged:
 *
 * 1. Copy its directory, let it run on for less than a second, and kill it.
 * 2. Wait until every other voter has stored all that it had, so that no record may be lost.
 * 3. Roll its logs back and start it. The leaders must repair them, while all other faults go on.
 *
 * The logs stay as they are if step 2 takes too long, or if the node has voted or its replicas have
 * changed since the copy. */
#include "tests/sim/random/storm_tails.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/node/node.h"
#include "common/raft/replica_private.h"
#include "tests/sim/cluster/lost_tail.h"
#include "tests/sim/random/storm_disks.h"
#include "tests/sim/random/storm_seen.h"
#include "tests/sim/random/storm_tally.h"

enum { STORED_MS = 300, RESTART_MS = 100 };

struct log_end {
    struct replica_key key;
    uint64_t term, vote, last_index, last_term;
    struct configuration members;
};

struct log_ends {
    struct storm *s;
    int node;
    uint32_t incarnation;
    uint64_t fence_index;
    uint64_t stored_age, announced_age; /* of the data directory */
    struct log_end at[SEEN_MAX];
    size_t n;
};

struct tails {
    struct log_ends lost;
    struct tails *earlier;
};

uint64_t storm_lost_tail_end(const struct storm *s, const struct rlog_id *id)
{
    uint64_t index = 0;
    for (const struct tails *t = s->tails; t != NULL; t = t->earlier)
        for (const struct log_end *e = t->lost.at; e < t->lost.at + t->lost.n; e++)
            if (e->key.raft_group == id->raft_group && e->key.replica_id == id->replica_id &&
                e->last_index > index)
                index = e->last_index;
    return index;
}

/* Returns false unless the node and all of its replicas run. */
static bool find_ends(struct storm *s, int node, struct log_ends *out)
{
    if (!flotilla_node_is_ready(s->f, node)) return false;
    *out = (struct log_ends){ .s = s,
                              .node = node,
                              .incarnation = sim_process_incarnation(flotilla_process(s->f, node)),
                              .fence_index = disks_fence(s->f, node, 0, 0).applied_index,
                              .stored_age = host_age(flotilla_node(s->f, node)->host),
                              .announced_age = flotilla_node(s->f, node)->identity.age };
    for (struct replica *r = flotilla_node(s->f, node)->host->replicas; r != NULL; r = r->hh.next) {
        if (r->state != REPLICA_RUNNING || out->n == SEEN_MAX) return false;
        uint64_t last = rlog_last_index(r->log);
        out->at[out->n++] = (struct log_end){ .key = r->key,
                                              .term = r->raft.current_term,
                                              .vote = r->raft.voted_for,
                                              .last_index = last,
                                              .last_term = rlog_term(r->log, last),
                                              .members = *replica_configuration(r) };
    }
    return true;
}

static bool has_only_appended(const struct log_ends *before, const struct log_ends *after)
{
    bool has_appended = false;
    if (before->incarnation != after->incarnation || before->n != after->n ||
        before->fence_index != after->fence_index)
        return false;
    /* The peers would prove the directory outdated, which storm_copies.c covers. */
    if (after->announced_age > before->stored_age) return false;
    for (size_t i = 0; i < after->n; i++) {
        const struct log_end *a = &before->at[i], *b = &after->at[i];
        if (memcmp(&a->key, &b->key, sizeof a->key) != 0 || a->term != b->term ||
            a->vote != b->vote)
            return false;
        if (a->last_index != b->last_index && configuration_voters(&b->members) < 3) return false;
        has_appended |= b->last_index > a->last_index;
    }
    return has_appended;
}

static bool member_has(const struct log_ends *x, const struct log_end *e, const struct member *m)
{
    int node = x->node >= BROKER(1) ? BROKER(m->node_id) : CONTROLLER(m->node_id);
    if (m->replica_id == e->key.replica_id || m->role != MEMBER_VOTER) return true;
    const struct node *n = flotilla_node(x->s->f, node);
    struct replica *r = n != NULL ? host_find(n->host, e->key.raft_group, m->replica_id) : NULL;
    return r != NULL && replica_log(r) != NULL && rlog_durable_index(r->log) >= e->last_index &&
           rlog_term(r->log, e->last_index) == e->last_term;
}

static bool others_have_all(void *arg)
{
    const struct log_ends *x = arg;
    for (const struct log_end *e = x->at; e < x->at + x->n; e++)
        for (size_t i = 0; i < e->members.n; i++)
            if (!member_has(x, e, &e->members.members[i])) return false;
    return true;
}

static void roll_back(struct storm *s, const struct log_ends *lost, const struct sim_disk *mark)
{
    bool is_broker = lost->node >= BROKER(1);
    struct tails *t = malloc(sizeof *t);
    ASSERT(t != NULL);
    *t = (struct tails){ .lost = *lost, .earlier = s->tails };
    s->tails = t;
    lost_tail_roll_back(s->f, lost->node, mark,
                        is_broker || storm_dice(s, 2) == 0 ? LOST_TAIL_LOGS : LOST_TAIL_DIRECTORY);
    tally_corner(s->tally, "a broker loses its tail", is_broker);
    tally_corner(s->tally, "a controller loses its tail", !is_broker);
}

static bool lose_tail(struct storm *s, const int32_t *a)
{
    struct log_ends before, after;
    int node = storm_node(s, a[0]);
    if (node == 0 || !find_ends(s, node, &before)) return false;
    const struct sim_disk *mark = lost_tail_mark(s->f, node);
    uint64_t marked_ms = sim_now_ms(s->sim);
    if (node < BROKER(1)) /* the metadata log is often idle */
        sysadmin_set(s->admin, SYSADMIN_TOPIC, STORM_TOPIC, "flush.ms", a[1] % 2 == 0 ? "1" : "2");
    flotilla_run(s->f, (uint64_t)a[1]);
    if (sim_now_ms(s->sim) - marked_ms > 1000 || !find_ends(s, node, &after) ||
        !has_only_appended(&before, &after))
        return false;
    flotilla_kill(s->f, node, SIM_KILL);
    bool may_lose = flotilla_run_until(s->f, others_have_all, &after, STORED_MS) &&
                    sim_process_incarnation(flotilla_process(s->f, node)) == after.incarnation;
    if (may_lose) roll_back(s, &after, mark);
    storm_starts_again(s, node, RESTART_MS);
    return may_lose;
}

static void release(struct storm *s)
{
    while (s->tails != NULL) {
        struct tails *t = s->tails;
        s->tails = t->earlier;
        free(t);
    }
}

static const struct verb verbs[] = {
    { "lose-tail", 9, { { ARGUMENT_NODE, 0, 0 }, { ARGUMENT_MS, 100, 900 } }, lose_tail, true },
};

const struct storm_part tails_part = {
    .verbs = { .part = "tails", .at = verbs, .n = sizeof verbs / sizeof *verbs },
    .release = release,
};
