#include "controller/recovery/refounding.h"

static bool is_led(const struct refounding_facts *f, struct refounding_decision *out)
{
    for (size_t i = 0; i < f->peers_n; i++) {
        if (!f->peers[i].has_answered || f->peers[i].leader_id < 0) continue;
        out->peer = i;
        return true;
    }
    return false;
}

/* One that answers and votes in nothing that this folder knows joined later: it may vote by now. */
static bool may_vote(const struct refounding_peer *p)
{
    return p->votes || p->has_answered;
}

static bool is_majority_here(const struct refounding_facts *f, struct refounding_decision *out)
{
    size_t voters = f->votes, here = f->votes;
    for (size_t i = 0; i < f->peers_n; i++) {
        voters += may_vote(&f->peers[i]);
        here += f->peers[i].has_answered;
        if (f->peers[i].has_answered) out->peer = i;
    }
    return here > voters / 2;
}

static bool is_alone(const struct refounding_facts *f)
{
    for (size_t i = 0; i < f->peers_n; i++)
        if (may_vote(&f->peers[i])) return false;
    return f->votes;
}

static enum refounding_verdict judge(const struct refounding_facts *f,
                                     struct refounding_decision *out)
{
    if (f->phase == FOUNDING_REFOUNDING) return REFOUNDING_GOES_ON;
    if (f->phase != FOUNDING_STARTED) return REFOUNDING_NOT_FOUNDED;
    if (!f->has_metadata) return REFOUNDING_NO_METADATA;
    if (f->has_original) return REFOUNDING_CLONED;
    if (is_led(f, out)) return REFOUNDING_LED;
    if (is_alone(f)) return f->is_damaged ? REFOUNDING_GOES : REFOUNDING_ALONE;
    return is_majority_here(f, out) ? REFOUNDING_HAS_MAJORITY : REFOUNDING_GOES;
}

void refounding_decide(const struct refounding_facts *f, struct refounding_decision *out)
{
    *out = (struct refounding_decision){ .verdict = REFOUNDING_GOES };
    out->verdict = judge(f, out);
}
