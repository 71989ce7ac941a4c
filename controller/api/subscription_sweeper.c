#include "controller/api/subscription_sweeper.h"

#include <stdlib.h>

#include "common/base/feature_level.h"
#include "common/base/order.h"
#include "controller/api/feed_survey.h"
#include "controller/state/stored_subscriptions.h"
#include "proto/queue_finding.h"

enum { HISTORY_KEPT_MS = 3600 * 1000, POKE_MS = 500, BACKLOG_PAUSE_MS = 1000 };
enum { NOTE_PAUSE_MS = 60000 }; /* a loss that goes on must not fill the metadata log */

struct subscription_sweeper {
    struct controller *controller;
    struct env_timer timer;
    uint64_t due_ms; /* of the next pass; UINT64_MAX if there is none */
    bool may_have_losses;
    /* Of the running pass. */
    size_t operations;
    struct arena arena;
};

/* The periods that are due, of all subscribers of one topic. */
struct swept_topic {
    struct subscription_sweeper *sweeper;
    struct slice name;
    struct feed_survey survey;
    struct due_periods {
        struct uuid queue_id;
        struct subscription_periods periods;
        struct due_periods *next;
    } *queues;
    struct swept_topic *next;
};

struct sweep_command {
    struct subscription_sweeper *sweeper;
    struct command_op op;
};

static void on_pass_due(struct env_timer *t);

static struct store *swept_store(const struct subscription_sweeper *s)
{
    return metadata_group_store(s->controller->metadata);
}

static void arm(struct subscription_sweeper *s)
{
    struct controller *c = s->controller;
    uint64_t now_ms = env_now_ms(c->env);
    if (s->operations > 0 || s->due_ms == UINT64_MAX) return;
    env_timer_stop(c->env, &s->timer);
    env_timer_start(c->env, &s->timer, max_u64(s->due_ms, now_ms) - now_ms, on_pass_due);
}

static void sweep_within(struct subscription_sweeper *s, int64_t ms)
{
    s->due_ms = min_u64(s->due_ms, env_now_ms(s->controller->env) + (uint64_t)ms);
}

static void end_operation(struct subscription_sweeper *s)
{
    ASSERT(s->operations > 0);
    s->operations--;
    arm(s);
}

static void on_swept(struct command_op *op, enum status result)
{
    end_operation(CONTAINER_OF(op, struct sweep_command, op)->sweeper);
}

static void propose_entry(struct subscription_sweeper *s, struct uuid queue_id,
                          struct config_entry entry)
{
    struct metadata_command m = { .kind = METADATA_COMMAND_SET_TOPIC_CONFIGS };
    struct sweep_command *command = arena_alloc(&s->arena, sizeof *command);
    metadata_command_set_topic_configs_init(&m.set_topic_configs);
    m.set_topic_configs.topic_id = queue_id;
    m.set_topic_configs.configs = (struct config_entry_array){ .at = &entry, .n = 1 };
    *command = (struct sweep_command){ s, .op.cb = on_swept };
    s->operations++;
    sweep_within(s, BACKLOG_PAUSE_MS);
    command_start(s->controller->metadata, &command->op, &m);
}

static void remove_forwarded(const struct swept_topic *t, const struct due_periods *q)
{
    struct subscription_sweeper *s = t->sweeper;
    struct subscription_change item = { .to.topic = t->name,
                                        .named = SUBSCRIPTION_UNTIL,
                                        .removal = SUBSCRIPTION_REMOVE_HISTORY };
    struct stored_subscriptions_change change = { 0 };
    for (size_t i = 0; i < q->periods.n; i++)
        if (feed_survey_has_passed(&t->survey, q->queue_id, q->periods.at[i].until))
            item.to.until = q->periods.at[i].until;
    if (item.to.until.n == 0) return;
    ASSERT(subscription_change_add(&change.subtracted, &item, &s->arena));
    propose_entry(s, q->queue_id,
                  (struct config_entry){ slice_of_text(TOPIC_QUEUE_SUBSCRIPTIONS),
                                         stored_subscriptions_encode(change, &s->arena) });
}

