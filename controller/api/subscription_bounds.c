#include "controller/api/subscription_bounds.h"

#include <inttypes.h>

#include "controller/api/feed_survey.h"
#include "controller/state/stored_subscriptions.h"

/* Together they stay below the ten seconds for which the SNS gateway waits. */
enum { ENDS_WAIT_MS = 5000, LEADERS_WAIT_MS = 2500 };
/* A subscription advances past records that do not match once a second. */
enum { HISTORY_WAIT_MS = 2000 };

struct bounded_item {
    struct bounding *all;
    enum topic_list_change kind;
    struct subscription_change change;
    struct subscription_periods stored;
    struct feed_survey survey;
    bool is_caught_up;
    struct slice forwarded; /* the `until` of the last earlier period that has no backlog */
};

struct bounding {
    struct admin_call *call;
    struct metadata_command command;
    struct config_entry *entry;
    struct slice stored;
    struct bounded_item *items;
    size_t n, waiting;
    struct admin_outcome outcome;
    struct command_op op;
    void (*on_done)(void *arg, struct admin_outcome outcome);
    void *arg;
};

static struct store *store_of_call(const struct admin_call *c)
{
    return metadata_group_store(c->controller->metadata);
}

static bool is_removal(const struct bounded_item *item, enum subscription_removal removal)
{
    return item->kind == TOPIC_LIST_SUBTRACT && item->change.removal == removal;
}

/* Whether it changes which records the queue gets, or their form. */
static bool concerns_leaders(const struct bounded_item *item)
{
    return !uuid_is_zero(item->survey.topic_id) &&
           (item->kind == TOPIC_LIST_SUBTRACT || !item->change.must_exist ||
            (item->change.named & SUBSCRIPTION_CONTENT) != 0);
}

/* ---- step 3 ---- */

static void on_known(struct feed_survey *s, enum status result)
{
    struct bounding *b = CONTAINER_OF(s, struct bounded_item, survey)->all;
    if (--b->waiting == 0) b->on_done(b->arg, b->outcome);
}

/* Listings find a subscription by its feed group, so it also waits for that. */
static bool is_in_force(struct feed_survey *s)
{
    for (size_t i = 0; i < s->n; i++) {
        const struct list_offsets_feed *feed = feed_survey_find(s, i, s->queue_id);
        if (feed != NULL && !feed->has_state && !feed->is_fed_elsewhere) return false;
    }
    return feed_survey_is_complete(s);
}

static void on_stored(struct command_op *op, enum status result)
{
    struct bounding *b = CONTAINER_OF(op, struct bounding, op);
    b->outcome = admin_outcome_of(b->call, result, &op->applied);
    for (struct bounded_item *item = b->items; item < b->items + b->n; item++) {
        if (b->outcome.code != 0 || !concerns_leaders(item)) continue;
        item->survey.timeout_ms = LEADERS_WAIT_MS;
        item->survey.has_enough = is_in_force;
        item->survey.cb = on_known;
        b->waiting++;
        feed_survey_start(b->call->controller, &item->survey);
    }
    if (b->waiting == 0) b->on_done(b->arg, b->outcome);
}

/* ---- step 2 ---- */

/* Earlier periods without a backlog matter only after a failover or a restore, which can take the progress
 * back. They make way if the setting would be too long. */
enum earlier_periods { HISTORY_KEPT, HISTORY_DROPPED };

static bool add_bounded(const struct bounded_item *item, enum earlier_periods history,
                        struct stored_subscriptions_change *to, struct arena *a)
{
    struct subscription_change change = item->change;
    struct subscription_change forgetting = { { .topic = change.to.topic,
                                                .until = item->forwarded },
                                              .named = SUBSCRIPTION_UNTIL,
                                              .removal = SUBSCRIPTION_REMOVE_HISTORY };
    if (is_removal(item, SUBSCRIPTION_REMOVE_HISTORY))
        return subscription_change_add(&to->subtracted, &forgetting, a);
    if (history == HISTORY_DROPPED && !subscription_change_add(&to->subtracted, &forgetting, a))
        return false;
    if (item->is_caught_up && history == HISTORY_DROPPED)
        change.named &= ~(unsigned)SUBSCRIPTION_UNTIL;
    if (item->kind == TOPIC_LIST_APPEND) return subscription_change_add(&to->appended, &change, a);
    if (item->is_caught_up) change.removal = SUBSCRIPTION_REMOVE_ALL;
    return subscription_change_add(&to->subtracted, &change, a);
}

