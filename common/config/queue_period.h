/* Release 0.6.0 stored an SQS queue's period as retention.ms with flotilla.queue.retention=false, so
 * scripts change those two settings to change the period. Such a change removes the queue's
 * flotilla.queue.period.ms, and topic_role_resolve then reads the settings as 0.6.0 did.
 *
 * The controllers apply this rule, and the CLI previews it. Any thread may call these functions. */
#ifndef FLOTILLA_CONFIG_QUEUE_PERIOD_H
#define FLOTILLA_CONFIG_QUEUE_PERIOD_H

#include "common/config/topic.h"

/* What one request does to a topic's own settings. All false at first. */
struct queue_period_change {
    bool names_period, names_retention_ms, sets_queue_retention;
};

static inline void queue_period_note(struct queue_period_change *change, struct slice name,
                                     bool is_set)
{
    change->names_period |= slice_equal_text(name, TOPIC_QUEUE_PERIOD);
    change->names_retention_ms |= slice_equal_text(name, "retention.ms");
    change->sets_queue_retention |= is_set && slice_equal_text(name, TOPIC_QUEUE_RETENTION);
}

/* Both configs have the stored settings and no role yet. AlterConfigs resends the settings that it leaves
 * alone, so only a period with a new value outranks the others. A request that names the period never
 * shortens it this way. Returns false if the rule does not apply. Otherwise it removes the
 * period from `after`, and corrects has_queue_retention. */
static inline bool queue_period_carry_over(struct queue_period_change change,
                                           const struct topic_config *before,
                                           struct topic_config *after)
{
    bool is_meant =
        !change.names_period || (uint64_t)after->retention_ms > (uint64_t)after->queue_period_ms;
    bool changes_older_settings = (change.names_retention_ms && is_meant) ||
                                  (change.sets_queue_retention && !change.names_period);
    if (after->sqs_created_ms == 0 || after->queue_period_ms == 0 ||
        after->queue_period_ms != before->queue_period_ms || !changes_older_settings)
        return false;
    after->queue_period_ms = 0;
    if (!change.sets_queue_retention) after->has_queue_retention = false;
    return true;
}

#endif
