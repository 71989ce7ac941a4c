/* Fetches ranges of one or more topics from all of their leaders at once, for flotilla consume, the
 * other commands that read records, and the web console.
 *
 * Owned by a command, which closes it before its brokers. */
#ifndef FLOTILLA_CLI_FETCHER_H
#define FLOTILLA_CLI_FETCHER_H

#include "common/base/array.h"
#include "controller/cli/client/leader_requests.h"
#include "controller/cli/commands/records/record_commands.h"

/* What is read of one topic. */
struct fetch_source {
    struct consume_range *ranges;
    uint32_t n;
    struct fetch_plan plan;
};

struct fetcher {
    /* Set these, zero the others, and call fetcher_restart. */
    struct offsets *topics;
    struct fetch_source *sources; /* one for each topic */
    size_t n;                     /* at least 1 */
    struct record_sink sink;
    struct consume_budget *budget; /* as for consume_step, but its plan is not used; may be NULL */
    bool is_following; /* records come as they arrive, instead of one topic after the other */
    /* If it is set, it is called with the sink's `arg` at least every second while responses are
     * awaited, and may make other requests. False stops the round. */
    bool (*on_wait)(void *arg);
    /* The topic of the record that the callback has. */
    size_t current;
    size_t first; /* the topic with which a Fetch begins */
    /* private */
    struct leader_requests requests;
    ARRAY_OF(struct leader_request *) ahead; /* responses with records of later topics */
    uint64_t advances;                       /* how often a response has moved a range */
    uint64_t lookups;                        /* of the leaders */
    size_t cut_short; /* the last topic that was fetched ahead in vain; 0: none */
    bool needs_lookup;
    uint64_t progress_ms;
    struct env_timer wait_timer;
};

/* Forgets what has been requested. Close it before freeing ranges, and restart it after setting
 * new ones or changing `is_following`. */
void fetcher_restart(struct fetcher *f);
void fetcher_close(struct fetcher *f);

/* Takes at most one response of each leader, and flushes the command's output. It returns within a
 * fraction of a second unless a leader is slow. Returns an enum cli_exit. */
int fetcher_round(struct fetcher *f);
/* Runs rounds until the ranges end, the callback returns false, or the budget is used. It restarts
 * and closes the fetcher itself. */
int fetcher_run(struct fetcher *f);
bool fetcher_is_finished(const struct fetcher *f);

#endif
