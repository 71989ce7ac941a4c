#include "controller/state/mirrored_subscriptions.h"

#include "common/base/assert.h"
#include "controller/plan/mirror_steps.h"
#include "controller/state/applying.h"
#include "controller/state/query_mirrors.h"
#include "controller/state/stored_subscriptions.h"
#include "proto/mirror_selection.h"

/* NULL unless a mirror has brought the topic. */
static struct stored_mirror_topic *copy_named(struct store *s, struct slice name, struct arena *a)
{
    struct topic_row topic;
    struct stored_mirror_topic *copy = NULL;
    if (query_topic_by_name(s, a, name, &topic) == STATUS_OK)
        ASSERT(query_mirror_topic(s, a, topic.topic_id, &copy) == STATUS_OK);
    return copy;
}

/* False unless the mirror still copies the topic. */
static bool phase_after(struct store *s, struct slice mirror, struct slice name,
                        const struct metadata_command_steer_mirror *step, enum mirror_phase *out)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX); /* in proportion to the topic's partitions */
    struct stored_mirror_topic *copy = copy_named(s, name, &arena);
    bool is_copied = copy != NULL && slice_equal(copy->mirror, mirror) &&
                     mirror_phase_is_copying(copy->phase) && !copy->is_source_deleted;
    if (is_copied && step != NULL) mirror_steer_topic(copy, name, step);
    if (is_copied) *out = copy->phase;
    arena_close(&arena);
    return is_copied;
}

static bool is_split(struct store *s, struct slice mirror, const struct subscribing_queue *queue,
                     const struct metadata_command_steer_mirror *step, struct err *why)
{
    enum mirror_phase of_queue, of_topic;
    if (!phase_after(s, mirror, queue->name, step, &of_queue)) return false;
    for (struct slice rest = queue->list, topic; subscriptions_next_topic(&rest, &topic);) {
        if (!phase_after(s, mirror, topic, step, &of_topic) || of_topic == of_queue) continue;
        err_set(why,
                "queue %.*s subscribes to topic %.*s, so they are switched together; name both",
                (int)queue->name.n, (const char *)queue->name.at, (int)topic.n,
                (const char *)topic.at);
        return true;
    }
    return false;
}

bool mirrored_subscriptions_are_split(struct store *s, struct slice mirror,
                                      const struct metadata_command_steer_mirror *step,
                                      struct err *why)
{
    if (step != NULL && (step->topics.n == 0 || step->step == COMMAND_MIRROR_STEP_PAUSE ||
                         step->step == COMMAND_MIRROR_STEP_RESUME))
        return false;
    struct arena arena;
    arena_init(&arena, SIZE_MAX); /* in proportion to the number of subscriptions */
    struct subscribing_queues all = stored_subscribers(s, SLICE_NULL, &arena);
    bool is_found = false;
    for (size_t i = 0; i < all.n && !is_found; i++)
        is_found = is_split(s, mirror, &all.at[i], step, why);
    arena_close(&arena);
    return is_found;
}

void mirrored_subscriptions_release(struct applying *a, struct uuid queue_id)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX); /* in proportion to one list */
    for (struct slice rest = stored_subscriptions_of(a->s, queue_id, &arena), topic;
         subscriptions_next_topic(&rest, &topic);)
        if (copy_named(a->s, topic, &arena) == NULL)
            stored_subscriptions_remove(a, queue_id, topic);
    arena_close(&arena);
}
