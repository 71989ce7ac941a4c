/* The harness that runs two clusters in one world. */
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/two_clusters.h"

/* Returns the hash of all events. */
static uint64_t write_to_both(uint64_t seed)
{
    struct two_clusters t = two_clusters_start(seed, NULL, NULL);
    create(t.source.client, "t", 1, 3);
    create(t.target.client, "t", 1, 3);
    clusters_cut(t.source.f, t.target.f);
    assert_int_equal(blocking_produce_values(t.source.client, "t", 0, 0, 7), 0);
    assert_int_equal(blocking_produce_values(t.target.client, "t", 0, 0, 3), 0);
    assert_int_equal(blocking_delete_records(t.source.client, "t", 0, 5), 0);
    flotilla_kill(t.source.f, BROKER(flotilla_partition_leader(t.source.f, "t", 0)), SIM_KILL);

    WANT(t.source.f, blocking_wait_for_end(t.source.client, "t", 0, 7, 10000));
    assert_int_equal(blocking_log_start(t.source.client, "t", 0), 5);
    struct arena arena;
    struct fetch_partition_result fetched;
    arena_init(&arena, MIB(1));
    assert_int_equal(blocking_fetch(t.target.client, "t", 0, 0, &arena, &fetched), 0);
    assert_int_equal(fetched.high_watermark, 3);
    arena_close(&arena);

    uint64_t hash = sim_hash(flotilla_sim(t.target.f));
    two_clusters_free(&t);
    return hash;
}

TEST(two_clusters_are_independent_and_repeat_from_one_seed)
{
    assert_int_equal(write_to_both(1), write_to_both(1));
}
