/* What the leading controller wants against what the brokers have, without asking anybody's opinion: folders all
 * night, replicas and their members when all is at rest. */
#include <inttypes.h>
#include <stdlib.h>

#include "broker/broker.h"
#include "common/base/assert.h"
#include "controller/controller.h"
#include "controller/plan/seen.h"
#include "controller/reconcile/reconciler_private.h"
#include "tests/sim/random/storm.h"

enum { LOOK_MS = 500, GONE_LOOKS_MAX = 6, REPLICA_IDS_MAX = 1024, COMES_ABOUT_MS = 20000 };

struct wishes {
    struct uuid homes[REPLICA_IDS_MAX]; /* the data folder that each was made in */
    uint64_t gone_replica, gone_looks;  /* whose folder is missed, and since how many looks */
    uint32_t term;                      /* the highest that a controller was seen to lead in */
};

/* NULL: no controller leads, or only one that hangs and has not heard that others have led since. */
static struct reconciler *reconciler_of(struct storm *s)
{
    int chief = flotilla_leader(s->f);
    if (chief == 0) return NULL;
    struct controller *c = flotilla_controller(s->f, chief);
    if (metadata_group_term(c->metadata) < s->wishes->term) return NULL;
    s->wishes->term = metadata_group_term(c->metadata);
    return c->reconciler;
}

/* ---- all night ---- */

static bool has_folder(struct flotilla *f, const struct wanted_partition *w,
                       const struct wanted_replica *r)
{
    char topic[UUID_TEXT_SIZE], path[128];
    size_t n;
    uuid_to_text(w->topic_id, topic);
    snprintf(path, sizeof path, "data/partitions/%s-%d-%" PRIu64 "/partition.meta", topic,
             w->partition, r->replica_id);
    return sim_disk_peek_durable(flotilla_disk(f, BROKER(r->broker)), path, &n) != NULL;
}

/* 0: each replica that was made and is not given up has its folder, also on its way out. */
static uint64_t some_folder_gone(struct storm *s, const struct wanted *w)
{
    for (const struct wanted_partition *x = w->partitions; x < w->partitions + w->partitions_n; x++)
        for (const struct wanted_replica *r = x->replicas; r < x->replicas + x->n; r++)
            if (r->created && r->fate != FATE_LOST && BROKER(r->broker) != storm_loser(s) &&
                !storm_has_removed_folder(s, r->replica_id) && !has_folder(s->f, x, r))
                return r->replica_id;
    return 0;
}

/* I15, P11: nobody removes a folder whose tombstone is not committed. A controller that was deposed a
 * moment ago may not know of one yet; and a broker's loss is none of ours. */
static void no_folder_goes_without_a_tombstone(struct storm *s, struct reconciler *chief)
{
    struct wishes *all = s->wishes;
    uint64_t gone = chief == NULL ? 0 : some_folder_gone(s, reconciler_wanted(chief));
    all->gone_looks = gone != 0 && gone == all->gone_replica ? all->gone_looks + 1 : 0;
    all->gone_replica = gone;
    if (all->gone_looks > GONE_LOOKS_MAX)
        storm_fail(s, "a folder was removed without a tombstone: replica %" PRIu64, gone);
}

/* P6: a broker with another data folder is not taken for the one before while replicas are wanted there. */
static void no_replica_is_wanted_in_another_folder(struct storm *s, struct reconciler *chief)
{
    const struct wanted *w = reconciler_wanted(chief);
    for (const struct wanted_partition *x = w->partitions; x < w->partitions + w->partitions_n; x++)
        for (const struct wanted_replica *r = x->replicas; r < x->replicas + x->n; r++) {
            if (!r->created || r->fate != FATE_STAYS || x->deleting) continue;
            ASSERT(r->replica_id < REPLICA_IDS_MAX);
            struct uuid *home = &s->wishes->homes[r->replica_id];
            struct uuid folder_id = reconciler_broker(chief, r->broker)->folder_id;
            if (uuid_is_zero(*home)) *home = folder_id;
            if (!uuid_equal(*home, folder_id))
                storm_fail(s, "a replica is wanted in another data folder: %" PRIu64,
                           r->replica_id);
        }
}

static void look(void *arg)
{
    struct storm *s = arg;
    if (s->wishes == NULL) return;
    struct reconciler *chief = reconciler_of(s);
    no_folder_goes_without_a_tombstone(s, chief);
    if (chief != NULL) no_replica_is_wanted_in_another_folder(s, chief);
    if (chief != NULL && chief->missed > 0)
        storm_fail(s, "the reconciler's worklist missed a change that its audit then found");
    sim_at(s->sim, LOOK_MS, look, s);
}

