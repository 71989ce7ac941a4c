/* Batches of up to 200 KiB under power losses. Some are journaled and some are appended in parallel,
 * and a replica that catches up is served from the disk. The storms write only small batches. */
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_kafka_private.h"
#include "tests/sim/cluster/flotilla_story.h"

enum { BROKERS = 3, TOPICS_MAX = 24, ROUNDS = 4, TIMEOUT_MS = 60000 };

struct load {
    int topics_n;
    size_t pad_bytes;
    const char *setting;
};

static void write_some(struct flotilla *f, struct kafka_writer *const *writers, int n)
{
    for (int i = 0; i < n; i++) WANT(f, kafka_writer_run(writers[i], 5, TIMEOUT_MS));
}

static void lose_power_while_writing(void *arg, uint64_t seed)
{
    const struct load *load = arg;
    struct flotilla_opts opts = { .controllers = 1,
                                  .brokers = BROKERS,
                                  .broker_sets = { load->setting } };
    struct flotilla *f = flotilla_new(seed, &opts);
    flotilla_start_all(f);
    flotilla_settle(f, TIMEOUT_MS);
    struct kafka *k = kafka_new(f, "client", (const int[]){ 1, 2, 3, 0 });
    struct kafka_writer *writers[TOPICS_MAX];
    char topics[TOPICS_MAX][2] = {};
    for (int i = 0; i < load->topics_n; i++) topics[i][0] = (char)('a' + i);
    for (int i = 0; i < load->topics_n; i++) create(k, topics[i], 1, BROKERS);
    for (int i = 0; i < load->topics_n; i++) {
        writers[i] = kafka_writer_new(k, topics[i], topics[i], 0, (struct sim_range){ 0, 300 });
        kafka_writer_pad(writers[i], load->pad_bytes);
    }
    for (int round = 0; round < ROUNDS; round++) {
        int first = 1 + (int)sim_random(flotilla_sim(f), BROKERS);
        write_some(f, writers, load->topics_n);
        flotilla_kill(f, BROKER(first), SIM_CRASH_LOSES_CACHE);
        write_some(f, writers, load->topics_n);
        for (int n = 1; n <= BROKERS; n++)
            if (n != first) flotilla_kill(f, BROKER(n), SIM_CRASH_LOSES_CACHE);
        for (int n = 1; n <= BROKERS; n++) flotilla_start(f, BROKER(n));
    }
    for (int i = 0; i < load->topics_n; i++) kafka_writer_stop(writers[i]);
    flotilla_settle(f, TIMEOUT_MS);
    for (int i = 0; i < load->topics_n; i++) read_and_check(f, k, topics[i], writers[i], NULL);
    end(f, k);
}

TEST(acknowledged_batches_of_all_sizes_survive_the_power_loss_of_all_brokers)
{
    sim_for_seeds(1, 2, lose_power_while_writing,
                  &(struct load){ 3, KIB(200), "journal_size=1MiB" });
}

/* With this little memory, a journal file is wide from 17 logs on, and appends wait for room. */
TEST(acknowledged_batches_of_a_wide_journal_survive_the_power_loss_of_all_brokers)
{
    sim_for_seeds(1, 1, lose_power_while_writing,
                  &(struct load){ TOPICS_MAX, KIB(8), "memory=16MiB" });
}
