/* Spreads the partitions of one topic over its subscribers in a share group.
 *
 * If there are at least as many partitions as members, each partition gets one member. Otherwise
 * each member gets one partition. Either way, the numbers per member and per partition differ by at
 * most one. The function is pure, and takes time in proportion to its input. */
#ifndef FLOTILLA_BROKER_GROUP_SHARE_SHARE_ASSIGNOR_H
#define FLOTILLA_BROKER_GROUP_SHARE_SHARE_ASSIGNOR_H

#include <stdint.h>

/* Kafka's name for its only assignor of share groups. */
#define SHARE_ASSIGNOR_NAME "simple"

/* Both are positions, counted from 0. */
struct share_pair {
    uint32_t member, partition;
};

struct share_assignor_input {
    uint32_t members, partitions; /* neither is 0 */
    /* The current assignment, without repeats. Its pairs are kept as far as the balance allows. */
    const struct share_pair *current;
    uint32_t current_n;
    /* The first member to get a free partition. Varying it by topic spreads the remainders. */
    uint32_t first_member;
};

/* Writes max(members, partitions) pairs to `out`, and returns that number. */
uint32_t share_assign(const struct share_assignor_input *in, struct share_pair *out);

#endif
