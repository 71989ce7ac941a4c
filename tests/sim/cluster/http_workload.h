/* A workload of the HTTP API for a simulated cluster, with the checkers of the invariants in
 * http_history.c.
 *
 * Senders feed two queues through SQS and REST. Workers receive, extend, release, delete and abandon
 * the messages, beside a share consumer. Two users try what their ACLs forbid. Each request goes to a
 * random broker. A broken invariant ends the test. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_HTTP_WORKLOAD_H
#define FLOTILLA_TESTS_SIM_CLUSTER_HTTP_WORKLOAD_H

#include "tests/sim/cluster/flotilla_kafka.h"

#define HTTP_WORKLOAD_BROKER_SETS                                                                  \
    "authorization=enforce", "super_users=User:ANONYMOUS", "offsets.topic.num.partitions=2"

/* The first redrives to the last. The second has no delivery limit. */
enum http_queue { HTTP_JOBS, HTTP_MAILS, HTTP_DEAD, HTTP_QUEUES };

static inline const char *http_queue_name(enum http_queue queue)
{
    static const char *const names[HTTP_QUEUES] = { "http-jobs", "http-mails", "http-dead" };
    return names[queue];
}

struct http_workload;

struct http_tally {
    uint64_t sent, deleted, redelivered, dead_letters, shared, read, denied;
};

/* Creates the queues and ACLs, and starts the clients. */
struct http_workload *http_workload_new(struct flotilla *f);
/* Starts a send, and stalls the queue's leader when it has appended a batch but not
 * committed it. False if no sender of the queue is idle. */
bool http_workload_stall_in_send(struct http_workload *w, enum http_queue queue, uint64_t stall_ms);
/* After the faults have ended: stops the senders, and waits until every acknowledged message is
 * finished. It needs no controller. The clients have stopped when it returns. */
struct http_tally http_workload_judge(struct http_workload *w);
void http_workload_free(struct http_workload *w);

#endif
