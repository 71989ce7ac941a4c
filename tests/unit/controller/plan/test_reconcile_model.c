/* The planner against the real tables and a toy cluster, for many seeds: whatever is lost, late or
 * down, nothing happens that must not (toy_cluster.h asserts it), and once everything is up again it
 * converges: what runs is what should run, and nothing is left over. */
#include "controller/plan/placement.h"
#include "controller/state/query_wanted.h"
#include "tests/lib/c/test.h"
#include "tests/unit/controller/plan/toy_cluster.h"
#include "tests/unit/controller/state/fixture.h"

enum { REPLACE_AFTER_MS = 5000 };
enum { STEP_MS = 250, FLYING = 256, CHAOS_STEPS = 250, HEAL_STEPS = 600, SEEDS = 15 };

struct flying {
    struct action action;
    uint64_t fence;
    uint64_t controller; /* which one sent it */
    int delay;           /* steps until it arrives */
    bool loses_answer;
};

struct model {
    struct fixture f;
    struct toy toy;
    struct attempts attempts;
    struct ailments ailments;
    uint64_t now_ms;
    uint64_t controller; /* counts the leaders */
    struct flying flying[FLYING];
    size_t flying_n;
    bool is_calm; /* healing: no accidents */
    uint8_t next_topic;
    uint64_t counts[ACTION_KINDS];
};

static uint64_t dice(struct model *m, uint64_t below)
{
    return rng_below(&m->toy.rng, below);
}

static bool one_in(struct model *m, uint64_t n)
{
    return dice(m, n) == 0;
}

/* ---- tables ---- */

static void join_broker(struct model *m, int32_t id)
{
    struct toy_broker *b = toy_broker(&m->toy, id);
    struct metadata_command c =
        register_command(&m->f.arena, id, (uint8_t)(b->folder * 8 + id), b->boot, b->boot);
    assert_int_equal(apply(&m->f, &c), STATUS_OK);
}

static struct wanted read_wanted(struct model *m, struct arena *a)
{
    struct wanted w;
    assert_int_equal(query_wanted(m->f.store, a, &w), STATUS_OK);
    return w;
}

static void record_of(struct model *m, const struct action *x)
{
    struct metadata_command c = command_of(METADATA_COMMAND_RECORD_REPLICAS);
    metadata_command_recorded_array_init(&c.record_replicas.replicas, &m->f.arena, 1);
    c.record_replicas.replicas.at[0] =
        (struct metadata_command_recorded){ x->raft_group, x->replica_id, x->set_created,
                                            x->set_voter, x->set_founded };
    apply(&m->f, &c);
    if (x->set_created) m->toy.was_recorded[x->replica_id] = true;
}

/* Whoever plans to free a name has seen a majority of every partition close: is it true? */
static void assert_closed(struct model *m, const struct action *x)
{
    struct partition_rows p;
    query_partitions(m->f.store, &m->f.arena, x->topic_id, 0, SIZE_MAX, &p);
    for (size_t i = 0; i < p.n; i++) {
        struct toy_group *g = toy_group(&m->toy, p.at[i].raft_group);
        size_t closed = 0;
        for (size_t j = 0; j < g->members_n; j++) {
            struct toy_replica *r =
                toy_find(&m->toy, g->members[j].replica_id, g->members[j].broker);
            bool is_gone = r != NULL ? r->faulty : m->toy.was_recorded[g->members[j].replica_id];
            closed += g->members[j].voter && (is_gone || (r != NULL && r->closing_known));
        }
        assert_true(closed > toy_voters(g) / 2);
    }
}

