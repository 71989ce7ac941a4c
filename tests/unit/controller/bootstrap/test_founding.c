#include <string.h>

#include "common/base/rng.h"
#include "controller/bootstrap/founding.h"
#include "tests/lib/c/test.h"

static struct uuid uuid_n(uint8_t n)
{
    return (struct uuid){ { n } };
}

/* Controller `self` of three, which all have answered, empty and with the same list. */
struct scene {
    struct founding_peer peers[2];
    struct founding_facts facts;
    struct founding_decision said;
};

static void scene_init(struct scene *s, int32_t self)
{
    memset(s, 0, sizeof *s);
    s->facts = (struct founding_facts){ .node_id = self, .is_listed = true };
    s->facts.peers = s->peers;
    for (int32_t node = 1; node <= 3; node++)
        if (node != self)
            s->peers[s->facts.peers_n++] = (struct founding_peer){ .node_id = node,
                                                                   .has_answered = true,
                                                                   .has_same_list = true };
}

static void store_own(struct scene *s)
{
    s->facts.phase = FOUNDING_STORED;
    s->facts.genesis = uuid_n(7);
    s->facts.made_genesis = true;
}

static enum founding_step decide(struct scene *s)
{
    founding_decide(&s->facts, &s->said);
    return s->said.step;
}

/* ---- waiting ---- */

TEST(one_that_is_missing_is_waited_for_by_name)
{
    struct scene s;
    scene_init(&s, 1);
    s.peers[1].has_answered = false;
    assert_int_equal(decide(&s), FOUNDING_WAIT);
    assert_int_equal(s.said.waits_n, 1);
    assert_int_equal(s.said.waits[0].peer, 1);
    assert_int_equal(s.said.waits[0].why, FOUNDING_NO_ANSWER);
}

TEST(one_with_another_list_is_waited_for)
{
    struct scene s;
    scene_init(&s, 1);
    s.peers[0].has_same_list = false;
    assert_int_equal(decide(&s), FOUNDING_WAIT);
    assert_int_equal(s.said.waits[0].peer, 0);
    assert_int_equal(s.said.waits[0].why, FOUNDING_OTHER_LIST);
}

TEST(a_stored_genesis_is_not_declared_while_one_is_missing)
{
    struct scene s;
    scene_init(&s, 1);
    store_own(&s);
    s.peers[0].has_acknowledged = s.peers[1].has_acknowledged = true;
    s.peers[1].has_answered = false;
    assert_int_equal(decide(&s), FOUNDING_WAIT);
}

TEST(whoever_is_not_the_lowest_waits_for_the_lowest)
{
    struct scene s;
    scene_init(&s, 3);
    assert_int_equal(decide(&s), FOUNDING_WAIT);
    assert_int_equal(s.peers[s.said.waits[0].peer].node_id, 1);
    assert_int_equal(s.said.waits[0].why, FOUNDING_NO_GENESIS);
}

TEST(one_outside_its_own_list_makes_no_genesis)
{
    struct scene s;
    scene_init(&s, 1);
    s.facts.is_listed = false;
    assert_int_equal(decide(&s), FOUNDING_WAIT);
    assert_int_equal(s.said.waits_n, 2);
}

/* ---- founding ---- */

TEST(a_single_controller_founds_alone)
{
    struct scene s;
    scene_init(&s, 1);
    s.facts.peers_n = 0;
    assert_int_equal(decide(&s), FOUNDING_PROPOSE);
    store_own(&s);
    assert_int_equal(decide(&s), FOUNDING_DECLARE);
    s.facts.phase = FOUNDING_FOUNDED;
    assert_int_equal(decide(&s), FOUNDING_START);
    s.facts.phase = FOUNDING_STARTED;
    assert_int_equal(decide(&s), FOUNDING_START);
}

TEST(the_lowest_sends_its_genesis_until_all_have_it)
{
    struct scene s;
    scene_init(&s, 1);
    assert_int_equal(decide(&s), FOUNDING_PROPOSE);
    store_own(&s);
    assert_int_equal(decide(&s), FOUNDING_SEND);
    assert_int_equal(s.said.waits_n, 2);
    s.peers[0].has_acknowledged = true;
    assert_int_equal(decide(&s), FOUNDING_SEND);
    assert_int_equal(s.said.waits_n, 1);
    assert_int_equal(s.said.waits[0].peer, 1);
    s.peers[1].has_acknowledged = true;
    assert_int_equal(decide(&s), FOUNDING_DECLARE);
}