static bool write_entry(struct bounding *b, enum earlier_periods history)
{
    struct arena *a = b->call->arena;
    struct stored_subscriptions_change change = { 0 };
    const char *list;
    for (size_t i = 0; i < b->n; i++)
        if (!add_bounded(&b->items[i], history, &change, a)) return false;
    b->entry->value = stored_subscriptions_encode(change, a);
    return !slice_is_null(b->entry->value) &&
           stored_subscriptions_result(b->stored, change, a, &list, NULL) == STATUS_OK;
}

static void propose_bounded(struct bounding *b)
{
    if (b->outcome.code == 0 && !write_entry(b, HISTORY_KEPT) && !write_entry(b, HISTORY_DROPPED))
        b->outcome = admin_fail(
            b->call, KAFKA_INVALID_CONFIG,
            "The subscriptions of a queue can have at most %d bytes, with their offsets and the "
            "earlier filters of their backlogs. Let the backlogs drain, or give one up with "
            "`flotilla queue unsubscribe --drop-backlog`.",
            LIMIT_LONG_SETTING_BYTES);
    if (b->outcome.code != 0) {
        b->on_done(b->arg, b->outcome);
        return;
    }
    b->op.cb = on_stored;
    admin_propose(b->call->request, &b->op, &b->command);
}

/* ---- step 1 ---- */

static bool take_ends(struct bounded_item *item)
{
    const struct feed_survey *s = &item->survey;
    struct admin_call *c = item->all->call;
    struct subscription *to = &item->change.to;
    struct slice stable = feed_survey_ends(s, FEED_SURVEY_STABLE_OFFSETS, c->arena);
    to->from = to->until = feed_survey_ends(s, FEED_SURVEY_HIGH_WATERMARKS, c->arena);
    to->ended_ms =
        slice_of_text(arena_printf(c->arena, "%" PRId64, env_wall_ms(c->controller->env)));
    if (slice_is_null(stable) || slice_is_null(to->until) || slice_is_null(to->ended_ms))
        return false;
    to->stable = slice_equal(stable, to->from) ? SLICE_NULL : stable;
    item->change.named |= item->kind == TOPIC_LIST_APPEND && !item->change.must_exist
                              ? SUBSCRIPTION_BOUNDS
                              : SUBSCRIPTION_UNTIL | SUBSCRIPTION_ENDED;
    item->is_caught_up = item->stored.n > 0 && feed_survey_has_passed(s, s->queue_id, to->until);
    for (const struct subscription *p = item->stored.at; p < item->stored.at + item->stored.n; p++)
        if (p->until.n > 0 && feed_survey_has_passed(s, s->queue_id, p->until))
            item->forwarded = p->until;
    return true;
}

static struct admin_outcome outcome_of_survey(struct bounded_item *item, enum status result)
{
    struct admin_call *c = item->all->call;
    struct slice topic = item->change.to.topic;
    if (result == STATUS_NOT_LEADER) return admin_not_leading(c);
    /* The deletion has ended the subscription. */
    if (result == STATUS_NOT_FOUND && item->kind == TOPIC_LIST_SUBTRACT) return admin_fine();
    if (result == STATUS_NOT_FOUND)
        return admin_fail(c, KAFKA_RESOURCE_NOT_FOUND, "Topic '%.*s' does not exist.", (int)topic.n,
                          (const char *)topic.at);
    if (feed_survey_is_complete(&item->survey))
        return take_ends(item) ? admin_fine() : admin_out_of_memory();
    return admin_fail(c, KAFKA_REQUEST_TIMED_OUT,
                      "Nothing was changed, because a partition of topic '%.*s' has no leader that "
                      "can tell its end. Try again.",
                      (int)topic.n, (const char *)topic.at);
}

