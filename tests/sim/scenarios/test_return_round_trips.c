/* Between distant clusters, the round trips of `mirror return` decide how long it takes. Their number
 * must not grow with the number of topics. */
#include "tests/lib/c/test.h"

#include "tests/sim/cluster/standby_story.h"

enum { FEW_TOPICS = 2, MANY_TOPICS = 40, DELAY_US = 80000 };

/* The command waits for a response between any two moments at which it sends. */
struct round_trips {
    const struct sim_process *command;
    uint64_t sent_ms;
    int n;
};

static void count_round_trip(void *arg, const struct sim_sent *x)
{
    struct round_trips *c = arg;
    if (x->from != c->command) return;
    c->n += now_ms() != c->sent_ms;
    c->sent_ms = now_ms();
}

static void move_away_from(struct served_cluster *c)
{
    for (int node = 1; node <= BROKER(flotilla_brokers(c->f)); node++)
        if (flotilla_is_alive(c->f, node))
            sim_link_delay(sysadmin_process(STANDBY->admin), flotilla_process(c->f, node),
                           SIM_BOTH_WAYS, (struct sim_range){ DELAY_US, DELAY_US });
}

static int round_trips_of(const char *command)
{
    struct round_trips count = { .command = sysadmin_process(STANDBY->admin) };
    uint64_t begun_ms = now_ms();
    sim_on_sent(flotilla_sim(STANDBY->f), count_round_trip, &count);
    require(STANDBY, command);
    sim_on_sent(flotilla_sim(STANDBY->f), NULL, NULL);
    print_message("round_trips=%d simulated_ms=%d\n", count.n, (int)(now_ms() - begun_ms));
    return count.n;
}

/* Every second topic has a tail that only the primary has. */
static int return_topics(int n)
{
    mirror_story_begin(1, NULL, NULL);
    for (int i = 0; i < n; i++) fill(PRIMARY, TEXT("t%d", i), 1);
    require(STANDBY, CREATE_STANDBY);
    require(STANDBY, "mirror failover m --yes --timeout 90s");
    for (int i = 0; i < n; i += 2) EVENTUALLY(produce_one(PRIMARY, TEXT("t%d", i)) == 0);
    move_away_from(PRIMARY);
    move_away_from(STANDBY);
    int round_trips = round_trips_of(RETURN);
    for (int i = 0; i < n; i++)
        assert_int_equal(blocking_log_end(PRIMARY->client, TEXT("t%d", i), 0),
                         blocking_log_end(STANDBY->client, TEXT("t%d", i), 0));
    mirror_story_end(NULL);
    return round_trips;
}

TEST(return_of_many_topics_takes_less_than_one_more_round_trip_for_each)
{
    int few = return_topics(FEW_TOPICS), many = return_topics(MANY_TOPICS);
    assert_true(many < few + MANY_TOPICS - FEW_TOPICS);
}

TEST_FIXTURE(NULL, mirror_story_end)
