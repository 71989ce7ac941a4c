#include "controller/api/topic_drain.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/order.h"
#include "controller/api/feed_survey.h"
#include "controller/api/topic_settings.h"
#include "controller/state/query_mirrors.h"
#include "controller/state/stored_subscriptions.h"

/* The first outlasts an election. A shorter wait than the last could not tell a stall. */
enum { STALLED_MS = 5000, RESPONSE_MS = 2000, WAIT_MS_MIN = 7000, WAIT_MS_MAX = 60000 };
/* A large object shows no progress until it is complete. This leaves half of a client's usual timeout. */
enum { UPLOAD_MS = 15000 };

struct drained_upload {
    int64_t target; /* the offset that it must reach, or -1 until a leader has told it */
    bool is_done;
};

struct drained_queue {
    struct drain *all;
    struct uuid queue_id;
    struct slice name;
    /* By partition: the offset that it must reach, or -1 until a leader has told it. */
    int64_t *targets;
    struct subscription last; /* period */
    int64_t *left;            /* by partition, when a leader last answered */
    struct command_op op;
};

struct drain {
    struct admin_call *call;
    struct topic_row topic;
    struct arena arena;
    struct feed_survey survey;
    struct drained_queue *queues;
    size_t n, waiting;
    struct drained_upload *uploads; /* by partition; NULL unless the topic is uploaded */
    size_t uploads_left;
    uint64_t started_ms, moved_ms;
    struct admin_outcome outcome;
    void (*on_done)(void *arg, struct admin_outcome outcome);
    void *arg;
};

static void end_drain(struct drain *take_d)
{
    struct drain d = *take_d;
    free(take_d);
    arena_close(&d.arena);
    d.on_done(d.arg, d.outcome);
}

/* ---- step 2 ---- */

/* The records that it has not passed, whether they match or not. */
static int64_t backlog_of(const struct drained_queue *q, bool *is_known)
{
    int64_t records = 0;
    *is_known = true;
    for (int32_t i = 0; i < q->all->topic.partitions; i++) {
        *is_known &= q->targets[i] >= 0;
        records += q->left[i];
    }
    return records;
}

static void on_noted(struct command_op *op, enum status result)
{
    struct drain *d = CONTAINER_OF(op, struct drained_queue, op)->all;
    /* A queue that is gone rejects its note. */
    if (result != STATUS_OK) d->outcome = admin_outcome_of(d->call, result, &op->applied);
    if (--d->waiting == 0) end_drain(d);
}

static void note_loss(struct drained_queue *q)
{
    struct drain *d = q->all;
    struct env *env = d->call->controller->env;
    bool is_known;
    struct subscription_loss loss = { .topic_id = d->topic.topic_id,
                                      .topic = slice_of_text(d->topic.name),
                                      .cause = SUBSCRIPTION_LOSS_DELETION,
                                      .records = backlog_of(q, &is_known),
                                      .noted_ms = env_wall_ms(env) };
    if (is_known && loss.records == 0) return;
    if (!is_known) loss.records = -1;
    TRACE_WARN(env->trace,
               "deleting a topic before a stalled subscription has its backlog topic=%s queue=%.*s "
               "records=%" PRId64,
               d->topic.name, (int)q->name.n, (const char *)q->name.at, loss.records);
    struct config_entry entry = subscription_loss_entry(&loss, &d->arena);
    struct metadata_command m = { .kind = METADATA_COMMAND_SET_TOPIC_CONFIGS };
    metadata_command_set_topic_configs_init(&m.set_topic_configs);
    m.set_topic_configs.topic_id = q->queue_id;
    m.set_topic_configs.configs = (struct config_entry_array){ .at = &entry, .n = 1 };
    q->op.cb = on_noted;
    d->waiting++;
    admin_propose(d->call->request, &q->op, &m);
}

static void on_drained(struct feed_survey *s, enum status result)
{
    struct drain *d = CONTAINER_OF(s, struct drain, survey);
    if (result == STATUS_NOT_LEADER) d->outcome = admin_not_leading(d->call);
    if (result == STATUS_TIMED_OUT)
        d->outcome = admin_fail(d->call, KAFKA_REQUEST_TIMED_OUT,
                                "The topic was not deleted, because its subscriptions are still "
                                "forwarding earlier records to their queues. Try again.");
    for (size_t i = 0; result == STATUS_OK && i < d->n; i++) note_loss(&d->queues[i]);
    if (d->waiting == 0) end_drain(d);
}

/* ---- step 1 ---- */

/* Returns whether anything is new. Another cluster forwards to a queue that is fed elsewhere. */
static bool observe(struct drained_queue *q, const struct feed_survey *s, size_t partition)
{
    const struct list_offsets_feed *feed = feed_survey_find(s, partition, q->queue_id);
    int64_t *target = &q->targets[partition], before = *target < 0 ? -1 : q->left[partition];
    if (*target < 0) *target = s->partitions[partition].offset;
    if (q->last.until.n > 0)
        *target = min_i64(*target, subscription_offset(q->last.until, (int32_t)partition));
    q->left[partition] =
        feed != NULL && !feed->is_fed_elsewhere ? max_i64(*target - feed->offset, 0) : 0;
    return q->left[partition] != before;
}

