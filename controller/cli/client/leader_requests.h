/* Keeps one request outstanding at each of several leaders, so that an idle or slow leader delays no
 * other. The owner names all of a leader's partitions in its request.
 *
 *     if (!leader_requests_has(&set, leader)) {
 *         struct leader_request *r = leader_request_new(leader);
 *         leader_requests_send(&set, r, &fetch, build(&r->arena), timeout_ms);
 *     }
 *     struct leader_request *r = leader_requests_next(&set);
 *     take(r->call.response);
 *     leader_request_free(r);
 *
 * Owned by a command, which closes it before its brokers. */
#ifndef FLOTILLA_CLI_LEADER_REQUESTS_H
#define FLOTILLA_CLI_LEADER_REQUESTS_H

#include "controller/cli/client/brokers.h"

struct leader_request {
    struct broker_request call; /* set `is_long_poll` before sending, if the leader may wait */
    struct arena arena;         /* of the request, the response and `context` */
    void *context;              /* for the owner */
    /* private */
    struct leader_request *next;
};

/* Set `brokers`, and zero the rest. */
struct leader_requests {
    struct brokers *brokers;
    struct leader_request *oldest; /* NULL if none is outstanding */
};

struct leader_request *leader_request_new(int32_t leader);
void leader_request_free(struct leader_request *r);

/* A request is outstanding until leader_requests_next has returned it. */
bool leader_requests_has(const struct leader_requests *set, int32_t leader);
/* `request` must stay in place while it is outstanding. */
void leader_requests_send(struct leader_requests *set, struct leader_request *take_r,
                          const struct exchange *x, const void *request, uint64_t timeout_ms);
/* Waits until a request has ended, and hands over the oldest that has. NULL if none is outstanding.
 * After brokers_wait, requests other than long polls thus come in the order in which they were sent. */
struct leader_request *leader_requests_next(struct leader_requests *set);
/* Drops the outstanding requests without waiting for responses. The set can be used again. */
void leader_requests_cancel(struct leader_requests *set);

#endif