TEST(somebody_elses_unfounded_genesis_counts_as_none)
{
    struct scene s;
    scene_init(&s, 1);
    store_own(&s);
    s.facts.made_genesis = false;
    assert_int_equal(decide(&s), FOUNDING_PROPOSE);
}

TEST(an_unfounded_genesis_of_others_counts_as_empty)
{
    struct scene s;
    scene_init(&s, 1);
    s.peers[0].genesis = uuid_n(9);
    assert_int_equal(decide(&s), FOUNDING_PROPOSE);
}

TEST(it_is_founded_too_when_a_founded_peer_has_its_genesis)
{
    struct scene s;
    scene_init(&s, 3);
    s.facts.phase = FOUNDING_STORED;
    s.facts.genesis = uuid_n(7);
    s.peers[1].is_founded = true;
    s.peers[1].cluster = uuid_n(7);
    s.peers[0].has_answered = false; /* nobody else is needed */
    assert_int_equal(decide(&s), FOUNDING_DECLARE);
}

/* ---- newcomers ---- */

TEST(an_empty_one_that_finds_a_cluster_is_a_newcomer)
{
    struct scene s;
    scene_init(&s, 1);
    s.peers[1].is_founded = true;
    s.peers[1].cluster = uuid_n(5);
    s.peers[0].has_answered = false;
    assert_int_equal(decide(&s), FOUNDING_JOIN);
    assert_true(uuid_equal(s.said.cluster, uuid_n(5)));
}

TEST(another_genesis_does_not_make_it_a_member)
{
    struct scene s;
    scene_init(&s, 3);
    s.facts.phase = FOUNDING_STORED;
    s.facts.genesis = uuid_n(7);
    s.peers[0].is_founded = true;
    s.peers[0].cluster = uuid_n(8);
    assert_int_equal(decide(&s), FOUNDING_JOIN);
}

TEST(a_folder_that_belongs_to_a_cluster_founds_no_other)
{
    struct scene s;
    scene_init(&s, 1);
    s.facts.cluster = uuid_n(5);
    assert_int_equal(decide(&s), FOUNDING_JOIN);
    assert_true(uuid_equal(s.said.cluster, uuid_n(5)));
}

TEST(one_that_only_remembers_a_cluster_stops_a_founding)
{
    struct scene s;
    scene_init(&s, 1);
    s.peers[0].cluster = uuid_n(5);
    assert_int_equal(decide(&s), FOUNDING_JOIN);
}

/* ---- never two ---- */

/* Three controllers by these decisions, with messages of any age, crashes (memory is lost) and wipes
 * (everything is). Whatever happens, the clusters that living folders have founded are one. */
enum { NODES = 3, STEPS = 400 };

struct node {
    enum founding_phase phase;
    uint8_t genesis, cluster; /* 0 = none */
    bool made, acked[NODES];
    struct founding_peer heard[NODES];
};

struct model {
    struct rng rng;
    struct node nodes[NODES];
    uint8_t next_uuid;
    struct {
        int to;
        uint8_t genesis;
        bool is_founded;
    } mail[8]; /* genesis messages under way, delivered at any time, or never */
    size_t mail_n;
};

static struct founding_peer describe(const struct node *n, int id)
{
    return (struct founding_peer){
        .node_id = id,
        .has_answered = true,
        .has_same_list = true,
        .is_founded = n->phase >= FOUNDING_FOUNDED,
        .cluster = uuid_n(n->phase >= FOUNDING_FOUNDED ? n->genesis : n->cluster),
        .genesis = uuid_n(n->genesis),
    };
}

static void post(struct model *m, int to, uint8_t genesis, bool is_founded)
{
    size_t at = m->mail_n < 8 ? m->mail_n++ : rng_below(&m->rng, 8);
    m->mail[at].to = to;
    m->mail[at].genesis = genesis;
    m->mail[at].is_founded = is_founded;
}

