/* Batches of up to 200 KiB under power losses. Some are journaled and some are appended in parallel,
 * and a replica that catches up is served from the disk. The storms write only small batches. */
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_kafka_private.h"
#include "tests/sim/cluster/flotilla_story.h"

enum { BROKERS = 3, TOPICS = 3, ROUNDS = 4, TIMEOUT_MS = 60000 };

static const char *const topics[TOPICS] = { "a", "b", "c" };

static void write_some(struct flotilla *f, struct kafka_writer *const *writers)
{
    for (int i = 0; i < TOPICS; i++) WANT(f, kafka_writer_run(writers[i], 5, TIMEOUT_MS));
}

static void lose_power_while_writing(void *arg, uint64_t seed)
{
    struct flotilla_opts opts = { .controllers = 1,
                                  .brokers = BROKERS,
                                  .broker_sets = { "journal_size=1MiB" } };
    struct flotilla *f = flotilla_new(seed, &opts);
    flotilla_start_all(f);
    flotilla_settle(f, TIMEOUT_MS);
    struct kafka *k = kafka_new(f, "client", (const int[]){ 1, 2, 3, 0 });
    struct kafka_writer *writers[TOPICS];
    for (int i = 0; i < TOPICS; i++) create(k, topics[i], 1, BROKERS);
    for (int i = 0; i < TOPICS; i++) {
        writers[i] = kafka_writer_new(k, topics[i], topics[i], 0, (struct sim_range){ 0, 300 });
        kafka_writer_pad(writers[i], KIB(200));
    }
    for (int round = 0; round < ROUNDS; round++) {
        int first = 1 + (int)sim_random(flotilla_sim(f), BROKERS);
        write_some(f, writers);
        flotilla_kill(f, BROKER(first), SIM_CRASH_LOSES_CACHE);
        write_some(f, writers);
        for (int n = 1; n <= BROKERS; n++)
            if (n != first) flotilla_kill(f, BROKER(n), SIM_CRASH_LOSES_CACHE);
        for (int n = 1; n <= BROKERS; n++) flotilla_start(f, BROKER(n));
    }
    for (int i = 0; i < TOPICS; i++) kafka_writer_stop(writers[i]);
    flotilla_settle(f, TIMEOUT_MS);
    for (int i = 0; i < TOPICS; i++) read_and_check(f, k, topics[i], writers[i], NULL);
    end(f, k);
}

TEST(acknowledged_batches_of_all_sizes_survive_the_power_loss_of_all_brokers)
{
    sim_for_seeds(1, 2, lose_power_while_writing, NULL);
}
