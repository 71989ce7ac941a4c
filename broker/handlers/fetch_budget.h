/* How Fetch responses share the broker's memory budget. A response holds its records in memory
 * until the client's socket has accepted them, so slow consumers hold memory for long.
 *
 * Two rules keep memory available for the other consumers:
 *
 * 1. A response gets a fixed fraction of the memory that is still free. Responses shrink as more
 *    of them are outstanding, down to a single batch.
 * 2. Single batches still add up when there are hundreds of slow consumers. The last part of the
 *    budget is therefore reserved for connections that are not known to be slow.
 *
 * These are pure functions of their arguments. */
#ifndef FLOTILLA_BROKER_HANDLERS_FETCH_BUDGET_H
#define FLOTILLA_BROKER_HANDLERS_FETCH_BUDGET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct fetch_budget {
    size_t limit_bytes;  /* the `memory` setting */
    size_t used_bytes;   /* by everything except the response that is being built */
    size_t unsent_bytes; /* of earlier responses on this connection */
    uint64_t drain_ms;   /* see connection_drain_ms */
};

/* The size limit of this response. As with fetch.max.bytes, its first batch may be larger. */
size_t fetch_budget_share(const struct fetch_budget *budget);
/* Whether this response may hold `size_bytes` read from disk. A batch of any size is admitted once
 * half of the budget is free. */
bool fetch_budget_admits(const struct fetch_budget *budget, size_t size_bytes);

#endif