static void act(struct model *m, int self)
{
    struct node *n = &m->nodes[self];
    struct founding_peer peers[NODES];
    struct founding_facts f = { .node_id = self,
                                .phase = n->phase,
                                .genesis = uuid_n(n->genesis),
                                .made_genesis = n->made,
                                .cluster = uuid_n(n->cluster),
                                .is_listed = true,
                                .peers = peers };
    struct founding_decision d;
    for (int i = 0; i < NODES; i++) {
        if (i == self) continue;
        peers[f.peers_n] = n->heard[i];
        peers[f.peers_n].node_id = i;
        peers[f.peers_n++].has_acknowledged = n->acked[i];
    }
    founding_decide(&f, &d);
    switch (d.step) {
    case FOUNDING_WAIT:
    case FOUNDING_JOIN: return;
    case FOUNDING_PROPOSE:
        n->phase = FOUNDING_STORED;
        n->genesis = ++m->next_uuid;
        n->made = true;
        memset(n->acked, 0, sizeof n->acked);
        return;
    case FOUNDING_SEND:
        for (size_t i = 0; i < d.waits_n; i++)
            post(m, peers[d.waits[i].peer].node_id, n->genesis, false);
        return;
    case FOUNDING_DECLARE:
        n->phase = FOUNDING_FOUNDED;
        for (int i = 0; i < NODES; i++)
            if (i != self && n->made) post(m, i, n->genesis, true);
        return;
    case FOUNDING_START:
        n->phase = FOUNDING_STARTED;
        n->cluster = n->genesis;
        return;
    }
}

/* As founder.c does with a Genesis: refused by whoever belongs to a cluster. */
static void deliver(struct model *m)
{
    if (m->mail_n == 0) return;
    size_t at = rng_below(&m->rng, m->mail_n);
    struct node *to = &m->nodes[m->mail[at].to];
    uint8_t genesis = m->mail[at].genesis;
    bool is_founded = m->mail[at].is_founded;
    m->mail[at] = m->mail[--m->mail_n];
    if (to->phase >= FOUNDING_FOUNDED || to->cluster != 0) return;
    if (is_founded) {
        if (to->phase == FOUNDING_STORED && to->genesis == genesis) to->phase = FOUNDING_FOUNDED;
        return;
    }
    to->phase = FOUNDING_STORED;
    to->genesis = genesis;
    to->made = false;
    if (m->nodes[0].genesis == genesis && m->nodes[0].made)
        m->nodes[0].acked[to - m->nodes] = true; /* the answer */
}

static void check_one_cluster(const struct model *m, uint64_t seed)
{
    uint8_t cluster = 0;
    for (int i = 0; i < NODES; i++) {
        if (m->nodes[i].phase < FOUNDING_FOUNDED) continue;
        if (cluster == 0) cluster = m->nodes[i].genesis;
        if (cluster != m->nodes[i].genesis) fail_msg("two clusters, seed %d", (int)seed);
    }
}

static size_t run_model(uint64_t seed, bool wipes)
{
    struct model m = { .rng = { seed } };
    for (int step = 0; step < STEPS; step++) {
        int self = (int)rng_below(&m.rng, NODES), other = (int)rng_below(&m.rng, NODES);
        struct node *n = &m.nodes[self];
        switch (rng_below(&m.rng, 100)) {
        case 0: /* a crash: what it heard is gone */
            memset(n->heard, 0, sizeof n->heard);
            memset(n->acked, 0, sizeof n->acked);
            break;
        case 1:
            if (wipes) memset(n, 0, sizeof *n);
            break;
        default:
            if (self != other) n->heard[other] = describe(&m.nodes[other], other);
            if (rng_below(&m.rng, 2) == 0)
                act(&m, self);
            else
                deliver(&m);
        }
        check_one_cluster(&m, seed);
        if (m.next_uuid == UINT8_MAX) break;
    }
    size_t founded = 0;
    for (int i = 0; i < NODES; i++) founded += m.nodes[i].phase == FOUNDING_STARTED;
    return founded;
}

TEST(one_list_never_becomes_two_clusters)
{
    for (uint64_t seed = 1; seed <= 3000; seed++) run_model(seed, true);
}

TEST(without_wipes_all_become_members)
{
    for (uint64_t seed = 1; seed <= 500; seed++) assert_int_equal(run_model(seed, false), NODES);
}
