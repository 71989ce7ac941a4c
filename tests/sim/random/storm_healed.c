/* I17, P15: when the storm is over, all goes on.
 *
 * The ten election timeouts of I17 begin after the faults end, and after any job that a slow
 * disk still delays. */
#include <inttypes.h>

#include "tests/sim/random/storm_promises.h"
#include "tests/sim/random/storm_seen.h"

enum { ELECTION_MS = 750 };

/* One that has been acknowledged nothing of what it wrote since, or NULL. */
static const struct kafka_writer *waiting_writer(const struct promises *p)
{
    for (int i = 0; i < STORM_WRITERS; i++)
        if (kafka_writer_acked(p->s->writers[i]) <= p->written_at_healing[i])
            return p->s->writers[i];
    return NULL;
}

/* Damage may last until a replica is replaced; until then neither it nor who copies from it goes on. */
static bool is_well(const struct seen_now *x)
{
    return x->facts.state != REPLICA_FAULTY && x->facts.problem == NULL;
}

static bool is_voter_of_a_leader(const struct promises *p, const struct seen_now *x)
{
    for (const struct seen_process *s = p->seen; s <= p->seen + FLOTILLA_NODES; s++)
        for (const struct seen_now *y = s->at; y < s->at + s->n; y++) {
            const struct replica_facts *f = &y->facts;
            if (f->id.raft_group != x->facts.id.raft_group || !f->serving || !is_well(y)) continue;
            for (const struct member *m = f->members; m < f->members + f->members_n; m++)
                if (m->replica_id == x->facts.id.replica_id) return m->role == MEMBER_VOTER;
        }
    return false;
}

/* One that lacks some of what was committed by then, or NULL. */
static const struct seen_now *lagging_voter(struct promises *p)
{
    for (const struct seen_process *s = p->seen; s <= p->seen + FLOTILLA_NODES; s++)
        for (const struct seen_now *x = s->at; x < s->at + s->n; x++)
            if (x->facts.applied_index + 1 <
                    promises_group(p, x->facts.id.raft_group)->healed_end &&
                is_well(x) && is_voter_of_a_leader(p, x))
                return x;
    return NULL;
}

static bool runs_well(const struct promises *p, uint64_t raft_group, uint64_t replica_id)
{
    for (const struct seen_process *s = p->seen; s <= p->seen + FLOTILLA_NODES; s++)
        for (const struct seen_now *x = s->at; x < s->at + s->n; x++)
            if (x->facts.id.raft_group == raft_group && x->facts.id.replica_id == replica_id)
                return x->facts.state == REPLICA_RUNNING && is_well(x);
    return false;
}

/* Of those that it knows. */
static bool majority_runs_well(const struct promises *p, const struct replica_facts *f)
{
    size_t voters = 0, well = 0;
    for (const struct member *m = f->members; m < f->members + f->members_n; m++) {
        voters += m->role == MEMBER_VOTER;
        well += m->role == MEMBER_VOTER && runs_well(p, f->id.raft_group, m->replica_id);
    }
    return well > voters / 2;
}

/* Nobody serves, and by what each of its replicas knows somebody could. */
static bool lacks_a_leader(const struct promises *p, uint64_t raft_group)
{
    bool is_seen = false;
    for (const struct seen_process *s = p->seen; s <= p->seen + FLOTILLA_NODES; s++)
        for (const struct seen_now *x = s->at; x < s->at + s->n; x++) {
            const struct replica_facts *f = &x->facts;
            if (f->id.raft_group != raft_group || f->members_n == 0) continue;
            if (f->serving || f->closing_in_log || !majority_runs_well(p, f)) return false;
            is_seen = true;
        }
    return is_seen;
}

/* I17, P15: of every raft group, the controllers' own too, and from when its replicas have started. */
static void who_has_a_majority_has_a_leader(void *arg)
{
    struct promises *p = arg;
    uint64_t now_ms = sim_now_ms(p->s->sim);
    for (struct known_group *g = p->groups; g != NULL; g = g->hh.next) {
        if (g->led_ms == 0 || !lacks_a_leader(p, g->raft_group)) g->led_ms = now_ms;
        if (now_ms - g->led_ms > 10 * ELECTION_MS)
            BROKEN(p, "all is whole again, and nobody leads: raft group %" PRIu64, g->raft_group);
    }
    sim_at(p->s->sim, LOOK_LONG_MS, who_has_a_majority_has_a_leader, p);
}

static bool all_goes_on(void *arg)
{
    return waiting_writer(arg) == NULL && lagging_voter(arg) == NULL;
}

static uint64_t longest_job_left_ms(struct storm *s)
{
    uint64_t longest_ms = 0;
    for (int i = 1; i <= FLOTILLA_NODES; i++) {
        if (storm_node(s, i) == 0) continue;
        uint64_t left_ms = sim_process_jobs_left_ms(flotilla_process(s->f, i));
        if (left_ms > longest_ms) longest_ms = left_ms;
    }
    return longest_ms;
}

/* I17, P15 */
void promises_healed(struct promises *p)
{
    for (int i = 0; i < STORM_WRITERS; i++)
        p->written_at_healing[i] = kafka_writer_written(p->s->writers[i]);
    for (struct known_group *g = p->groups; g != NULL; g = g->hh.next)
        g->healed_end = g->committed_end;
    who_has_a_majority_has_a_leader(p);
    uint64_t limit_ms = longest_job_left_ms(p->s) + 10 * ELECTION_MS;
    if (flotilla_run_until(p->s->f, all_goes_on, p, limit_ms)) return;
    if (waiting_writer(p) != NULL)
        BROKEN(p, "all is whole again, and writing does not go on: %s waits",
               kafka_writer_name(waiting_writer(p)));
    const struct rlog_id *id = &lagging_voter(p)->facts.id;
    BROKEN(p,
           "all is whole again, and a voter does not catch up: raft group %" PRIu64
           ", replica %" PRIu64,
           id->raft_group, id->replica_id);
}
