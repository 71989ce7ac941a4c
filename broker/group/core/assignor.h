/* assignor -- who of a consumer group reads which partition, decided here and not by a member (KIP-848).
 *
 *   range    topic by topic, each subscriber a run of neighbours: partition n of two topics that are as
 *            large, and read by the same members, falls to one of them
 *   uniform  all topics together, as evenly as the subscriptions allow; whoever has a partition keeps it
 *            unless it has more than its share
 *
 * pure    members and topics in, owners out; the same in gives the same out
 * cost    uniform: about (partitions that move) x members, and topics x members */
#ifndef FLOTILLA_BROKER_GROUP_CORE_ASSIGNOR_H
#define FLOTILLA_BROKER_GROUP_CORE_ASSIGNOR_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/slice.h"

enum { ASSIGNOR_NOBODY = -1 };

struct assignor_topic {
    uint32_t partitions;
    /* Of each partition: in, the member that has it, or ASSIGNOR_NOBODY; out, the one that gets it. */
    int32_t *owners;
};

struct assignor_member {
    const uint32_t *topics; /* that it reads, as places in struct assignment */
    uint32_t topics_n;
};

struct assignment {
    struct assignor_topic *topics;
    uint32_t topics_n;
    const struct assignor_member *members; /* in an order that stays: range follows it */
    uint32_t members_n;
};

struct assignor {
    const char *name;
    void (*assign)(struct assignment *a);
};

/* The first is the one for who names none. NULL: there is none of that name. */
const struct assignor *assignor_find(struct slice name);
extern const struct assignor assignors[];
extern const size_t assignors_n;

#endif
