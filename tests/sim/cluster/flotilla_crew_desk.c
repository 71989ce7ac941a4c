/* What the judge of a crew sees over the coordinators' shoulders; it changes nothing there.
 *
 * Promises about time bind a coordinator only while it is one and its process runs: a new one, or one that
 * stood still, gives everybody all of his time again. So each broker is looked at every few milliseconds,
 * and a judge first asks since when nothing has happened to it. */
#include "broker/broker.h"
#include "broker/group/consumer_group.h"
#include "tests/sim/cluster/flotilla_crew_private.h"

enum { LOOK_MS = 20, STANDS_STILL_MS = 50 };

/* ---- one broker -------------------------------------------------------------------------------- */

/* NULL: it does not think that it coordinates the crew. */
static const struct desk *desk_of(const struct crew *c, int n)
{
    const struct broker *b = flotilla_broker(c->f, n);
    int32_t number = coordinator_partition(slice_of_text(c->group), CREW_OFFSETS_PARTITIONS);
    if (b == NULL || b->coordinator == NULL) return NULL;
    for (const struct desk *d = NULL; (d = coordinator_next_desk(b->coordinator, d)) != NULL;)
        if (d->shard.number == number && partition_replica(d->shard.partition) != NULL) return d;
    return NULL;
}

static bool has_member(const struct crew *c, const struct desk *d, const char *id)
{
    const struct consumer_group *cg = consumer_group_look(d, slice_of_text(c->group));
    if (cg == NULL) return false;
    const struct modern_group *g = consumer_group_modern(cg);
    if (g == NULL) return classic_group_has(consumer_group_classic(cg), slice_of_text(id));
    for (const struct modern_member *m = NULL; (m = modern_group_next_member(g, m)) != NULL;)
        if (slice_equal_text(m->id, id)) return true;
    return false;
}

/* The id of the classic member that is static; empty: there is none. */
static struct slice name_holder(const struct crew *c, const struct desk *d)
{
    const struct consumer_group *cg = consumer_group_look(d, slice_of_text(c->group));
    const struct classic_group *g = cg == NULL ? NULL : consumer_group_classic(cg);
    for (const struct classic_member *m = NULL;
         g != NULL && (m = classic_group_next_member(g, m)) != NULL;)
        if (m->is.instance_id.n > 0) return m->is.id;
    return slice_of("", 0);
}

/* There are other voters, and nothing that it says gets to another broker. */
static bool is_alone(const struct crew *c, int n, const struct replica_facts *facts)
{
    size_t voters = 0;
    for (size_t i = 0; i < facts->members_n; i++) voters += facts->members[i].role == MEMBER_VOTER;
    for (int i = 1; i <= flotilla_brokers(c->f); i++)
        if (i != n &&
            !sim_is_cut(flotilla_process(c->f, BROKER(n)), flotilla_process(c->f, BROKER(i))))
            return false;
    return voters > 1;
}

static const struct post *look_at(struct crew *c, int n)
{
    struct post *p = &c->posts[n];
    const struct desk *d = desk_of(c, n);
    const struct sim_process *process = flotilla_process(c->f, BROKER(n));
    uint64_t now_ms = sim_now_ms(c->sim);
    struct replica_facts facts = { .term = 0 };
    if (d != NULL) replica_facts(partition_replica(d->shard.partition), &facts);
    if (facts.term != p->term) c->moved_ms = now_ms;
    if (d == NULL || facts.term != p->term)
        *p = (struct post){ .term = facts.term, .opened_ms = now_ms, .unsteady_ms = now_ms };
    if (d == NULL) return p;
    if (sim_process_is_paused(process) || sim_process_stalled_ms(process) > STANDS_STILL_MS)
        p->unsteady_ms = now_ms;
    if (!is_alone(c, n, &facts))
        p->alone_ms = 0;
    else if (p->alone_ms == 0)
        p->alone_ms = now_ms;
    if (!slice_equal_text(name_holder(c, d), p->holder)) {
        slice_to_text(name_holder(c, d), p->holder, sizeof p->holder);
        p->holder_ms = now_ms;
    }
    return p;
}