static bool do_command(struct model *m, const struct action *x)
{
    struct metadata_command c;
    switch (x->kind) {
    case ACTION_RECORD: record_of(m, x); return true;
    case ACTION_REPLACE_BROKER:
        c = command_of(METADATA_COMMAND_REPLACE_BROKER);
        c.replace_broker.node_id = x->broker;
        assert_int_equal(apply(&m->f, &c), STATUS_OK);
        return true;
    case ACTION_REPLACE_REPLICA:
        c = command_of(METADATA_COMMAND_REPLACE_REPLICA);
        c.replace_replica =
            (struct metadata_command_replace_replica){ x->raft_group, x->replica_id, x->broker };
        apply(&m->f, &c);
        return true;
    case ACTION_TOMBSTONE:
        about_replica(&m->f, METADATA_COMMAND_TOMBSTONE_REPLICAS, x->raft_group, x->replica_id);
        return true;
    case ACTION_ERASED:
        about_replica(&m->f, METADATA_COMMAND_ERASED_REPLICAS, x->raft_group, x->replica_id);
        return true;
    case ACTION_FINISH_DELETE:
        assert_closed(m, x);
        c = command_of(METADATA_COMMAND_FINISH_DELETE);
        c.finish_delete.topic_id = x->topic_id;
        apply(&m->f, &c);
        return true;
    case ACTION_RAISE:
        c = command_of(METADATA_COMMAND_ASSIGN_PARTITION);
        c.assign_partition.topic_id = x->topic_id;
        c.assign_partition.partition = x->partition;
        c.assign_partition.replication_wish = -1;
        c.assign_partition.is_raise = true;
        c.assign_partition.brokers.at = arena_array(&m->f.arena, x->placement.n, sizeof(int32_t));
        memcpy(c.assign_partition.brokers.at, x->placement.brokers,
               x->placement.n * sizeof(int32_t));
        c.assign_partition.brokers.n = (uint32_t)x->placement.n;
        apply(&m->f, &c);
        return true;
    default: return false;
    }
}

/* ---- the runner ---- */

static uint64_t fence_of(struct model *m)
{
    return m->controller << 32 | store_facts(m->f.store)->applied_index;
}

static void send(struct model *m, const struct action *x)
{
    attempts_started(&m->attempts, x->key, x->basis, m->now_ms);
    m->counts[x->kind]++;
    if (do_command(m, x)) {
        attempts_ended(&m->attempts, x->key, NULL, m->now_ms);
        return;
    }
    if (!m->is_calm && one_in(m, 12)) return; /* lost on the way: its deadline will tell */
    if (m->flying_n == FLYING) return;
    m->flying[m->flying_n++] = (struct flying){ *x, fence_of(m), m->controller,
                                                m->is_calm ? 0 : (int)dice(m, 4) * (int)dice(m, 6),
                                                !m->is_calm && one_in(m, 10) };
}

static void arrive(struct model *m, const struct flying *f)
{
    const char *error = toy_obey(&m->toy, &f->action, f->fence);
    if (f->controller == m->controller && !f->loses_answer)
        attempts_ended(&m->attempts, f->action.key, error, m->now_ms);
}

static void deliver(struct model *m)
{
    for (size_t i = 0; i < m->flying_n;) {
        if (m->flying[i].delay-- > 0) {
            i++;
            continue;
        }
        struct flying f = m->flying[i];
        m->flying[i] = m->flying[--m->flying_n];
        arrive(m, &f);
    }
}

static struct seen look(struct model *m, struct seen_broker out[TOY_BROKERS])
{
    for (int32_t id = 1; id <= TOY_BROKERS; id++) {
        struct toy_broker *b = toy_broker(&m->toy, id);
        if (b->up && (m->is_calm || !one_in(m, 3))) toy_report(&m->toy, id, m->now_ms);
        if (!b->up && m->now_ms > b->heard_ms + 1000) b->connected = false;
        out[id - 1] = (struct seen_broker){ .node_id = id,
                                            .connected = b->connected,
                                            .heard_ms = b->heard_ms,
                                            .replicas = b->replicas,
                                            .replicas_n = b->replicas_n,
                                            .led = b->led,
                                            .led_n = b->led_n };
    }
    return (struct seen){ .brokers = out, .brokers_n = TOY_BROKERS, .ailments = &m->ailments };
}

/* One comparison; how many actions it found. */
/* The reconciler does not compare a steady partition again, so it would never take this action. */
static void assert_not_steady(const struct wanted *w, const struct seen *seen,
                              const struct action *x)
{
    if (x->kind == ACTION_STOP || x->kind == ACTION_ERASE || x->kind == ACTION_ERASED) return;
    for (size_t i = 0; i < w->partitions_n; i++)
        if (w->partitions[i].raft_group == x->raft_group)
            assert_false(reconcile_is_steady(w, &w->partitions[i], seen));
}

static size_t compare(struct model *m)
{
    struct arena a;
    arena_init(&a, MIB(64));
    struct seen_broker brokers[TOY_BROKERS];
    struct seen seen = look(m, brokers);
    struct wanted w = read_wanted(m, &a);
    struct action actions[64];
    uint64_t next;
    attempts_expire(&m->attempts, m->now_ms, &next);
    ailments_look(&m->ailments, &w, &seen, m->now_ms);
    size_t n = reconcile_plan(&w, &seen, &m->attempts, m->now_ms, actions, 64);
    for (size_t i = 0; i < n; i++) assert_not_steady(&w, &seen, &actions[i]);
    for (size_t i = 0; i < n; i++) send(m, &actions[i]);
    arena_close(&a);
    return n;
}

