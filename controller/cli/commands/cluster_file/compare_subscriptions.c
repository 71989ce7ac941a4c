/* Compares the subscriptions of the files' queues. */
#include "common/filter/message_filter.h"
#include "controller/cli/client/subscription_client.h"
#include "controller/cli/commands/cluster_file/compare_impl.h"

/* `queue subscribe` keeps what it is not given, so a removal sets the value of a new subscription. */
static const struct {
    const char *option, *preset;
    enum subscription_attribute attribute;
} attributes[] = {
    { "filter", "{}", SUBSCRIPTION_FILTER },
    { "filter-on", "headers", SUBSCRIPTION_SCOPE },
    { "delivery", "raw", SUBSCRIPTION_ENVELOPE },
};

struct subscription_reading {
    const struct subscription *stored;
    struct subscription result; /* it borrows from the declarations */
};

static int read_subscription(struct cli *cli, void *arg)
{
    struct subscription_reading *r = arg;
    r->result = subscription_change_of(cli->args, r->stored).to;
    struct err err;
    if (r->result.filter.n > 0 &&
        message_filter_compile(r->result.filter,
                               r->result.filters_body ? FILTER_ON_BODY : FILTER_ON_ATTRIBUTES,
                               &cli->arena, &err) == NULL)
        return cli_fail(cli, CLI_USAGE, "invalid filter: %s", err.text);
    return CLI_DONE;
}

static struct draft subscription_draft(struct comparer *c, const char *command,
                                       const struct declaration *d)
{
    struct draft line = comparer_draft(c, "queue", command, d->name);
    draft_argument(&line, d->topic);
    return line;
}

static bool read_declared(struct comparer *c, const struct declaration *d,
                          struct subscription_reading *r)
{
    struct draft line = subscription_draft(c, "subscribe", d);
    draft_declared_options(&line, d);
    return comparer_read(c, &line, d->place, read_subscription, r);
}

/* An entry of `accept` repeats the value, so a filter has one spelling there, on one line. */
static const char *compact_value(struct plan *plan, const char *text)
{
    json_t *filter = json_loads(text, 0, NULL);
    char *compact = json_dumps(filter, JSON_COMPACT | JSON_SORT_KEYS);
    const char *value = compact != NULL ? plan_printf(plan, "%s", compact) : text;
    free(compact);
    json_decref(filter);
    return value;
}

static void change(struct comparer *c, const struct declaration *d, const struct declaration *live,
                   unsigned differences)
{
    const struct declaration *previous =
        declarations_find_subscription(c->in->previous, d->name, d->topic);
    struct draft line = subscription_draft(c, "subscribe", d);
    struct draft extra = subscription_draft(c, "subscribe", d);
    const char *filter =
        declared_text(&d->options, "filter", declared_text(&live->options, "filter", "{}"));
    unsigned conditions = strcmp(compact_value(c->plan, filter), "{}") != 0 ? WHILE_FILTERED : 0;
    for (size_t i = 0; i < sizeof attributes / sizeof *attributes; i++) {
        const char *key = attributes[i].option, *preset = attributes[i].preset;
        const char *has = declared_text(&live->options, key, preset);
        const char *wanted = declared_text(&d->options, key, NULL);
        if (wanted != NULL ? (differences & attributes[i].attribute) == 0
                           : strcmp(has, preset) == 0)
            continue;
        bool was_declared = previous != NULL && declared_find(&previous->options, key) != NULL;
        struct draft *to = wanted != NULL || was_declared || c->in->prunes ? &line : &extra;
        if (wanted == NULL) wanted = preset;
        if (wanted == preset && to == &line && strcmp(key, "filter") == 0) conditions = 0;
        draft_option(to, key, wanted);
        comparer_judge_option(to,
                              (struct plan_change){ key, compact_value(c->plan, has),
                                                    .to = compact_value(c->plan, wanted) },
                              SETTING_OF_SUBSCRIPTION, conditions);
    }
    if (extra.changes.n > 0) draft_to_extra(&extra, d->place, NULL);
    if (line.changes.n > 0)
        comparer_note_owner(c, draft_to_step(&line, d, PHASE_SUBSCRIBE, STEP_CHANGES), d->topic,
                            d->name);
    draft_close(&line);
    draft_close(&extra);
}

/* The comparison of the queue has a remark for the other cases. */
static bool is_comparable(const struct comparer *c, const char *queue)
{
    enum live_state state = live_cluster_find(c->in->live, DECLARED_QUEUE, queue).state;
    return state == LIVE_PRESENT || state == LIVE_ABSENT;
}