static void on_surveyed(struct feed_survey *survey, enum status result)
{
    const struct swept_topic *t = CONTAINER_OF(survey, struct swept_topic, survey);
    for (const struct due_periods *q = t->queues; result == STATUS_OK && q != NULL; q = q->next)
        remove_forwarded(t, q);
    sweep_within(t->sweeper, BACKLOG_PAUSE_MS);
    end_operation(t->sweeper);
}

/* Shortens the list to those that may go once their records are forwarded. */
static void keep_due(struct subscription_sweeper *s, struct subscription_periods *all)
{
    int64_t wall_ms = env_wall_ms(s->controller->env);
    if (all->n == 0 || all->at[all->n - 1].until.n > 0) return;
    all->n--;
    for (size_t i = 0; i < all->n; i++) {
        int64_t age_ms = wall_ms - subscription_offset(all->at[i].ended_ms, 0);
        if (age_ms >= HISTORY_KEPT_MS) continue;
        sweep_within(s, HISTORY_KEPT_MS - max_i64(age_ms, 0));
        all->n = i;
    }
}

static void add_queue(struct subscription_sweeper *s, struct swept_topic **topics,
                      const struct subscribing_queue *queue)
{
    struct subscriptions all;
    if (subscriptions_parse(queue->list, &s->arena, &all, NULL) != STATUS_OK) return;
    for (size_t i = 0; i < all.earlier_n; i++) {
        struct slice name = all.earlier[i].topic;
        if (i > 0 && slice_equal(all.earlier[i - 1].topic, name)) continue;
        struct subscription_periods periods = subscriptions_periods(queue->list, name, &s->arena);
        keep_due(s, &periods);
        if (periods.n == 0) continue;
        struct swept_topic **t = topics;
        while (*t != NULL && !slice_equal((*t)->name, name)) t = &(*t)->next;
        if (*t == NULL) {
            *t = arena_alloc(&s->arena, sizeof **t);
            **t = (struct swept_topic){ s, name, .survey.cb = on_surveyed };
        }
        struct due_periods *q = arena_alloc(&s->arena, sizeof *q);
        *q = (struct due_periods){ queue->topic_id, periods, (*t)->queues };
        (*t)->queues = q;
    }
}

static void sweep_periods(struct subscription_sweeper *s)
{
    struct swept_topic *topics = NULL;
    struct subscribing_queues all = stored_subscribers_with_history(swept_store(s), &s->arena);
    for (size_t i = 0; i < all.n; i++) add_queue(s, &topics, &all.at[i]);
    for (struct swept_topic *t = topics; t != NULL; t = t->next) {
        struct topic_row row;
        if (query_topic_by_name(swept_store(s), &s->arena, t->name, &row) != STATUS_OK) continue;
        t->survey.topic_id = row.topic_id;
        s->operations++;
        feed_survey_start(s->controller, &t->survey);
    }
}

static bool is_loss(const struct queue_finding *f)
{
    return (f->kind == QUEUE_FINDING_EXPIRED || f->kind == QUEUE_FINDING_FEED_UNREADABLE) &&
           f->group_id.n > 0;
}

static void store_loss(struct subscription_sweeper *s, const struct subscription_losses *stored,
                       const struct queue_finding *f)
{
    struct topic_row topic, queue;
    struct slice name = queue_name_before(f->group_id, FEED_GROUP_SUFFIX);
    bool is_of_feed = name.n > 0;
    if (!is_of_feed) name = f->topic;
    if (query_topic_by_name(swept_store(s), &s->arena, f->topic, &topic) != STATUS_OK ||
        query_topic_by_name(swept_store(s), &s->arena, name, &queue) != STATUS_OK ||
        queue.state != TOPIC_ACTIVE)
        return;
    struct subscription_loss loss = {
        .topic_id = topic.topic_id,
        .topic = f->topic,
        .group = is_of_feed ? SLICE_NULL : f->group_id,
        .cause = f->kind != QUEUE_FINDING_EXPIRED ? SUBSCRIPTION_LOSS_UNREADABLE
                 : is_of_feed                     ? SUBSCRIPTION_LOSS_LOG_START
                                                  : SUBSCRIPTION_LOSS_UNFINISHED,
        .records = f->records,
        .noted_ms = env_wall_ms(s->controller->env),
    };
    for (const struct subscription_loss *l = stored->at; l < stored->at + stored->n; l++) {
        if (!uuid_equal(l->queue_id, queue.topic_id) || !uuid_equal(l->topic_id, topic.topic_id) ||
            l->cause != loss.cause || !slice_equal(l->group, loss.group))
            continue;
        if (l->records >= loss.records) return;
        if (loss.noted_ms - l->noted_ms >= NOTE_PAUSE_MS) break;
        sweep_within(s, NOTE_PAUSE_MS);
        return;
    }
    propose_entry(s, queue.topic_id, subscription_loss_entry(&loss, &s->arena));
}

