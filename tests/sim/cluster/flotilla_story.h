/* flotilla_story -- how scripted tests of whole clusters begin, insist and end. After cmocka.h. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_FLOTILLA_STORY_H
#define FLOTILLA_TESTS_SIM_CLUSTER_FLOTILLA_STORY_H

#include <stdio.h>
#include <string.h>

#include "tests/sim/cluster/flotilla_kafka.h"

/* What must be so; else everything that the nodes say of themselves. */
#define WANT(f, fact)                                                                              \
    do {                                                                                           \
        if (!(fact)) {                                                                             \
            flotilla_print(f);                                                                     \
            fail_msg("%s", #fact);                                                                 \
        }                                                                                          \
    } while (0)

static const struct sim_range brisk = { 5, 40 };

static inline struct flotilla *begin(uint64_t seed, int controllers, int brokers)
{
    struct flotilla_opts o = { .controllers = controllers, .brokers = brokers };
    struct flotilla *f = flotilla_new(seed, &o);
    flotilla_start_all(f);
    flotilla_settle(f, 20000);
    return f;
}

static inline struct flotilla *three_and_three(uint64_t seed)
{
    return begin(seed, 3, 3);
}

static inline bool a_node_says(struct flotilla *f, const char *words)
{
    char why[320] = "";
    flotilla_is_ready(f, why);
    bool said = strstr(why, words) != NULL;
    if (!said) fprintf(stderr, "'%s' is not in: %s\n", words, why);
    return said;
}

static inline void create(struct kafka *k, const char *topic, int32_t partitions,
                          int16_t replication)
{
    char why[256] = "";
    int16_t error = kafka_create_topic(k, topic, partitions, replication, 20000, why);
    if (error != 0) fail_msg("CreateTopics %s: %d: %s", topic, error, why);
}

/* The writer comes to rest; what it was told is read back. */
static inline void read_and_check(struct flotilla *f, struct kafka *k, const char *topic,
                                  struct kafka_writer *w, const struct kafka_reader *r)
{
    kafka_writer_stop(w);
    for (int i = 0; i < 300 && !kafka_writer_is_idle(w); i++) flotilla_run(f, 100);
    WANT(f, kafka_writer_is_idle(w));
    struct kafka_log *log = kafka_read(k, topic, 0, 20000);
    WANT(f, log != NULL);
    kafka_check(log, &w, 1, r);
    assert_int_equal(kafka_log_offsets(log), kafka_writer_acked(w));
    kafka_log_free(log);
}

static inline void end(struct flotilla *f, struct kafka *k)
{
    kafka_free(k);
    flotilla_free(f);
}

static inline void add_journal_bytes(void *arg, const char *path, size_t n)
{
    if (strstr(path, "/journal.") != NULL) *(uint64_t *)arg += n;
}

/* Less than low_disk, also when the journal returns its space, and more than is written here. */
static inline void leave_little_room(struct flotilla *f, int broker)
{
    struct sim_disk *d = flotilla_disk(f, BROKER(broker));
    uint64_t journal_bytes = 0;
    sim_disk_walk(d, add_journal_bytes, &journal_bytes);
    sim_disk_set_others(d, sim_disk_options(d)->size_bytes - (sim_disk_used(d) - journal_bytes) -
                               (900 << 10));
}

#endif
