/* flotilla_kafka -- a Kafka client inside the simulated world: links to brokers as they are advertised,
 * metadata, leaders with hints (KIP-951), idempotent writers and readers. It speaks the newest version
 * of each API through the generated codecs, and shares nothing with the brokers but those.
 *
 * life    kafka_new (on a host of its own) -> calls, writers, readers -> kafka_free
 * A writer sends numbered values, in order, up to five batches ahead, and repeats what failed until
 * it is acknowledged; it remembers where each value was said to be. kafka_log is what a reader found. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_FLOTILLA_KAFKA_H
#define FLOTILLA_TESTS_SIM_CLUSTER_FLOTILLA_KAFKA_H

#include "common/rpc/call.h"
#include "tests/sim/cluster/flotilla.h"

struct kafka;

/* Knows at first only these brokers' addresses (n of BROKER(n), 0 at the end). */
struct kafka *kafka_new(struct flotilla *f, const char *host, const int *bootstrap);
void kafka_free(struct kafka *k);

/* ---- admin: the virtual time passes until it is answered ---- */

enum { KAFKA_NO_ANSWER = -1000 };

/* Kafka's error code; KAFKA_NO_ANSWER: none of the brokers answered within timeout_ms. `text`, if not
 * NULL, gets the broker's words. */
int16_t kafka_create_topic(struct kafka *k, const char *topic, int32_t partitions,
                           int16_t replication, uint64_t timeout_ms, char text[256]);
/* One whose log keeps the last record of each key, and as little else as it can. */
int16_t kafka_create_compacted(struct kafka *k, const char *topic, uint64_t timeout_ms,
                               char text[256]);
/* `settings` has a name, its value, the next name and so on, and NULL at the end. */
int16_t kafka_create_configured(struct kafka *k, const char *topic, int32_t partitions,
                                const char *const *settings, uint64_t timeout_ms, char text[256]);
/* More partitions; so many in all. */
int16_t kafka_grow_topic(struct kafka *k, const char *topic, int32_t partitions,
                         uint64_t timeout_ms, char text[256]);
int16_t kafka_delete_topic(struct kafka *k, const char *topic, uint64_t timeout_ms, char text[256]);
/* Of these three, how often a broker was asked that never answered: whether and when it obeys nobody
 * can tell. */
uint64_t kafka_unanswered(const struct kafka *k);
struct sim_process *kafka_process(const struct kafka *k);
/* A producer id from any broker, tried until max_ms; -1: none. */
int64_t kafka_init_producer(struct kafka *k, uint64_t max_ms);
/* Whether Metadata names the topic, asked of broker n alone. */
bool kafka_knows_topic(struct kafka *k, int broker, const char *topic);

/* ---- writing ---- */

struct kafka_writer;

/* Begins at once. Values "<name>/<n>" with n from 0. gap_ms between two batches of its own. */
struct kafka_writer *kafka_writer_new(struct kafka *k, const char *name, const char *topic,
                                      int32_t partition, struct sim_range gap_ms);
/* It overwrites so many keys in turn; before its first value all have the same. */
void kafka_writer_keys(struct kafka_writer *w, uint64_t keys);
/* Its requests time out after 30 s, like those of the Java producer, instead of after 3 s. */
void kafka_writer_be_patient(struct kafka_writer *w);
/* For so long it hardly pauses. */
void kafka_writer_rush(struct kafka_writer *w, uint64_t ms);
/* Sends nothing new from now on; what is in flight is still repeated until it is acknowledged. */
void kafka_writer_stop(struct kafka_writer *w);
void kafka_writer_go_on(struct kafka_writer *w);
/* For good: nothing is repeated either. Its topic will be deleted. */
void kafka_writer_give_up(struct kafka_writer *w);
/* Nothing is in flight. */
bool kafka_writer_is_idle(const struct kafka_writer *w);
uint64_t kafka_writer_acked(const struct kafka_writer *w);
uint64_t kafka_writer_repeats(const struct kafka_writer *w);
const char *kafka_writer_name(const struct kafka_writer *w);
/* Values sent at least once: 0 .. written - 1; and where one was said to stand, -1: not yet. */
uint64_t kafka_writer_written(const struct kafka_writer *w);
int64_t kafka_writer_offset(const struct kafka_writer *w, uint64_t n);
/* Behind the last one that was acknowledged. */
int64_t kafka_writer_end(const struct kafka_writer *w);
/* The longest time without an acknowledgement since the last call, in virtual ms. */
uint64_t kafka_writer_longest_gap_ms(struct kafka_writer *w);
/* Runs until n more values are acknowledged; false if that takes longer. */
bool kafka_writer_run(struct kafka_writer *w, uint64_t n, uint64_t max_ms);

/* Called with each acknowledged batch's first value, of any writer. */
void kafka_on_acked(struct kafka *k,
                    void (*fn)(void *arg, const struct kafka_writer *w, uint64_t value), void *arg);

/* ---- reading ---- */

struct kafka_log;

/* Reads from the log's start until the end that a serving leader names; NULL: not within max_ms. From
 * there on offsets are dense or the test fails. */
struct kafka_log *kafka_read(struct kafka *k, const char *topic, int32_t partition,
                             uint64_t max_ms);
/* Of a compacted topic: offsets may be missing. */
struct kafka_log *kafka_read_compacted(struct kafka *k, const char *topic, int32_t partition,
                                       uint64_t max_ms);
void kafka_log_free(struct kafka_log *log);
uint64_t kafka_log_end(const struct kafka_log *log);
/* The number of offsets below the end that lie outside the gaps of forced recoveries. */
uint64_t kafka_log_offsets(const struct kafka_log *log);
/* Of what was there to be read. */
uint64_t kafka_log_start(const struct kafka_log *log);

/* A reader that follows the log while things happen; what it has read must stay. What leaves the log
 * before it comes there is left out. */
struct kafka_reader;
struct kafka_reader *kafka_reader_new(struct kafka *k, const char *topic, int32_t partition);
/* It fetches only from the leader, like a consumer without client.rack. */
void kafka_reader_avoid_followers(struct kafka_reader *r);
uint64_t kafka_reader_offset(const struct kafka_reader *r);

/* Everything acknowledged stands where it was said to be, once, and in order; what was never
 * acknowledged is there at most once; what the reader (may be NULL) saw is still so. Fails the
 * test with the first thing that is wrong. */
void kafka_check(const struct kafka_log *log, struct kafka_writer *const *writers, size_t n,
                 const struct kafka_reader *reader);
/* What can be said of that at any moment, of what a reader has read. */
void kafka_check_so_far(const struct kafka_reader *reader, struct kafka_writer *const *writers,
                        size_t n);
/* kafka_check of the one writer of a compacted topic: of each of its keys the last value that was acknowledged
 * is there, or a later one. The offsets that are missing. */
uint64_t kafka_check_keys(const struct kafka_log *log, const struct kafka_writer *w);

#endif