static void compare_subscription(struct comparer *c, const struct declaration *d)
{
    const struct declaration *live =
        declarations_find_subscription(&c->in->live->set, d->name, d->topic);
    struct subscription_reading has = { 0 }, wanted = { .stored = &has.result };
    if (live == NULL || !read_declared(c, live, &has)) wanted.stored = NULL;
    if (!read_declared(c, d, &wanted) || !is_comparable(c, d->name)) return;
    comparer_withhold_with(c, d, declarations_find(c->in->files, DECLARED_QUEUE, d->name));
    comparer_await_target(c, d, DECLARED_TOPIC, d->topic);
    if (live != NULL) {
        change(c, d, live, subscription_differences(&has.result, &wanted.result));
        return;
    }
    struct draft line = subscription_draft(c, "subscribe", d);
    draft_declared_options(&line, d);
    struct plan_step *step = draft_to_step(&line, d, PHASE_SUBSCRIBE, STEP_CREATES);
    step->depends = comparer_creates_topic(c, d->name) || comparer_creates_topic(c, d->topic);
    comparer_note_owner(c, step, d->topic, d->name);
    if (step->depends) comparer_require_topic(c, d, d->topic);
}

/* Applications subscribe too, and the queue would never get what the subscription has not passed. So one
 * that the files lack blocks nothing, and leaves only if its queue accepts that. */
static void remove_subscription(struct comparer *c, const struct declaration *queue,
                                const struct declaration *live)
{
    struct draft line = subscription_draft(c, "unsubscribe", live);
    struct plan_change removal = { "subscription", live->topic, "none", .may_lose = true };
    bool is_accepted = plan_change_is_accepted(queue, &removal);
    bool was_declared =
        declarations_find_subscription(c->in->previous, live->name, live->topic) != NULL;
    bool removes = c->in->prunes || was_declared;
    if (was_declared && !is_accepted) {
        plan_remark(
            c->plan, REMARK_MISMATCH, queue->place,
            "the files have dropped the subscription of queue %s to %s. Its removal can lose "
            "messages, so add to the queue: accept: [subscription %s to none]",
            live->name, live->topic, live->topic);
        draft_close(&line);
        return;
    }
    ARRAY_APPEND(&line.changes, removal);
    if (removes && is_accepted)
        draft_to_step(&line, queue, PHASE_REMOVE_SETTINGS, STEP_REMOVES)->comment = NULL;
    else if (is_accepted)
        draft_to_extra(&line, queue->place, NULL);
    else
        draft_to_extra(
            &line, queue->place,
            plan_printf(
                c->plan,
                "%saccept: [subscription %s to none] in the queue, because it can lose messages",
                removes ? "" : "--prune, and ", live->topic));
}

/* A dropped queue stays, and its subscription would go on filling it. */
static void note_dropped_with_queue(struct comparer *c, const struct declaration *previous)
{
    const struct live_cluster *live = c->in->live;
    struct live_object queue = live_cluster_find(live, DECLARED_QUEUE, previous->name);
    if (queue.state == LIVE_UNKNOWN)
        plan_remark(c->plan, REMARK_UNKNOWN, previous->place, "%s is unknown: %s",
                    comparer_title(c, previous), queue.reason);
    else if (declarations_find_subscription(&live->set, previous->name, previous->topic) != NULL)
        plan_remark(
            c->plan, REMARK_MISMATCH, NO_PLACE,
            "the files have dropped queue %s, whose subscription to %s goes on. Its removal "
            "can lose messages, so declare the queue with accept: [subscription %s to none], "
            "or run flotilla queue delete %s",
            previous->name, previous->topic, previous->topic, previous->name);
}

void compare_subscriptions(struct comparer *c)
{
    const struct declarations *files = c->in->files, *live = &c->in->live->set;
    for (size_t i = 0; i < files->of[DECLARED_SUBSCRIPTION].n; i++)
        compare_subscription(c, files->of[DECLARED_SUBSCRIPTION].at[i]);
    for (size_t i = 0; i < live->of[DECLARED_SUBSCRIPTION].n; i++) {
        const struct declaration *d = live->of[DECLARED_SUBSCRIPTION].at[i];
        const struct declaration *queue = declarations_find(files, DECLARED_QUEUE, d->name);
        if (queue != NULL && is_comparable(c, d->name) &&
            declarations_find_subscription(files, d->name, d->topic) == NULL)
            remove_subscription(c, queue, d);
    }
    for (size_t i = 0; i < c->in->previous->of[DECLARED_SUBSCRIPTION].n; i++) {
        const struct declaration *d = c->in->previous->of[DECLARED_SUBSCRIPTION].at[i];
        if (declarations_find(files, DECLARED_QUEUE, d->name) == NULL)
            note_dropped_with_queue(c, d);
    }
}