static void step(struct model *m)
{
    m->now_ms += STEP_MS;
    deliver(m);
    toy_tick(&m->toy);
    compare(m);
}

/* ---- people ---- */

static void create_topic(struct model *m)
{
    struct placement_broker *places;
    size_t n;
    if (m->next_topic == 250) return;
    assert_int_equal(query_placement(m->f.store, &m->f.arena, &places, &n), STATUS_OK);
    int wish = one_in(m, 3) ? -1 : one_in(m, 12) ? 1 : 2 + (int)dice(m, 3);
    int replication = placement_replication(wish, placement_usable(places, n));
    if (replication == 0 || (size_t)replication > placement_usable(places, n)) return;
    if (wish == -1) replication = 1; /* as if there had been one broker only */
    char name[16];
    snprintf(name, sizeof name, "t%d", m->next_topic);
    struct metadata_command c = create_command(&m->f.arena, ++m->next_topic,
                                               arena_text(&m->f.arena, slice_of_text(name)), "1");
    c.create_topic.replication_wish = wish;
    command_placement_array_init(&c.create_topic.partitions, &m->f.arena, 1 + (uint32_t)dice(m, 3));
    for (uint32_t i = 0; i < c.create_topic.partitions.n; i++) {
        struct placement p;
        placement_choose(places, n, replication, &p);
        struct int32_array *brokers = &c.create_topic.partitions.at[i].brokers;
        brokers->at = arena_array(&m->f.arena, p.n, sizeof(int32_t));
        memcpy(brokers->at, p.brokers, p.n * sizeof(int32_t));
        brokers->n = (uint32_t)p.n;
    }
    assert_int_equal(apply(&m->f, &c), STATUS_OK);
}

static void reassign(struct model *m)
{
    char brokers[16] = "";
    int n = 1 + (int)dice(m, 4), first = (int)dice(m, TOY_BROKERS);
    for (int i = 0; i < n; i++)
        snprintf(brokers + strlen(brokers), sizeof brokers - strlen(brokers), "%d ",
                 (first + i) % TOY_BROKERS + 1);
    assign(&m->f, (uint8_t)(1 + dice(m, m->next_topic + 1)), 0, brokers);
}

/* Folders are lost one broker at a time. */
static bool is_quiet(struct model *m)
{
    struct arena a;
    arena_init(&a, MIB(64));
    struct wanted w = read_wanted(m, &a);
    bool quiet = m->flying_n == 0;
    for (size_t i = 0; i < w.partitions_n; i++) {
        const struct wanted_partition *p = &w.partitions[i];
        struct toy_group *g = toy_group(&m->toy, p->raft_group);
        quiet = quiet && p->founded && g->members_n == p->n;
        for (size_t j = 0; j < p->n; j++)
            quiet = quiet && p->replicas[j].fate == FATE_STAYS && p->replicas[j].created;
    }
    arena_close(&a);
    return quiet;
}

static void wipe_broker(struct model *m)
{
    int32_t first = (int32_t)dice(m, TOY_BROKERS), id = 0;
    if (!is_quiet(m)) return;
    for (int32_t i = 0; i < TOY_BROKERS && id == 0; i++) {
        int32_t at = (first + i) % TOY_BROKERS + 1;
        bool may = toy_can_lose(&m->toy, at) || toy_can_survive(&m->toy, at);
        if (toy_broker(&m->toy, at)->up && may) id = at;
    }
    if (id == 0) return;
    toy_wipe(&m->toy, id);
    toy_up(&m->toy, id);
    join_broker(m, id);
    toy_report(&m->toy, id, m->now_ms);
    if (!m->f.result.held || one_in(m, 2)) return; /* the controllers replace it after a while */
    struct metadata_command c = command_of(METADATA_COMMAND_REPLACE_BROKER);
    c.replace_broker.node_id = id;
    assert_int_equal(apply(&m->f, &c), STATUS_OK);
}

static void recover(struct model *m, const struct wanted_partition *p)
{
    struct toy_replica *survivor = toy_survivor(&m->toy, toy_group(&m->toy, p->raft_group), -1);
    struct metadata_command c = command_of(METADATA_COMMAND_RECOVER_PARTITION);
    c.recover_partition.topic_id = p->topic_id;
    c.recover_partition.partition = p->partition;
    c.recover_partition.survivor_replica_id = survivor != NULL ? survivor->replica_id : 0;
    if (apply(&m->f, &c) == STATUS_OK) toy_group(&m->toy, p->raft_group)->given_up = true;
}

