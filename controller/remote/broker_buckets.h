/* What the brokers' latest heartbeats said about their buckets. A broker without a bucket has no
 * entry, so a cluster without tiered storage allocates nothing.
 *
 * Part of struct controller and used only on the event loop. All zeros is empty. */
#ifndef FLOTILLA_CONTROLLER_REMOTE_BROKER_BUCKETS_H
#define FLOTILLA_CONTROLLER_REMOTE_BROKER_BUCKETS_H

#include "common/base/array.h"
#include "proto/gen/broker_heartbeat.h"

enum { BROKER_BUCKET_PROBLEMS_MAX = 3 };

struct broker_bucket {
    int32_t node_id;
    struct remote_bucket_report report;
    int64_t default_retention_ms; /* in force on that broker; negative: no limit */
    uint32_t problem_count;       /* of replicas with an error; `problems` has the first few */
    struct remote_problem problems[BROKER_BUCKET_PROBLEMS_MAX];
    uint32_t problems_n;
    struct arena texts;
};

struct broker_buckets {
    ARRAY_OF(struct broker_bucket) brokers;
};

/* The heartbeat is that of a registered broker, which bounds the table. */
void broker_buckets_note(struct broker_buckets *all, const struct broker_heartbeat_request *q);
/* NULL if the broker has reported no bucket. Valid until the next heartbeat. */
const struct broker_bucket *broker_buckets_find(const struct broker_buckets *all, int32_t node_id);
void broker_buckets_clear(struct broker_buckets *all);

#endif
