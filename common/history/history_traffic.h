/* Sums up traffic for the history's samples, and turns samples into the points of a chart. Nothing
 * here has effects. */
#ifndef FLOTILLA_HISTORY_HISTORY_TRAFFIC_H
#define FLOTILLA_HISTORY_HISTORY_TRAFFIC_H

#include "common/history/history_set.h"
#include "proto/gen/describe_history.h"

enum {
    HISTORY_SAMPLE_MS = 30000,
    HISTORY_TOPICS_MAX = 100,           /* the busiest ones of a sample */
    HISTORY_REPORTED_TOPICS_MAX = 1000, /* the busiest ones that a broker reports for it */
    HISTORY_GROUP_ID_BYTES_MAX = 255,   /* a group with a longer id is not sampled */
};

struct history_viewer {
    bool (*may_describe)(const void *arg, struct slice topic, struct slice group);
    const void *arg;
};

void history_traffic_add(struct history_traffic *sum, struct history_traffic more);
/* Adds up the topics with the same name, and keeps the `max` busiest. Likewise for the pairs of
 * group and topic, by their lag, with dormant ones last. */
void history_traffic_rank(struct history_sample *sample, uint32_t max);
/* The points that `q` selects; its from_ms is absolute. Returns false if the arena is full. */
bool history_traffic_points(const struct history_set *set, const struct describe_history_request *q,
                            struct history_viewer viewer, struct arena *arena,
                            struct describe_history_point_array *out);

#endif
