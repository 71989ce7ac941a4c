#include "controller/bootstrap/founding.h"

#include "common/base/assert.h"

static void wait_for(struct founding_decision *out, size_t peer, int why)
{
    ASSERT(out->waits_n < LIMIT_CONTROLLERS);
    out->waits[out->waits_n].peer = peer;
    out->waits[out->waits_n++].why = why;
}

/* Somebody knows a cluster: NULL = nobody. A founded one counts before one that only remembers. */
static const struct founding_peer *who_knows_a_cluster(const struct founding_facts *f)
{
    const struct founding_peer *found = NULL;
    for (size_t i = 0; i < f->peers_n; i++) {
        const struct founding_peer *p = &f->peers[i];
        if (!p->has_answered || (!p->is_founded && uuid_is_zero(p->cluster))) continue;
        if (found == NULL || (p->is_founded && !found->is_founded)) found = p;
    }
    return found;
}

/* Not all of them would have to be asked if one knew a cluster; without one every answer counts. */
static bool is_anyone_missing(const struct founding_facts *f, struct founding_decision *out)
{
    for (size_t i = 0; i < f->peers_n; i++) {
        if (!f->peers[i].has_answered)
            wait_for(out, i, FOUNDING_NO_ANSWER);
        else if (!f->peers[i].has_same_list)
            wait_for(out, i, FOUNDING_OTHER_LIST);
    }
    return out->waits_n > 0;
}

static size_t lowest_peer(const struct founding_facts *f)
{
    size_t lowest = f->peers_n;
    for (size_t i = 0; i < f->peers_n; i++)
        if (f->peers[i].node_id < f->node_id &&
            (lowest == f->peers_n || f->peers[i].node_id < f->peers[lowest].node_id))
            lowest = i;
    return lowest; /* peers_n: it is this node */
}

/* The lowest node id's part. */
static void lead(const struct founding_facts *f, struct founding_decision *out)
{
    if (f->phase == FOUNDING_EMPTY || !f->made_genesis) {
        out->step = FOUNDING_PROPOSE;
        return;
    }
    for (size_t i = 0; i < f->peers_n; i++)
        if (!f->peers[i].has_acknowledged) wait_for(out, i, FOUNDING_NO_ACK);
    out->step = out->waits_n > 0 ? FOUNDING_SEND : FOUNDING_DECLARE;
}

static bool is_ours(const struct founding_facts *f, const struct founding_peer *p)
{
    return f->phase == FOUNDING_STORED && p->is_founded && uuid_equal(p->cluster, f->genesis);
}

void founding_decide(const struct founding_facts *f, struct founding_decision *out)
{
    *out = (struct founding_decision){ .step = FOUNDING_WAIT };
    if (f->phase >= FOUNDING_FOUNDED) {
        out->step = FOUNDING_START;
        return;
    }
    const struct founding_peer *knows = who_knows_a_cluster(f);
    if (knows != NULL && is_ours(f, knows)) {
        out->step = FOUNDING_DECLARE;
        return;
    }
    if (knows != NULL || !uuid_is_zero(f->cluster)) {
        out->step = FOUNDING_JOIN;
        out->cluster = knows != NULL ? knows->cluster : f->cluster;
        return;
    }
    if (is_anyone_missing(f, out)) return;
    if (!f->is_listed) {
        for (size_t i = 0; i < f->peers_n; i++) wait_for(out, i, FOUNDING_NO_GENESIS);
        return;
    }
    size_t lowest = lowest_peer(f);
    if (lowest == f->peers_n)
        lead(f, out);
    else
        wait_for(out, lowest, FOUNDING_NO_GENESIS);
}
