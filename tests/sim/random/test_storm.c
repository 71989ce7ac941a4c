/* The whole cluster in storms: from seeds, and those that were once cut down to the lines that showed
 * something (tests/golden/storms).
 *
 *     tests/sim/run --minutes 10                                 many seeds, and what they reached
 *     SIM_SEED=48 SIM_PRINT=1 build/release/tests/sim_storm      one of them, with all that was said
 *     SIM_SCENARIO=FILE build/release/tests/sim_storm            that one alone
 *     SIM_SCENARIO=- SIM_SEED=48 build/release/tests/sim_storm   what seed 48 is, as a scenario */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <glob.h>

#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_crew.h"
#include "tests/sim/random/storm.h"

static void one_storm(void *arg, uint64_t seed)
{
    struct scenario s;
    size_t n;
    const struct verbs *verbs = storm_verbs(&n);
    scenario_draw(&s, seed, verbs, n);
    storm_run(&s);
    scenario_free(&s);
}

TEST(nothing_acknowledged_is_lost_doubled_or_moved_in_a_storm)
{
    sim_for_seeds(1, 6, one_storm, NULL);
}

static const struct verb *verb(const char *name)
{
    size_t n;
    for (const struct verbs *v = storm_verbs(&n);; v++)
        for (size_t i = 0; i < v->n; i++)
            if (strcmp(v->at[i].name, name) == 0) return &v->at[i];
}

/* ---- a consumer group in each of them ---- */

/* Chance alone seldom brings the two together. */
static void add_trouble_of_member_and_coordinator(struct scenario *s, uint64_t seed)
{
    enum { AT_MS = 4000, AWAY_MS = 3000 };
    static const struct {
        const char *verb;
        int32_t ms;
    } blows[] = { { "kill", 1000 }, { "isolate", 2000 }, { "low-disk", 6000 }, { "stop", 500 } };
    size_t blow = seed % (sizeof blows / sizeof *blows);
    scenario_add(s, (struct deed){ .at_ms = AT_MS,
                                   .verb = verb("member-crashes"),
                                   .arguments = { (int32_t)(seed / 4 % CREW), AWAY_MS } });
    scenario_add(s, (struct deed){ .at_ms = AT_MS,
                                   .verb = verb(blows[blow].verb),
                                   .arguments = { NODE_COORDINATOR, blows[blow].ms } });
}

static void crew_storm(void *arg, uint64_t seed)
{
    struct scenario s;
    size_t n;
    const struct verbs *verbs = storm_verbs(&n);
    scenario_draw_with(&s, seed, verbs, n, SETTING_consumers, CREW);
    s.settings[SETTING_modern] = seed % 3;
    add_trouble_of_member_and_coordinator(&s, seed);
    storm_run(&s);
    scenario_free(&s);
}

TEST(a_consumer_group_shares_its_partitions_and_loses_no_position)
{
    sim_for_seeds(1, 4, crew_storm, NULL);
}

/* ---- controllers whose folders are lost, one after the other ---- */

static void controllers_storm(void *arg, uint64_t seed)
{
    enum { LOSSES = 3, BETWEEN_MS = 6000, REPLACE_MS = 1500 };
    struct scenario s;
    size_t n;
    const struct verbs *verbs = storm_verbs(&n);
    scenario_draw(&s, seed, verbs, n);
    s.settings[SETTING_controllers] = seed % 2 == 0 ? 3 : 5;
    for (uint32_t at_ms = 100; at_ms < LOSSES * BETWEEN_MS; at_ms += REPLACE_MS)
        scenario_add(&s, (struct deed){ .at_ms = at_ms, .verb = verb("replace") });
    for (uint32_t i = 0; i < LOSSES; i++)
        scenario_add(&s, (struct deed){ .at_ms = i * BETWEEN_MS,
                                        .verb = verb("lose-controller"),
                                        .arguments = { 1 + (int32_t)((seed + i) % 3) } });
    storm_run(&s);
    scenario_free(&s);
}

TEST(a_lost_controller_is_replaced_in_any_weather)
{
    sim_for_seeds(1, 4, controllers_storm, NULL);
}

/* ---- scenarios that were kept ---- */

static void read_scenario(const char *path, struct scenario *s)
{
    size_t n;
    const struct verbs *verbs = storm_verbs(&n);
    FILE *from = fopen(path, "r");
    if (from == NULL || !scenario_read(s, from, path, verbs, n)) {
        fprintf(stderr, "%s: does not read\n", path);
        exit(2);
    }
    fclose(from);
}

/* A world more each time: delays and turns change with the code, what happens does not. */
static void kept_storm(void *arg, uint64_t world)
{
    struct scenario s;
    read_scenario(arg, &s);
    s.world += world - 1;
    storm_run(&s);
    scenario_free(&s);
}

TEST(what_was_once_cut_short_ends_well)
{
    glob_t found;
    assert_int_equal(glob("tests/golden/storms/*.txt", 0, NULL, &found), 0);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        fprintf(stderr, "%s\n", found.gl_pathv[i]);
        sim_for_seeds(1, 2, kept_storm, found.gl_pathv[i]);
    }
    globfree(&found);
}

TEST(the_text_of_a_seed_reads_as_the_same_faults)
{
    size_t n;
    const struct verbs *verbs = storm_verbs(&n);
    for (uint64_t seed = 1; seed <= 2000; seed++) {
        struct scenario drawn, parsed;
        char text[16384];
        FILE *file = fmemopen(text, sizeof text, "w+");
        scenario_draw(&drawn, seed, verbs, n);
        scenario_write(&drawn, file);
        rewind(file);
        assert_true(scenario_read(&parsed, file, "seed", verbs, n));
        assert_int_equal(parsed.n, drawn.n);
        for (size_t i = 0; i < drawn.n; i++) {
            assert_ptr_equal(parsed.deeds[i].verb, drawn.deeds[i].verb);
            assert_int_equal(parsed.deeds[i].at_ms, drawn.deeds[i].at_ms);
            assert_memory_equal(parsed.deeds[i].arguments, drawn.deeds[i].arguments,
                                sizeof drawn.deeds[i].arguments);
        }
        fclose(file);
        scenario_free(&parsed);
        scenario_free(&drawn);
    }
}

/* ---- one of them alone ---- */

static int one_scenario(char *path)
{
    const char *seed = getenv("SIM_SEED");
    size_t n;
    const struct verbs *verbs = storm_verbs(&n);
    for (size_t i = 0; strcmp(path, "verbs") == 0 && i < n; i++)
        for (size_t j = 0; j < verbs[i].n; j++)
            printf("%s %s\n", verbs[i].part, verbs[i].at[j].name);
    if (strcmp(path, "verbs") == 0) return 0;
    if (strcmp(path, "-") == 0) {
        struct scenario s;
        scenario_draw(&s, strtoull(seed != NULL ? seed : "1", NULL, 10), verbs, n);
        scenario_write(&s, stdout);
        scenario_free(&s);
        return 0;
    }
    sim_for_seeds(1, 1, kept_storm, path);
    return 0;
}

int main(int argc, char **argv)
{
    if (getenv("SIM_SCENARIO") != NULL) return one_scenario(getenv("SIM_SCENARIO"));
    return test_main(argc, argv);
}
