/* The thresholds of the two rules in fetch_budget.h.
 *
 * A response may take a sixteenth of what is free below three quarters of the budget. It always
 * gets 128 KiB, or 1 MiB on a fast connection, and its first batch. A connection is fast if its
 * socket accepted its last response of 64 KiB or more within a second, slow if not, and new
 * before the first. It may read from disk while this much of the budget is in use:
 *
 * - a slow connection: three quarters;
 * - a new connection: seven eighths for batches up to 1 MiB, and otherwise three quarters;
 * - a fast connection: fifteen sixteenths;
 * - any connection, for a batch of any size: one half.
 *
 * The broker reads no more records for a connection whose unsent responses have reached its
 * share. A Fetch that gets no memory tries again after 5 to 160 ms, until fetch.max.wait.ms. */
#include "broker/handlers/fetch_budget.h"

#include "common/base/limits.h"

enum {
    /* With the default budget of 256 MiB, a response on an idle broker gets 12 MiB. */
    SHARES = 16,
    /* A connection is slow if it needed longer than this for its last large response. */
    SLOW_DRAIN_MS = 1000,
    SHARE_MIN_BYTES = 128 << 10,
    /* Producers can fill the budget. Fast consumers must keep up with them even then. */
    FAST_SHARE_MIN_BYTES = 1 << 20,
};

static bool is_measured(const struct fetch_budget *budget)
{
    return budget->drain_ms != UINT64_MAX;
}

static bool is_fast(const struct fetch_budget *budget)
{
    return budget->drain_ms <= SLOW_DRAIN_MS;
}

/* Three quarters, where account_is_short begins. */
static size_t unreserved_bytes(const struct fetch_budget *budget)
{
    return budget->limit_bytes / 4 * 3;
}

size_t fetch_budget_share(const struct fetch_budget *budget)
{
    size_t total = unreserved_bytes(budget);
    size_t share = budget->used_bytes < total ? (total - budget->used_bytes) / SHARES : 0;
    size_t share_min = is_fast(budget) ? FAST_SHARE_MIN_BYTES : SHARE_MIN_BYTES;
    return share > share_min ? share : share_min;
}

/* New connections may turn out to be slow, so they get only the lower part of the reserve, and
 * only for batches of the usual size. The top sixteenth stays free for incoming requests. */
static size_t ceiling_bytes(const struct fetch_budget *budget, size_t size_bytes)
{
    if (is_fast(budget)) return budget->limit_bytes / 16 * 15;
    if (!is_measured(budget) && size_bytes <= LIMIT_BATCH_BYTES_DEFAULT)
        return budget->limit_bytes / 8 * 7;
    return unreserved_bytes(budget);
}

bool fetch_budget_admits(const struct fetch_budget *budget, size_t size_bytes)
{
    /* Pipelining requests must not multiply a connection's share. */
    if (budget->unsent_bytes >= fetch_budget_share(budget)) return false;
    return budget->used_bytes <= budget->limit_bytes / 2 ||
           budget->used_bytes + size_bytes <= ceiling_bytes(budget, size_bytes);
}