static void free_by_force(struct model *m, const struct wanted_partition *p)
{
    struct metadata_command c = command_of(METADATA_COMMAND_FINISH_DELETE);
    c.finish_delete.topic_id = p->topic_id;
    c.finish_delete.is_forced = true;
    struct partition_rows rows;
    query_partitions(m->f.store, &m->f.arena, p->topic_id, 0, SIZE_MAX, &rows);
    for (size_t i = 0; i < rows.n; i++) toy_group(&m->toy, rows.at[i].raft_group)->given_up = true;
    apply(&m->f, &c);
}

/* What nothing may do alone: where a majority is lost for good, somebody says how to go on. */
static void decide(struct model *m)
{
    struct arena a;
    arena_init(&a, MIB(64));
    struct wanted w = read_wanted(m, &a);
    for (size_t i = 0; i < w.partitions_n; i++) {
        const struct wanted_partition *p = &w.partitions[i];
        if (!p->founded || !toy_is_lost(&m->toy, toy_group(&m->toy, p->raft_group))) continue;
        if (p->deleting)
            free_by_force(m, p);
        else
            recover(m, p);
    }
    arena_close(&a);
}

static void new_controller(struct model *m)
{
    m->controller++;
    attempts_close(&m->attempts);
    attempts_init(&m->attempts);
    ailments_close(&m->ailments);
    ailments_init(&m->ailments, REPLACE_AFTER_MS);
    for (int32_t id = 1; id <= TOY_BROKERS; id++) { /* sessions begin anew: nothing is known yet */
        struct toy_broker *b = toy_broker(&m->toy, id);
        b->connected = false;
        b->heard_ms = 0;
        b->replicas_n = b->led_n = 0;
    }
}

static void go_down_or_up(struct model *m)
{
    int32_t id = 1 + (int32_t)dice(m, TOY_BROKERS);
    if (toy_broker(&m->toy, id)->up) {
        toy_down(&m->toy, id);
        return;
    }
    toy_up(&m->toy, id);
    join_broker(m, id);
}

static void everything_up(struct model *m)
{
    m->is_calm = true;
    for (int32_t id = 1; id <= TOY_BROKERS; id++)
        if (!toy_broker(&m->toy, id)->up) {
            toy_up(&m->toy, id);
            join_broker(m, id);
        }
}

/* Everything had come to rest, and then a folder is gone. */
static void wipe_out_of_the_blue(struct model *m)
{
    everything_up(m);
    for (int i = 0; i < 100 && !(is_quiet(m) && m->flying_n == 0); i++) step(m);
    m->is_calm = false;
    wipe_broker(m);
}

/* By a person, who gives up what is well, too: it runs on, until others have its place. */
static void replace_replica(struct model *m)
{
    struct arena a;
    arena_init(&a, MIB(64));
    struct wanted w = read_wanted(m, &a);
    const struct wanted_partition *p =
        w.partitions_n > 0 ? &w.partitions[dice(m, w.partitions_n)] : NULL;
    if (p != NULL && toy_group(&m->toy, p->raft_group)->leader != 0) {
        const struct wanted_replica *r = &p->replicas[dice(m, p->n)];
        struct toy_replica *t = toy_find(&m->toy, r->replica_id, r->broker);
        struct metadata_command c = command_of(METADATA_COMMAND_REPLACE_REPLICA);
        c.replace_replica =
            (struct metadata_command_replace_replica){ p->raft_group, r->replica_id, r->broker };
        if (t != NULL && t->running && apply(&m->f, &c) == STATUS_OK) t->given_up = true;
    }
    arena_close(&a);
}

static void accident(struct model *m)
{
    switch (dice(m, 14)) {
    case 0:
    case 1: create_topic(m); return;
    case 2:
        if (m->next_topic > 0) delete_topic(&m->f, (uint8_t)(1 + dice(m, m->next_topic)));
        return;
    case 3:
    case 4: reassign(m); return;
    case 5: new_controller(m); return;
    case 6:
    case 7: go_down_or_up(m); return;
    case 8: wipe_broker(m); return;
    case 9:
        if (one_in(m, 3)) wipe_out_of_the_blue(m);
        return;
    case 10: toy_damage(&m->toy); return;
    case 11: replace_replica(m); return;
    default: return;
    }
}

/* ---- the end ---- */