/* ---- all of them, all the time ------------------------------------------------------------------- */

/* Else its partitions would be nobody's for ever. Each change of the protocol begins sessions anew. */
static void who_is_silent_is_out(const struct crew *c, int n, const struct hand *m)
{
    uint64_t since_ms = m->gone_ms > c->posts[n].unsteady_ms ? m->gone_ms : c->posts[n].unsteady_ms;
    if (c->protocol == CREW_MIXED || m->gone_id[0] == '\0') return;
    if (sim_now_ms(c->sim) > since_ms + m->speaks->session_ms + SLACK_MS &&
        has_member(c, desk_of(c, n), m->gone_id))
        BROKEN(m, "%s has been silent for more than its session, and is a member still",
               m->gone_id);
}

static void look(void *arg)
{
    struct crew *c = arg;
    c->is_watched = !c->is_ending;
    if (c->is_ending) return;
    for (int n = 1; n <= flotilla_brokers(c->f); n++) {
        if (look_at(c, n)->term == 0) continue;
        for (int i = 0; i < CREW; i++) who_is_silent_is_out(c, n, &c->members[i]);
    }
    sim_at(c->sim, LOOK_MS, look, c);
}

void desks_watch(struct crew *c)
{
    look(c);
}

void desks_leave(struct crew *c)
{
    c->is_ending = true;
    while (c->is_watched) flotilla_run(c->f, LOOK_MS);
}

/* ---- the one that a member asks ------------------------------------------------------------------ */

static int broker_asked(const struct hand *m)
{
    char name[32];
    for (int n = 1; n <= flotilla_brokers(m->crew->f); n++)
        if (strcmp(flotilla_name(BROKER(n), name), m->k->brokers[m->coordinator].host) == 0)
            return n;
    UNREACHABLE();
}

const struct post *desk_post(const struct hand *m)
{
    return look_at(m->crew, broker_asked(m));
}

bool desk_is_steady_since(const struct hand *m, uint64_t ms)
{
    return m->found_ms <= ms && m->hung_until_ms < ms && desk_post(m)->unsteady_ms < ms;
}

bool desk_was_deposed(const struct hand *m)
{
    uint32_t term = desk_post(m)->term;
    for (int n = 1; n <= flotilla_brokers(m->crew->f); n++)
        if (look_at(m->crew, n)->term > term) return true;
    return false;
}

bool desk_has(const struct hand *m)
{
    const struct desk *d = desk_of(m->crew, broker_asked(m));
    return d != NULL && has_member(m->crew, d, m->id);
}

static void read_classic(const struct hand *m, const struct group_metadata_value *v,
                         struct committed *out)
{
    out->generation = v->generation;
    for (uint32_t i = 0; i < v->members.n; i++) {
        if (!slice_equal_text(v->members.at[i].member_id, m->id)) continue;
        out->has_member = true;
        out->assignment = v->members.at[i].assignment;
    }
}

bool desk_committed(const struct hand *m, struct committed *out)
{
    const struct crew *c = m->crew;
    const struct desk *d = desk_of(c, broker_asked(m));
    struct slice group = slice_of_text(c->group);
    struct coordinator_key classic = { .kind = COORDINATOR_KEY_GROUP_METADATA,
                                       .group_metadata = { group } };
    struct coordinator_key modern = { .kind = COORDINATOR_KEY_CONSUMER_GROUP,
                                      .consumer_group = { group } };
    union stored_value v;
    struct arena a;
    *out = (struct committed){ .generation = 0 };
    if (d == NULL || c->protocol == CREW_MIXED) return false;
    const struct ledger_group *g = ledger_group(d->ledger, group);
    arena_init(&a, MIB(1));
    if (stored_value_decode(classic.kind, ledger_value(g, &classic), &a, &v) == STATUS_OK)
        read_classic(m, &v.classic, out);
    if (stored_value_decode(modern.kind, ledger_value(g, &modern), &a, &v) == STATUS_OK)
        out->generation = v.modern.epoch;
    arena_close(&a);
    return true;
}
