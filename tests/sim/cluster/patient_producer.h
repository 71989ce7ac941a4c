/* A producer that reacts to failures as librdkafka does with its defaults. It has several requests
 * in flight, and waits a minute for each. When it loses a connection, it repeats what
 * was in flight, and asks a random connected broker for Metadata, which may be a silent one. It gives
 * up a broker that Metadata omits or moves.
 *
 * It runs in the process of a struct kafka. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_PATIENT_PRODUCER_H
#define FLOTILLA_TESTS_SIM_CLUSTER_PATIENT_PRODUCER_H

#include "tests/sim/cluster/flotilla_kafka.h"

enum { PATIENT_PARTITIONS = 3 };

struct patient_producer_opts {
    const char *topic;       /* with PATIENT_PARTITIONS partitions */
    const char *other_topic; /* is only named in Metadata requests; may be NULL */
    const char *software_name, *software_version;
    bool is_idempotent;
    bool uses_acks_0;
    bool is_admin;                            /* it asks for Metadata instead of writing */
    uint64_t pause_ms;                        /* between two records of a partition */
    void (*on_closed)(void *arg, int broker); /* that broker has ended a connection; may be NULL */
    void *arg;
};

struct patient_producer *patient_producer_new(struct kafka *k,
                                              const struct patient_producer_opts *opts);
/* Asks for Metadata, as librdkafka does every five minutes. */
void patient_producer_refresh(struct patient_producer *p);
/* Both run the world. The first sends no new record, and waits a second for the last ones. */
void patient_producer_stop(struct patient_producer *p);
void patient_producer_free(struct patient_producer *p);

struct patient_partition {
    int64_t acked;     /* with acks=0: sent */
    int64_t successes; /* includes those behind a failed request, which are not in `acked` */
    int64_t in_flight;
    int64_t misplaced;  /* records whose offset was not their number */
    int64_t overtaking; /* records that were due at one broker while older ones waited at another */
    uint64_t longest_gap_ms, acked_ms;
};

const struct patient_partition *patient_producer_partition(const struct patient_producer *p,
                                                           int32_t partition);
/* The Metadata responses that it got, and those of them that omitted or moved a broker. */
struct patient_listings {
    int all, incomplete;
};

struct patient_listings patient_producer_listings(const struct patient_producer *p);

#endif
