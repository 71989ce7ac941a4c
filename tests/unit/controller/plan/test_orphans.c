/* Replicas that a recovery of the controllers has missed. Replica n is on broker n. */
#include "tests/lib/c/test.h"

#include "controller/plan/orphans.h"
#include "tests/unit/controller/plan/scene.h"

struct fixture {
    struct scene scene;
    struct orphans orphans;
    struct verdict verdict;
    char plan[256];
};

static int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    scene_init(&f->scene, 6);
    f->scene.seen.orphans = &f->orphans;
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    for (const struct orphan *o = NULL; (o = orphans_next(&f->orphans, NULL)) != NULL;)
        orphans_remove(&f->orphans, o->view.node_id, &o->replica);
    scene_close(&f->scene);
    free(f);
    return 0;
}

TEST_FIXTURE(setup, teardown)

/* One digit for each voter of its configuration; the first is the orphan itself. */
static void report_orphan(struct fixture *f, uint32_t term, const char *voters)
{
    struct orphan o = { .replica = { .raft_group = 1001, .state = SEEN_RUNNING },
                        .view.term = term };
    for (; *voters != '\0'; voters++)
        o.view.members[o.view.members_n++] = (struct seen_member){
            .replica_id = (uint64_t)(*voters - '0'), .node_id = *voters - '0', .voter = true
        };
    o.replica.replica_id = o.view.replica_id = o.view.members[0].replica_id;
    o.view.node_id = o.view.members[0].node_id;
    orphans_put(&f->orphans, &o);
}

static const char *plan(struct fixture *f)
{
    scene_explain(&f->scene, 0, &f->verdict);
    return scene_tell(&f->scene, f->plan, sizeof f->plan);
}

TEST(the_newest_configuration_among_the_orphans_is_adopted)
{
    struct fixture *f = *state;
    scene_founded(&f->scene, "1@1:V 2@2:V 3@3:V");
    report_orphan(f, 2, "412");
    report_orphan(f, 3, "561");
    assert_string_equal(plan(f), "adopt_replicas 5 6 1");
}

TEST(an_old_replica_stands_in_for_a_voter_on_an_unknown_broker)
{
    struct fixture *f = *state;
    scene_founded(&f->scene, "1@1:V 2@2:V 3@3:V");
    report_orphan(f, 2, "459");
    assert_string_equal(plan(f), "adopt_replicas 4 5 1");
}

TEST(an_orphan_from_before_a_forced_recovery_is_stopped_and_never_adopted)
{
    struct fixture *f = *state;
    scene_founded(&f->scene, "6@6:V");
    scene_has(&f->scene, 6, "6:R");
    report_orphan(f, 2, "451");
    assert_string_equal(plan(f), "");
    scene_leads(&f->scene, 10002, "6v");
    assert_string_equal(plan(f), "stop 4@4");
}

TEST(an_orphan_of_a_cancelled_move_is_not_adopted_against_the_leader)
{
    struct fixture *f = *state;
    scene_founded(&f->scene, "1@1:V");
    scene_has(&f->scene, 1, "1:R");
    scene_leads(&f->scene, 3, "1v");
    report_orphan(f, 2, "41");
    assert_string_equal(plan(f), "stop 4@4");
}
