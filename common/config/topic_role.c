#include "common/config/topic_role.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/config/sqs_queue.h"
#include "common/config/staging_topic.h"

/* A queue that SQS has created has queue retention whatever flotilla.queue.retention says. Before
 * feature level 7, "false" was how SQS stored that retention.ms is the queue's period. */
static void read_retention_ms_as_period(struct topic_config *c)
{
    if (c->is_compacted) { /* it cannot have queue retention */
        c->retention_bytes = -1;
        return;
    }
    c->has_queue_retention = true;
    c->role.has_period = c->retention_ms >= 0 && c->retention_ms < SQS_PERIOD_MAX_MS;
    c->role.period_ms = c->role.has_period ? c->retention_ms : 0;
    /* An operator who has chosen more than any period may have readers without committed offsets. */
    c->role.keeps_finished = !c->role.has_period;
}

static void resolve_queue(struct topic_config *c)
{
    /* The controllers reject this combination, but a later default can still ask for compaction. */
    if (c->has_queue_retention && c->is_compacted) {
        c->is_compacted = false;
        c->is_deleted = true;
    }
    if (c->sqs_created_ms != 0 && !c->has_queue_retention) read_retention_ms_as_period(c);
    if (c->has_queue_retention && c->queue_period_ms > 0) {
        c->role.has_period = true;
        c->role.period_ms = c->queue_period_ms;
        c->role.keeps_finished = false;
    }
    if (c->has_queue_retention || c->queue_group[0] != '\0') c->role.kind = TOPIC_QUEUE;
}

/* The controllers reject the topic's own settings that disagree, but defaults can still do so. */
static void resolve_deduplication(struct topic_config *c)
{
    c->role.deduplicates = true;
    c->is_log_append_time = true;
    c->compression = TOPIC_COMPRESSION_PRODUCER;
    c->is_deleted |= c->is_compacted;
    c->is_compacted = false;
}

static void resolve_sns_topic(struct topic_config *c)
{
    c->role.kind = TOPIC_SNS;
    c->is_log_append_time = true;
    c->is_deleted |= c->is_compacted;
    c->is_compacted = c->has_queue_retention = false;
    memset(c->queue_group, 0, sizeof c->queue_group);
}

void topic_role_resolve(struct topic_config *c, struct uuid topic_id, struct slice name,
                        bool is_internal)
{
    memset(&c->role, 0, sizeof c->role); /* configs are compared with memcmp */
    if (is_staging_topic(topic_id)) c->role.kind = TOPIC_STAGING;
    if (is_internal) c->role.kind = TOPIC_INTERNAL;
    if (c->role.kind == TOPIC_ORDINARY) {
        if (c->has_deduplication) resolve_deduplication(c);
        if (c->sns_created_ms != 0)
            resolve_sns_topic(c);
        else
            resolve_queue(c);
        c->role.is_fifo =
            c->role.deduplicates && c->role.kind == TOPIC_QUEUE && topic_name_has_fifo_suffix(name);
    } else {
        c->is_tiered = c->has_queue_retention = c->is_retention_paused = false;
        memset(c->queue_group, 0, sizeof c->queue_group);
    }
    ASSERT(c->has_queue_retention || !(c->role.has_period || c->role.keeps_finished));
    ASSERT(!(c->role.has_period && c->role.keeps_finished));
}