/* ---- at rest ---- */

struct search {
    uint64_t replica_id;
    struct replica_facts facts;
    bool is_found;
};

static void find_replica(void *arg, struct partition *partition)
{
    struct search *x = arg;
    struct replica *r = partition_replica(partition);
    if (r == NULL || x->is_found) return;
    replica_facts(r, &x->facts);
    x->is_found = x->facts.id.replica_id == x->replica_id;
}

static bool isr_is_incomplete(const struct replica_facts *leading)
{
    for (size_t i = 0; i < leading->members_n; i++)
        if (!member_sync_is_in_isr(leading->sync[i])) return true;
    return false;
}

static bool all_vote(const struct wanted_partition *w, const struct replica_facts *f)
{
    size_t voters = 0;
    for (const struct wanted_replica *r = w->replicas; r < w->replicas + w->n; r++)
        for (const struct member *m = f->members; m < f->members + f->members_n; m++)
            voters += m->replica_id == r->replica_id && m->node_id == r->broker &&
                      m->role == MEMBER_VOTER;
    return voters == w->n && f->members_n == w->n;
}

/* Another replica than the preferred one may lead only while that one is unfit, or while the
 * controller backs off after returns that failed. */
static bool may_lead(struct reconciler *chief, const struct wanted_partition *w,
                     const struct wanted_replica *r)
{
    struct seen seen;
    sessions_seen(chief->opts.sessions, &seen);
    return r == wanted_preferred(w) || seen_why_unfit(&seen, w, wanted_preferred(w)) != NULL ||
           rebalance_schedule(&chief->rebalance, w, &seen, reconciler_now_ms(chief)).is_backing_off;
}

/* NULL: it is as it is wanted. */
static const char *difference(struct storm *s, struct reconciler *chief,
                              const struct wanted_partition *w)
{
    size_t leaders = 0;
    if (w->deleting) return "it is not deleted";
    for (const struct wanted_replica *r = w->replicas; r < w->replicas + w->n; r++) {
        const struct broker *b = flotilla_broker(s->f, r->broker);
        struct search x = { .replica_id = r->replica_id };
        if (b != NULL) catalog_each(b->catalog, find_replica, &x);
        if (r->fate != FATE_STAYS) return "a replica has not left";
        if (!x.is_found || x.facts.state != REPLICA_RUNNING) return "a replica does not run";
        if (!all_vote(w, &x.facts)) return "a replica knows other members";
        if (x.facts.serving && !may_lead(chief, w, r))
            return "leadership has not returned to the preferred replica";
        if (x.facts.serving && isr_is_incomplete(&x.facts)) return "a replica is not in sync";
        leaders += x.facts.serving;
    }
    return leaders == 1 ? NULL : "it has not one leader";
}

/* I18, P16: the controllers say that all is settled, and it is so. Rot that is found only now, and an election
 * that somebody asked for, take their time. */
static void what_is_called_settled_is_so(struct storm *s)
{
    for (uint64_t end_ms = sim_now_ms(s->sim) + COMES_ABOUT_MS;; flotilla_run(s->f, LOOK_MS)) {
        struct reconciler *chief = reconciler_of(s);
        const struct wanted *w = chief == NULL ? NULL : reconciler_wanted(chief);
        const char *why = chief == NULL ? "no controller leads" : NULL;
        uint64_t raft_group = METADATA_RAFT_GROUP;
        for (size_t i = 0; why == NULL && i < w->partitions_n; i++) {
            why = difference(s, chief, &w->partitions[i]);
            raft_group = w->partitions[i].raft_group;
        }
        if (why == NULL) return;
        if (sim_now_ms(s->sim) > end_ms)
            storm_fail(s, "what is called settled is not: raft group %" PRIu64 ": %s", raft_group,
                       why);
        storm_replace_faulty(s);
    }
}

/* ---- the part ---- */

static void begin(struct storm *s)
{
    s->wishes = calloc(1, sizeof *s->wishes);
    ASSERT(s->wishes != NULL);
    look(s);
}

static void end(struct storm *s)
{
    free(s->wishes);
    s->wishes = NULL; /* the world runs on while other parts end */
}

const struct storm_part wanted_part = {
    .verbs = { .part = "wanted" },
    .begin = begin,
    .judge = what_is_called_settled_is_so,
    .end = end,
};
