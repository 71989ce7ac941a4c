/* Counts how many slots of a limited set each client address holds. One address may use all slots
 * while no other needs one, but it cannot keep other addresses out.
 *
 * Embedded in the owner of the slots and used only on the event loop. A zeroed struct is empty, and
 * an empty one holds no memory. */
#ifndef FLOTILLA_NET_ADDRESS_TALLY_H
#define FLOTILLA_NET_ADDRESS_TALLY_H

#include "common/env/env.h"

struct address_count;

struct address_tally {
    struct address_count *counts;
};

void address_tally_add(struct address_tally *t, const struct env_ip *ip);
void address_tally_remove(struct address_tally *t, const struct env_ip *ip);
size_t address_tally_count(const struct address_tally *t, const struct env_ip *ip);
/* Finds the address that must give up a slot for `newcomer`: the one with the most slots, if it would
 * still have as many as `newcomer` afterwards. Returns false if there is none. */
bool address_tally_find_excess(const struct address_tally *t, const struct env_ip *newcomer,
                               struct env_ip *out);

#endif
