/* Which workloads the seeds draw, and each workload while a link between two brokers is lost. */
#include <stdlib.h>

#include "tests/lib/c/test.h"
#include "tests/sim/random/storm.h"

/* ---- drawing ---- */

/* Where tests/sim/run --fresh begins, give or take. */
static const uint64_t fresh_seed = (UINT64_C(1) << 40) + 123456789;

static struct scenario drawn(uint64_t seed)
{
    struct scenario s;
    size_t n;
    const struct verbs *verbs = storm_verbs(&n);
    scenario_draw(&s, seed, verbs, n);
    return s;
}

/* Has a bit for each workload. */
static unsigned workloads_of(uint64_t seed)
{
    struct scenario s = drawn(seed);
    unsigned bits = 0;
    for (int i = 0; i < WORKLOADS; i++)
        bits |= (unsigned)(s.settings[FIRST_WORKLOAD + i] != 0) << i;
    scenario_free(&s);
    return bits;
}

static bool is_drawn(unsigned wanted, unsigned compared, uint64_t seeds)
{
    for (uint64_t seed = fresh_seed; seed < fresh_seed + seeds; seed++)
        if ((workloads_of(seed) & compared) == wanted) return true;
    return false;
}

TEST(a_hundred_seeds_draw_every_workload_alone)
{
    for (int i = 0; i < WORKLOADS; i++)
        if (!is_drawn(1u << i, ~0u, 100)) fail_msg("workload %d is never drawn alone", i);
}

TEST(successive_seeds_draw_all_workloads_together)
{
    unsigned all = (1u << WORKLOADS) - 1;
    assert_true(is_drawn(all, all, (uint64_t)SCENARIO_COMBINED_EVERY << WORKLOADS));
}

static bool has_deed(const struct scenario *s, const struct verb *verb)
{
    for (size_t i = 0; i < s->n; i++)
        if (s->deeds[i].verb == verb) return true;
    return false;
}

TEST(every_verb_is_drawn_but_only_with_its_workload)
{
    size_t n;
    const struct verbs *all = storm_verbs(&n);
    for (const struct verbs *v = all; v < all + n; v++) {
        for (const struct verb *verb = v->at; verb < v->at + v->n; verb++) {
            unsigned runs = 0;
            for (uint64_t seed = fresh_seed; seed < fresh_seed + 300; seed++) {
                struct scenario s = drawn(seed);
                assert_true(scenario_has(&s, v) || !has_deed(&s, verb));
                runs += has_deed(&s, verb);
                scenario_free(&s);
            }
            if (runs == 0) fail_msg("%s is never drawn", verb->name);
        }
    }
}

/* The tests with fixed seeds use these, and choose their workload themselves. */
TEST(the_first_six_seeds_draw_no_workload)
{
    for (uint64_t seed = 1; seed <= 6; seed++) assert_int_equal(workloads_of(seed), 0);
}

/* ---- a lost link ---- */

struct lost_link_case {
    enum setting workload;
    enum lost_link how;
};

static void run_without_a_link(void *arg, uint64_t seed)
{
    const struct lost_link_case *c = arg;
    struct scenario s;
    scenario_init(&s);
    s.world = seed;
    s.settings[SETTING_length_ms] = 1000;
    s.settings[SETTING_pace_ms] = 1000;
    s.settings[SETTING_lost_link] = (int32_t)c->how;
    s.settings[c->workload] = 1;
    storm_run(&s);
}

TEST(transactions_commit_while_a_link_is_lost)
{
    sim_for_seeds(1, 1, run_without_a_link,
                  &(struct lost_link_case){ SETTING_transactions, LOST_LINK_DROPS });
}

TEST(staged_messages_arrive_while_a_link_is_lost)
{
    sim_for_seeds(1, 1, run_without_a_link,
                  &(struct lost_link_case){ SETTING_staging, LOST_LINK_RESETS });
}

TEST(dead_letters_arrive_while_a_link_is_lost)
{
    sim_for_seeds(1, 1, run_without_a_link,
                  &(struct lost_link_case){ SETTING_shares, LOST_LINK_DROPS });
}
