/* flotilla_kafka_private -- what flotilla_kafka.c (links, admin) shares with flotilla_writer.c and
 * flotilla_reader.c (readers, the judge). */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_FLOTILLA_KAFKA_PRIVATE_H
#define FLOTILLA_TESTS_SIM_CLUSTER_FLOTILLA_KAFKA_PRIVATE_H

#include <stdarg.h>

#include "tests/sim/cluster/flotilla_kafka.h"

enum { KAFKA_BROKERS = 128, KAFKA_NAME_SIZE = 16 };

struct kafka_broker {
    int32_t id; /* -1: of the bootstrap list, not told yet */
    char host[256];
    struct link *link;
    /* As a real consumer does, readers have their own connection: a long poll delays what follows it. */
    struct link *fetch_link;
};

struct kafka {
    struct flotilla *f;
    struct sim *sim;
    struct sim_process *process;
    struct env *env;
    struct kafka_broker brokers[KAFKA_BROKERS];
    size_t brokers_n;
    struct list writers, readers;
    size_t closing;
    uint64_t unanswered;
    int64_t *producer_ids; /* that it was given */
    size_t producer_ids_n;
    void (*on_acked)(void *arg, const struct kafka_writer *w, uint64_t value);
    void *on_acked_arg;
    bool is_ending;
};

struct kafka_request {
    struct kafka *kafka;
    struct call call;
    size_t at; /* broker */
    int16_t version;
    bool is_running;
    void (*cb)(struct kafka_request *r, enum status result, struct reader *body);
};

/* Where a partition is. */
struct kafka_place {
    struct uuid topic_id;
    int32_t leader; /* -1: not known */
    int32_t epoch;
    int16_t error;
};

__attribute__((format(printf, 2, 3))) _Noreturn void kafka_fail(struct kafka *k, const char *format,
                                                                ...);
void kafka_learn_broker(struct kafka *k, int32_t id, struct slice host, int32_t port);
/* Index of a broker by its id; SIZE_MAX: not heard of. */
size_t kafka_at(const struct kafka *k, int32_t broker_id);
void kafka_begin(struct kafka *k, struct kafka_request *r, size_t at, int16_t key,
                 struct writer *w);
/* In that version, not the newest. */
void kafka_begin_as(struct kafka *k, struct kafka_request *r, size_t at, int16_t key,
                    int16_t version, struct writer *w);
void kafka_send(struct kafka_request *r, struct writer *take_w, uint64_t timeout_ms,
                void (*cb)(struct kafka_request *r, enum status result, struct reader *body));

void kafka_metadata_encode(struct writer *w, int16_t version, const char *topic);
/* True: a leader is known. */
bool kafka_metadata_read(struct kafka *k, struct reader *body, int16_t version, int32_t partition,
                         struct kafka_place *out);
/* `timestamp` is -1 for the end of the log and -2 for its start. */
void kafka_list_offsets_encode(struct writer *w, int16_t version, const char *topic,
                               int32_t partition, int64_t timestamp);
/* Returns the error code. */
int16_t kafka_list_offsets_read(struct kafka *k, struct reader *body, int16_t version,
                                int64_t *offset);
void kafka_init_producer_encode(struct writer *w, int16_t version);
int16_t kafka_init_producer_read(struct kafka *k, struct reader *body, int16_t version,
                                 int64_t *producer_id, int16_t *epoch);

/* The error says that the same may be asked again. */
bool kafka_may_repeat(int16_t error);
/* The same, for a request that involves a group or transaction coordinator. */
bool kafka_may_repeat_at_coordinator(int16_t error);

/* Who finds where a partition is led: a writer's, a reader's. */
struct kafka_finder {
    struct kafka *kafka;
    char topic[LIMIT_TOPIC_NAME + 1];
    int32_t partition;
    struct kafka_place place;
    size_t ask_at; /* the next broker to be asked */
};
void kafka_finder_init(struct kafka_finder *f, struct kafka *k, const char *topic,
                       int32_t partition);
bool kafka_finder_knows(const struct kafka_finder *f);
void kafka_finder_ask(struct kafka_finder *f, struct kafka_request *r,
                      void (*cb)(struct kafka_request *r, enum status result, struct reader *body));
/* What an answer said of the leader, if that is news. */
void kafka_finder_hint(struct kafka_finder *f, int32_t leader, int32_t epoch);

/* What is asked of a broker that answered that it does not lead, or never. */
enum { KAFKA_RETRY_MS = 50, KAFKA_ANSWER_MS = 4000 };

struct kafka *kafka_writer_client(const struct kafka_writer *w);
uint64_t kafka_writer_key(const struct kafka_writer *w, uint64_t value);
/* The first key of each batch gets up to this many more bytes. Not for compacted topics. */
void kafka_writer_pad(struct kafka_writer *w, size_t bytes_max);
/* Value n gets the header "kind" with the digit n % kinds. */
void kafka_writer_label(struct kafka_writer *w, uint64_t kinds);
/* Its records' timestamps are this much earlier than its clock. */
void kafka_writer_backdate(struct kafka_writer *w, int64_t by_ms);

/* Nobody starts anything new; then, when the links are gone, the memory. */
void kafka_writers_end(struct kafka *k);
void kafka_writers_free(struct kafka *k);
void kafka_readers_end(struct kafka *k);
void kafka_readers_free(struct kafka *k);

#endif
