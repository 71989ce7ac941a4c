/* Finds the queues whose messages wait while no worker takes any. Dead-letter queues are left out,
 * because their messages are meant to wait. Used only on the event loop. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_UNATTENDED_H
#define FLOTILLA_BROKER_SHARE_SHARE_UNATTENDED_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/array.h"
#include "common/base/limits.h"

struct problems;
struct share_service;

struct unattended_queue {
    char topic[LIMIT_TOPIC_NAME + 1];
    int64_t waited_ms;
};

/* The result of the latest scan of the led partitions, which heartbeats repeat until next_ms. */
struct share_unattended {
    ARRAY_OF(struct unattended_queue) queues;
    bool is_complete;
    uint64_t next_ms;
    uint64_t visits; /* of partitions, by all scans */
};

/* Call it for every heartbeat, because it also notes which queues have workers. Returns false while
 * an overdue queue has not been watched for long enough, as after a change of leader. */
bool share_unattended_add_findings(struct share_service *s, struct problems *ps);

#endif
