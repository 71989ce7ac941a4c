/* A simulated group member that follows its protocol until one request, at which it dies, hangs or
 * reconnects. It reads no records, and its coordinator is broker 1.
 *
 * The test owns it, and calls faulty_member_step between short runs of the world. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_FAULTY_MEMBER_H
#define FLOTILLA_TESTS_SIM_CLUSTER_FAULTY_MEMBER_H

#include "tests/sim/cluster/flotilla_kafka.h"

#define MEMBER_TOPIC "orders"
enum {
    MEMBER_PARTITIONS = 8,
    MEMBER_SESSION_MS = 6000, /* the broker's group.consumer.session.timeout.ms must be the same */
    MEMBER_HEARTBEAT_MS = 1000,
    MEMBER_REBALANCE_MS = 300000,
};

enum member_protocol { MEMBER_EAGER, MEMBER_COOPERATIVE, MEMBER_CONSUMER /* KIP-848 */ };
enum member_fault { MEMBER_DIES, MEMBER_HANGS, MEMBER_RECONNECTS, MEMBER_FAULTS };

/* The fault comes with the member's `count`th request of an API. A count of 0 means never. */
struct fault_point {
    int16_t api_key;
    int count;
    bool is_unsent; /* otherwise the broker gets the request, and the member no response */
};

struct faulty_member_opts {
    const char *host, *group;
    const char *instance_id; /* NULL for a dynamic member */
    enum member_protocol protocol;
    enum member_fault fault;
    struct fault_point at;
};

/* Runs the world until broker 1 coordinates groups. */
void faulty_member_await_coordinator(struct kafka *k);
struct faulty_member *faulty_member_new(struct flotilla *f, const struct faulty_member_opts *opts);
void faulty_member_free(struct faulty_member *m);
void faulty_member_step(struct faulty_member *m);
/* Injects the fault now, unless it has already come. */
void faulty_member_fail(struct faulty_member *m);
/* Injects the fault with the `count`th request of an API from now on. */
void faulty_member_fail_at(struct faulty_member *m, struct fault_point at);
bool faulty_member_has_reached_fault(const struct faulty_member *m);
int32_t faulty_member_generation(const struct faulty_member *m);
/* Its partitions as bits. 0 while it is down or takes part in a classic rebalance. */
uint8_t faulty_member_partitions(const struct faulty_member *m);

#endif