static void assert_partition_is_as_wanted(struct model *m, const struct wanted_partition *p)
{
    struct toy_group *g = toy_group(&m->toy, p->raft_group);
    assert_false(p->deleting);
    assert_true(p->founded);
    assert_int_equal(g->members_n, p->n);
    if (p->replication_wish == -1) assert_int_equal(p->n, 3);
    for (size_t i = 0; i < p->n; i++) {
        const struct wanted_replica *r = &p->replicas[i];
        struct toy_member *member = toy_member(g, r->replica_id);
        assert_int_equal(r->fate, FATE_STAYS);
        assert_true(r->created && r->voter);
        assert_non_null(member);
        assert_true(member->voter);
        assert_non_null(toy_living(&m->toy, member));
    }
}

static void assert_all_is_as_wanted(struct model *m)
{
    struct arena a;
    arena_init(&a, MIB(64));
    struct wanted w = read_wanted(m, &a);
    struct seen_broker brokers[TOY_BROKERS];
    struct seen seen = look(m, brokers);
    size_t wanted = 0;
    for (size_t i = 0; i < w.partitions_n; i++) {
        struct verdict v;
        reconcile_explain(&w, &w.partitions[i], &seen, &m->attempts, m->now_ms, &v);
        if (v.kind != VERDICT_SETTLED)
            fail_msg("%s-%d: wanted %s; is %s; blocked by %s; next %s", w.partitions[i].topic,
                     (int)w.partitions[i].partition, v.wanted, v.is, v.blocked, v.next_action);
        assert_partition_is_as_wanted(m, &w.partitions[i]);
        wanted += w.partitions[i].n;
    }
    assert_int_equal(w.tombstones_n, 0);
    assert_int_equal(m->toy.replicas_n, wanted); /* nothing is left over */
    struct stranger strangers[4];
    assert_int_equal(reconcile_strangers(&w, &seen, strangers, 4), 0);
    arena_close(&a);
}

static bool is_settled(struct model *m)
{
    struct arena a;
    arena_init(&a, MIB(64));
    struct seen_broker brokers[TOY_BROKERS];
    struct seen seen = look(m, brokers);
    struct wanted w = read_wanted(m, &a);
    bool settled = w.tombstones_n == 0;
    for (size_t i = 0; i < w.partitions_n && settled; i++) {
        struct verdict v;
        reconcile_explain(&w, &w.partitions[i], &seen, &m->attempts, m->now_ms, &v);
        settled = v.kind == VERDICT_SETTLED;
    }
    arena_close(&a);
    return settled;
}

static void model_init(struct model *m, uint64_t seed)
{
    memset(m, 0, sizeof *m);
    m->toy.rng.state = seed;
    m->now_ms = 1000000;
    m->controller = 1;
    attempts_init(&m->attempts);
    ailments_init(&m->ailments, REPLACE_AFTER_MS);
    fixture_init(&m->f);
    assert_int_equal(found(&m->f), STATUS_OK);
    for (int32_t id = 1; id <= TOY_BROKERS; id++) {
        toy_up(&m->toy, id);
        join_broker(m, id);
    }
}

static void run_seed(uint64_t seed, uint64_t totals[ACTION_KINDS], uint64_t *wiped)
{
    struct model *m = malloc(sizeof *m);
    model_init(m, seed);
    for (int i = 0; i < CHAOS_STEPS; i++) {
        if (one_in(m, 3)) accident(m);
        if (i % 10 == 0) decide(m);
        step(m);
    }
    everything_up(m);
    int steps = 0;
    while (steps < HEAL_STEPS && !(m->flying_n == 0 && is_settled(m))) {
        if (steps % 10 == 0) decide(m);
        step(m);
        steps++;
    }
    if (steps == HEAL_STEPS) print_message("seed %llu did not settle\n", (unsigned long long)seed);
    assert_all_is_as_wanted(m);
    for (size_t k = 0; k < ACTION_KINDS; k++) totals[k] += m->counts[k];
    *wiped += m->toy.wiped;
    attempts_close(&m->attempts);
    ailments_close(&m->ailments);
    fixture_close(&m->f);
    free(m);
}

TEST(whatever_happens_it_converges_and_nothing_forbidden_is_done)
{
    uint64_t totals[ACTION_KINDS] = { 0 }, wiped = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) run_seed(seed, totals, &wiped);
    for (size_t k = 0; k < ACTION_KINDS; k++) {
        print_message("%-20s %llu\n", action_name((enum action_kind)k),
                      (unsigned long long)totals[k]);
        /* Each was needed somewhere, but only recovered controllers may adopt replicas. */
        assert_int_equal(totals[k] > 0, k != ACTION_ADOPT);
    }
    assert_true(wiped > 0);
}
