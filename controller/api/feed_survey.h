/* Asks the leaders of a topic's partitions where their logs end, and how far subscriptions and uploads are.
 *
 * A round sends one ListOffsets with `wants_feeds` to each leader. A leader answers only if its metadata
 * is as new as the controller's was at the start, so an answer also proves that it applies every earlier
 * change. Rounds repeat until the owner has enough.
 *
 * Used only on the event loop. The struct stays in place until the callback. */
#ifndef FLOTILLA_CONTROLLER_API_FEED_SURVEY_H
#define FLOTILLA_CONTROLLER_API_FEED_SURVEY_H

#include "common/config/subscriptions.h"
#include "controller/api/waits.h"
#include "proto/gen/list_offsets.h"

struct feed_survey {
    struct uuid topic_id;
    struct uuid queue_id; /* zero: all subscribers */
    uint64_t timeout_ms;  /* no round begins later */
    bool wants_upload;    /* the leaders upload at once, and report how far they are */
    bool wants_seal;      /* they also reject writes for a while (topic_seal.h) */
    /* Runs after each round. NULL stands for feed_survey_is_complete. */
    bool (*has_enough)(struct feed_survey *s);
    /* Runs exactly once, never from inside the start. TIMED_OUT, NOT_LEADER, or NOT_FOUND if the topic is
     * gone. The results of the last round are valid until it returns, and it may free the struct. */
    void (*cb)(struct feed_survey *s, enum status result);

    /* The result of the latest round, by partition. An offset of -1 means that no leader has answered. */
    struct list_offsets_partition_result *partitions;
    size_t n;

    /* private */
    struct controller *controller;
    struct arena arena;
    struct wait pause;
    uint64_t metadata_version, until_ms, pause_ms;
    size_t calls;
};

void feed_survey_start(struct controller *c, struct feed_survey *s);

bool feed_survey_is_complete(const struct feed_survey *s);
/* NULL if the subscription has state and has reached the partition's end, or the leader has not answered. */
const struct list_offsets_feed *feed_survey_find(const struct feed_survey *s, size_t partition,
                                                 struct uuid queue_id);
/* Whether the queue has every matching record below these offsets, which existed before the start. */
bool feed_survey_has_passed(const struct feed_survey *s, struct uuid queue_id,
                            struct slice offsets);
/* Of a complete survey, written like `from`. Null if the arena is full. */
enum feed_survey_end { FEED_SURVEY_HIGH_WATERMARKS, FEED_SURVEY_STABLE_OFFSETS };
struct slice feed_survey_ends(const struct feed_survey *s, enum feed_survey_end which,
                              struct arena *a);

#endif