static void store_reported_losses(struct subscription_sweeper *s,
                                  const struct subscription_losses *stored)
{
    struct queue_finding_array all = { 0 };
    struct broker_rows brokers;
    struct session_facts facts;
    ASSERT(query_brokers(swept_store(s), &s->arena, &brokers) == STATUS_OK);
    for (size_t i = 0; i < brokers.n; i++)
        if (sessions_find(s->controller->sessions, brokers.at[i].node_id, &facts))
            (void)queue_findings_add_all(&all, &s->arena, &facts.queue_findings);
    for (uint32_t i = 0; i < all.n; i++)
        if (is_loss(&all.at[i])) store_loss(s, stored, &all.at[i]);
}

static void sweep_losses(struct subscription_sweeper *s)
{
    struct subscription_losses all = stored_subscription_losses(swept_store(s), &s->arena);
    s->may_have_losses = all.n > 0;
    for (const struct subscription_loss *loss = all.at; loss < all.at + all.n; loss++) {
        int64_t age_ms = env_wall_ms(s->controller->env) - loss->noted_ms;
        if (age_ms < SUBSCRIPTION_LOSS_LISTED_MS) {
            sweep_within(s, SUBSCRIPTION_LOSS_LISTED_MS - max_i64(age_ms, 0));
            continue;
        }
        struct config_entry removal = { subscription_loss_entry(loss, &s->arena).name, SLICE_NULL };
        propose_entry(s, loss->queue_id, removal);
    }
    store_reported_losses(s, &all);
}

static void on_pass_due(struct env_timer *t)
{
    struct subscription_sweeper *s = CONTAINER_OF(t, struct subscription_sweeper, timer);
    s->due_ms = UINT64_MAX;
    if (!controller_leads(s->controller) || s->controller->is_stopping) return;
    arena_close(&s->arena);
    arena_init(&s->arena, SIZE_MAX); /* in proportion to the settings */
    s->operations++;
    sweep_periods(s);
    sweep_losses(s);
    end_operation(s);
}

void subscription_sweeper_poke(struct subscription_sweeper *s)
{
    if (s == NULL) return;
    s->may_have_losses = true;
    if (!metadata_group_leads(s->controller->metadata) ||
        store_feature_level(swept_store(s)) < FEATURE_LEVEL_8)
        return;
    sweep_within(s, POKE_MS);
    arm(s);
}

static uint64_t count_lost(const struct queue_finding_array *all)
{
    uint64_t records = 0;
    for (uint32_t i = 0; i < all->n; i++)
        if (is_loss(&all->at[i])) records += (uint64_t)all->at[i].records;
    return records;
}

void subscription_sweeper_note_heartbeat(struct subscription_sweeper *s,
                                         const struct broker_heartbeat_request *q)
{
    struct session_facts before;
    uint64_t records = count_lost(&q->queue_findings);
    if (records > 0 && sessions_find(s->controller->sessions, q->node_id, &before) &&
        count_lost(&before.queue_findings) != records)
        subscription_sweeper_poke(s);
}

bool subscription_sweeper_may_have_losses(const struct subscription_sweeper *s)
{
    return s->may_have_losses;
}

struct subscription_sweeper *subscription_sweeper_new(struct controller *c)
{
    struct subscription_sweeper *s = malloc(sizeof *s);
    ASSERT(s != NULL);
    *s = (struct subscription_sweeper){ c, .due_ms = UINT64_MAX, .may_have_losses = true };
    arena_init(&s->arena, SIZE_MAX);
    return s;
}

void subscription_sweeper_free(struct subscription_sweeper *take_s)
{
    if (take_s == NULL) return;
    env_timer_stop(take_s->controller->env, &take_s->timer);
    arena_close(&take_s->arena);
    free(take_s);
}
