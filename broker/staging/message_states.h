/* Two bits of state for every offset of a staging partition. They are kept in pages, and a page whose
 * messages have all finished is freed.
 *
 * Part of struct staging_state. It is pure, and all zeros is an empty table. */
#ifndef FLOTILLA_BROKER_STAGING_MESSAGE_STATES_H
#define FLOTILLA_BROKER_STAGING_MESSAGE_STATES_H

#include "common/base/slice.h"

/* The state file and the StagedMessages API have these numbers. */
enum message_state {
    MESSAGE_FINISHED = 0, /* also every offset that is no message */
    MESSAGE_DELAYED = 1,
    MESSAGE_HALF = 2,
    MESSAGE_COMMITTED = 3, /* like DELAYED, but it cannot be canceled any more */
    MESSAGE_STATES
};

enum { STATE_PAGE_BYTES = 16384, STATE_PAGE_OFFSETS = STATE_PAGE_BYTES * 4 };

struct state_page {
    uint64_t number; /* its first offset, divided by STATE_PAGE_OFFSETS */
    uint32_t pending;
    uint8_t *bits;
};

struct message_states {
    struct state_page *pages; /* by number; each has a pending message */
    size_t pages_n;
    uint64_t counts[MESSAGE_STATES]; /* 0 for FINISHED */
};

void message_states_close(struct message_states *m);
enum message_state message_states_get(const struct message_states *m, uint64_t offset);
void message_states_set(struct message_states *m, uint64_t offset, enum message_state state);
/* Finishes all messages of the page with the lowest offsets. */
void message_states_drop_first_page(struct message_states *m);
/* The first pending offset in [from, end), or else `end`. */
uint64_t message_states_next_pending(const struct message_states *m, uint64_t from, uint64_t end);
uint64_t message_states_count_pending(const struct message_states *m, uint64_t from, uint64_t end);
/* UINT64_MAX if none is pending. */
uint64_t message_states_first_pending(const struct message_states *m);
/* The lowest offset in the state HALF; UINT64_MAX if there is none. */
uint64_t message_states_first_half(const struct message_states *m);
/* Adds a page of a state file behind the others. Returns false if it cannot be there. */
bool message_states_load_page(struct message_states *m, uint64_t number, struct slice bits);

#endif
