/* brokers -- the data side, as any Kafka client sees it: who leads which partition, and requests to
 * one broker, waited for. For produce and consume.
 *
 *   brokers_find    --bootstrap, FLOTILLA_BOOTSTRAP, else what the controllers say
 *   brokers_topic   Metadata, again until the topic is known and has leaders
 *   brokers_ask     one request to one broker
 *
 * It is the straight-code form (loop.h) of common/kafka_client, for this cluster or a mirror's source.
 *
 * owner   struct cli, or the command that opened a source */
#ifndef FLOTILLA_CLI_BROKERS_H
#define FLOTILLA_CLI_BROKERS_H

#include "common/kafka_client/client.h"
#include "controller/cli/client/broker_watch.h"
#include "controller/cli/client/cli.h"
#include "controller/cli/client/exchange.h"

struct brokers;

/* NULL: no broker is known; it was said why. */
struct brokers *brokers_find(struct cli *cli, enum cli_exit *exit);
/* Connections to this cluster, whose brokers the caller adds with brokers_learn. */
struct brokers *brokers_without_addresses(struct cli *cli);
/* The brokers of a mirror's source, with which versions are negotiated. Those of another cluster than
 * `cluster_id` are refused, unless that is empty. */
struct brokers *brokers_of_source(struct cli *cli, const struct kafka_source *source,
                                  struct slice cluster_id);
/* Connections to a source on which the caller begins a login itself. Add a broker with brokers_learn. */
struct brokers *brokers_without_login(struct cli *cli, const struct kafka_source *source);
/* Finds out where a source's brokers are now. */
enum status brokers_discover(struct brokers *b, struct err *err);
void brokers_free(struct brokers *b);

struct topic_place {
    struct uuid id;
    uint32_t partitions_n;
    bool is_hidden; /* the user may not describe it, so it may exist without showing partitions */
    struct partition_place {
        int32_t leader; /* -1: none now */
        int32_t leader_epoch;
    } *partitions; /* by number; in the arena that was given */
};

/* Asks until the topic is there (a new one is known to all brokers a moment later) and this partition has a
 * leader (-1: every one), or until the time is over. CLI_DONE, or it was said what is missing. */
int brokers_topic(struct brokers *b, const char *name, int32_t partition, uint64_t until_ms,
                  struct arena *a, struct topic_place *out);

/* The same, and says nothing: true as soon as every partition has a leader, or there is no such topic (and no
 * partition). False: the time is over; *out is what is known, err what is missing. */
bool brokers_see(struct brokers *b, const char *name, uint64_t until_ms, struct arena *a,
                 struct topic_place *out, struct err *err);

/* Asks once about many topics, and reports nothing. A topic for which brokers_topic would wait or fail
 * gets no partitions. */
void brokers_peek_topics(struct brokers *b, const char *const *names, size_t n, int32_t partition,
                         struct arena *a, struct topic_place *out);

/* Node ids of all brokers, in the arena. CLI_DONE, or it was said that nobody answers. */
int brokers_all(struct brokers *b, uint64_t until_ms, struct arena *a, struct int32_array *out);
/* Another way to hear of one: its address is kept for brokers_ask. */
void brokers_learn(struct brokers *b, int32_t node_id, struct slice host, int32_t port);

/* What the first request of the command has shown. */
bool brokers_have_responded(const struct brokers *b);
bool brokers_deny_cluster(const struct brokers *b); /* the user lacks Describe on the cluster */
/* How many addresses BROKERS_ANY takes in turn, and the one that it took last. */
size_t brokers_addresses(const struct brokers *b);
const char *brokers_last_address(const struct brokers *b);

enum {
    BROKERS_ANY = -1,
    BROKERS_SAME = -2, /* the one that BROKERS_ANY took last */
    BROKERS_IN_TURN =
        -3, /* only for brokers_ask: BROKERS_ANY, until one of the addresses responds */
};
/* node_id as Metadata told it. OK; otherwise there is no answer, and whether it was done is unknown. */
enum status brokers_ask(struct brokers *b, int32_t node_id, const struct exchange *x,
                        const void *request, uint64_t timeout_ms, struct arena *a, void *response,
                        struct err *err);

/* One of several requests that run side by side. */
struct broker_request {
    int16_t api_key;
    int16_t version; /* for a source, the highest to use */
    int32_t node_id; /* or BROKERS_ANY */
    const void *request;
    /* It has a connection of its own, and goes on while other requests are made and waited for. */
    bool is_long_poll;
    /* Results. The response is NULL unless the status is OK. */
    bool is_running;
    enum status status;
    void *response;
    struct err err;
    /* private */
    struct kafka_call call;
    struct brokers *brokers;
    struct watched_call watched;
};

/* The request must stay in place until brokers_wait returns. The response is allocated in `a`. */
void brokers_start(struct brokers *b, struct broker_request *q, uint64_t timeout_ms,
                   struct arena *a);
/* Waits for all requests except long polls. */
void brokers_wait(struct brokers *b);
/* Waits until one more request of any kind has ended. One must be running. */
void brokers_wait_any(struct brokers *b);
/* Ends it soon, with CANCELED. A relay carries it to its end. */
void brokers_cancel(struct broker_request *q);
/* The highest version that a request may have, or -1. A source must have responded before. */
int16_t brokers_version(const struct brokers *b, int16_t api_key);

#endif