static void on_ends(struct feed_survey *s, enum status result)
{
    struct bounded_item *item = CONTAINER_OF(s, struct bounded_item, survey);
    struct bounding *b = item->all;
    if (b->outcome.code == 0) b->outcome = outcome_of_survey(item, result);
    if (--b->waiting == 0) propose_bounded(b);
}

static bool has_forwarded_history(struct feed_survey *s)
{
    const struct subscription_periods *all = &CONTAINER_OF(s, struct bounded_item, survey)->stored;
    for (size_t i = 0; i < all->n; i++)
        if (!feed_survey_has_passed(s, s->queue_id, all->at[i].until)) return false;
    return feed_survey_is_complete(s);
}

static bool add_items(struct bounding *b, enum topic_list_change kind, struct slice items)
{
    struct arena *a = b->call->arena;
    while (items.n > 0) {
        struct bounded_item *item = &b->items[b->n++];
        struct topic_row topic;
        *item = (struct bounded_item){ .all = b, .kind = kind };
        if (!subscription_change_next(&items, a, &item->change, NULL)) return false;
        item->stored = subscriptions_periods(b->stored, item->change.to.topic, a);
        enum status s =
            query_topic_by_name(store_of_call(b->call), a, item->change.to.topic, &topic);
        if (s == STATUS_NO_MEMORY) return false;
        item->survey = (struct feed_survey){ .queue_id = b->command.set_topic_configs.topic_id,
                                             .timeout_ms = ENDS_WAIT_MS,
                                             .cb = on_ends };
        if (s == STATUS_OK) item->survey.topic_id = topic.topic_id;
        if (!is_removal(item, SUBSCRIPTION_REMOVE_HISTORY)) continue;
        item->survey.timeout_ms = HISTORY_WAIT_MS;
        item->survey.has_enough = has_forwarded_history;
    }
    return true;
}

static size_t count_topics(struct slice items)
{
    size_t n = 0;
    for (struct slice topic; subscriptions_next_topic(&items, &topic);) n++;
    return n;
}

static struct config_entry *find_change(const struct config_entry_array *all,
                                        struct stored_subscriptions_change *out)
{
    for (uint32_t i = 0; i < all->n; i++)
        if (slice_equal_text(all->at[i].name, TOPIC_QUEUE_SUBSCRIPTIONS) &&
            stored_subscriptions_decode(all->at[i].value, out))
            return &all->at[i];
    return NULL;
}

bool subscription_bounds_propose(struct admin_call *c,
                                 const struct metadata_command_set_topic_configs *command,
                                 void (*on_done)(void *arg, struct admin_outcome outcome),
                                 void *arg)
{
    struct stored_subscriptions_change change;
    struct config_entry *entry = find_change(&command->configs, &change);
    if (entry == NULL) return false;
    struct bounding *b = arena_alloc(c->arena, sizeof *b);
    if (b == NULL) {
        on_done(arg, admin_out_of_memory());
        return true;
    }
    *b = (struct bounding){
        .call = c,
        .command = { .kind = METADATA_COMMAND_SET_TOPIC_CONFIGS, .set_topic_configs = *command },
        .entry = entry,
        .stored = stored_subscriptions_of(store_of_call(c), command->topic_id, c->arena),
        .items =
            arena_array(c->arena, count_topics(change.appended) + count_topics(change.subtracted),
                        sizeof *b->items),
        .on_done = on_done,
        .arg = arg,
    };
    if (b->items == NULL || !add_items(b, TOPIC_LIST_SUBTRACT, change.subtracted) ||
        !add_items(b, TOPIC_LIST_APPEND, change.appended))
        b->outcome = admin_out_of_memory();
    for (struct bounded_item *item = b->items; b->outcome.code == 0 && item < b->items + b->n;
         item++) {
        if (!concerns_leaders(item) || is_removal(item, SUBSCRIPTION_REMOVE_ALL)) continue;
        b->waiting++;
        feed_survey_start(c->controller, &item->survey);
    }
    if (b->waiting == 0) propose_bounded(b);
    return true;
}