/* Returns whether the deletion should still wait for the bucket. */
static bool awaits_uploads(struct drain *d, uint64_t now_ms)
{
    const struct feed_survey *s = &d->survey;
    bool is_uploading = false;
    for (size_t i = 0; d->uploads_left > 0 && i < s->n && i < (size_t)d->topic.partitions; i++) {
        const struct list_offsets_partition_result *p = &s->partitions[i];
        struct drained_upload *u = &d->uploads[i];
        if (p->offset < 0 || u->is_done) continue;
        /* Acknowledged records behind an open transaction are uploaded when that has ended. */
        if (u->target < 0) u->target = p->offset;
        u->is_done = p->uploaded_offset >= u->target;
        d->uploads_left -= u->is_done;
        is_uploading |= !u->is_done && !p->is_upload_failing;
    }
    return d->uploads_left > 0 &&
           now_ms - d->started_ms < min_u64(is_uploading ? UPLOAD_MS : STALLED_MS, s->timeout_ms);
}

static bool is_drained_or_stalled(struct feed_survey *s)
{
    struct drain *d = CONTAINER_OF(s, struct drain, survey);
    uint64_t now_ms = env_now_ms(d->call->controller->env);
    bool is_drained = true;
    for (struct drained_queue *q = d->queues; q < d->queues + d->n; q++) {
        bool is_known;
        for (size_t i = 0; i < s->n && i < (size_t)d->topic.partitions; i++)
            if (s->partitions[i].offset >= 0 && observe(q, s, i)) d->moved_ms = now_ms;
        is_drained &= backlog_of(q, &is_known) == 0 && is_known;
    }
    return !awaits_uploads(d, now_ms) && (is_drained || now_ms - d->moved_ms > STALLED_MS);
}

static void init_queue(struct drain *d, struct drained_queue *q, const struct subscribing_queue *of)
{
    size_t partitions = (size_t)d->topic.partitions;
    struct subscription_periods all =
        subscriptions_periods(of->list, slice_of_text(d->topic.name), &d->arena);
    *q = (struct drained_queue){ .all = d, .queue_id = of->topic_id, .name = of->name };
    if (all.n > 0) q->last = all.at[all.n - 1];
    q->targets = arena_array(&d->arena, partitions, sizeof *q->targets);
    q->left = arena_array(&d->arena, partitions, sizeof *q->left);
    for (size_t i = 0; i < partitions; i++) q->targets[i] = -1;
}

/* A broker of 0.7.0 would not report its uploads. */
bool topic_drain_uploads(struct admin_call *c, const struct topic_row *topic)
{
    struct store *store = metadata_group_store(c->controller->metadata);
    struct topic_row target; /* decides whether a staging topic is uploaded */
    if (!query_staging_target(store, c->arena, topic->topic_id, &target)) target = *topic;
    struct topic_config config = topic_settings_stored_config(c, target.topic_id);
    return config.is_tiered && !config.is_upload_disabled && !topic->is_internal &&
           target.state == TOPIC_ACTIVE && store_feature_level(store) >= FEATURE_LEVEL_8;
}

static void init_uploads(struct drain *d)
{
    if (!topic_drain_uploads(d->call, &d->topic)) return;
    d->uploads_left = (size_t)d->topic.partitions;
    d->uploads = arena_array(&d->arena, d->uploads_left, sizeof *d->uploads);
    for (size_t i = 0; i < d->uploads_left; i++) d->uploads[i].target = -1;
}

void topic_drain_start(struct admin_call *c, const struct topic_row *topic, int32_t timeout_ms,
                       void (*on_done)(void *arg, struct admin_outcome outcome), void *arg)
{
    struct drain *d = malloc(sizeof *d);
    ASSERT(d != NULL);
    *d = (struct drain){ c,
                         *topic,
                         .started_ms = env_now_ms(c->controller->env),
                         .moved_ms = env_now_ms(c->controller->env),
                         .outcome = admin_fine(),
                         .on_done = on_done,
                         .arg = arg };
    arena_init(&d->arena, SIZE_MAX); /* in proportion to the partitions and the subscribers */
    struct subscribing_queues all =
        stored_subscribers(metadata_group_store(c->controller->metadata),
                           slice_of_text(topic->name), &d->arena);
    init_uploads(d);
    if (all.n == 0 && d->uploads == NULL) {
        end_drain(d);
        return;
    }
    d->n = all.n;
    d->queues = arena_array(&d->arena, d->n, sizeof *d->queues);
    for (size_t i = 0; i < d->n; i++) init_queue(d, &d->queues[i], &all.at[i]);
    d->survey = (struct feed_survey){
        .topic_id = topic->topic_id,
        .timeout_ms =
            (uint64_t)min_i64(max_i64((int64_t)timeout_ms - RESPONSE_MS, WAIT_MS_MIN), WAIT_MS_MAX),
        .wants_upload = d->uploads != NULL,
        .has_enough = is_drained_or_stalled,
        .cb = on_drained,
    };
    feed_survey_start(c->controller, &d->survey);
}
