/* Turns the settings of a queue's topic into the options of `queue config`. live_settings.c adds
 * those that its share group holds. */
#include "common/config/group.h"
#include "common/config/quantity.h"
#include "common/config/sqs_queue.h"
#include "common/config/subscriptions.h"
#include "controller/cli/commands/cluster_file/live_reading.h"

static const struct queue_option {
    const char *name, *setting;
    const char *preset; /* of the option */
    /* A choice has `other` while the setting is `other_setting`. Without them, it is a duration. */
    const char *other, *other_setting;
} queue_options[] = {
    { "visibility-timeout", SQS_SETTING_VISIBILITY, .preset = "30s" },
    { "delay", SQS_SETTING_DELAY, .preset = "0ms" },
    { "retention", TOPIC_QUEUE_PERIOD, .preset = "never" },
    { "deduplicate-by", SQS_SETTING_CONTENT_DEDUP, "id", "content", "true" },
    { "deduplication-scope", SQS_SETTING_DEDUP_SCOPE, "queue", "group", SQS_SCOPE_GROUP },
};
enum { QUEUE_OPTIONS = sizeof queue_options / sizeof *queue_options };

const char *live_queue_option_of(const char *setting)
{
    for (const struct queue_option *o = queue_options; o < queue_options + QUEUE_OPTIONS; o++)
        if (strcmp(o->setting, setting) == 0) return o->name;
    return NULL;
}

const char *live_queue_default(const char *option)
{
    static_assert(GROUP_DEAD_LETTER_ATTEMPTS == 5);
    if (strcmp(option, "max-attempts") == 0) return "5";
    for (const struct queue_option *o = queue_options; o < queue_options + QUEUE_OPTIONS; o++)
        if (strcmp(o->name, option) == 0) return o->preset;
    return NULL;
}

const char *live_duration(struct live_reading *r, int64_t ms)
{
    char text[32];
    quantity_format(QUANTITY_DURATION, ms, text, sizeof text);
    return arena_printf(r->arena, "%s", text);
}

static const char *value_in_force(struct live_reading *r, const struct queue_option *o,
                                  const struct topic_settings *topic,
                                  const struct topic_config *config)
{
    struct slice stored = inventory_setting(topic, o->setting);
    if (o->other != NULL) return slice_equal_text(stored, o->other_setting) ? o->other : o->preset;
    int64_t ms = stored.n > 0 ? strtoll(arena_text(r->arena, stored), NULL, 10) : -1;
    if (strcmp(o->setting, TOPIC_QUEUE_PERIOD) == 0) ms = topic_config_expiry_ms(config);
    return ms >= 0 ? live_duration(r, ms) : o->preset;
}

static void declare_subscriptions(struct live_reading *r, const char *queue, struct slice list)
{
    struct subscriptions all;
    struct err err;
    if (subscriptions_parse(list, r->arena, &all, &err) != STATUS_OK) {
        live_note(r->live->unknown[DECLARED_QUEUE], slice_of_text(queue), err.text);
        return;
    }
    for (const struct subscription *s = all.at; s < all.at + all.n; s++) {
        const char *filter = live_text(r, DECLARED_QUEUE, s->filter);
        if (filter == NULL) continue;
        struct declaration *d =
            declarations_add_subscription(&r->live->set, queue, arena_text(r->arena, s->topic),
                                          (struct file_place){ 0 });
        if (filter[0] != '\0') live_put(r, &d->options, "filter", filter);
        if (s->filters_body) live_put(r, &d->options, "filter-on", "body");
        if (s->has_envelope) live_put(r, &d->options, "delivery", "envelope");
    }
}

void live_declare_queue(struct live_reading *r, const struct topic_settings *topic,
                        const struct topic_config *config)
{
    struct declaration *d = live_declare(r, DECLARED_QUEUE, arena_text(r->arena, topic->topic));
    bool is_fifo = config->role.deduplicates && topic_name_has_fifo_suffix(topic->topic);
    for (const struct queue_option *o = queue_options; o < queue_options + QUEUE_OPTIONS; o++)
        if (o->other == NULL || is_fifo)
            live_put(r, &d->options, o->name, value_in_force(r, o, topic, config));
    json_object_set_new(r->queue_groups, d->name, json_string_nocheck(config->queue_group));
    declare_subscriptions(r, d->name, inventory_setting(topic, TOPIC_QUEUE_SUBSCRIPTIONS));
}

/* Whether an option expresses the setting, or every new queue has it. */
static bool is_expressed(struct live_reading *r, const struct source_setting *s)
{
    static const char *const implied[] = { TOPIC_QUEUE_DEDUPLICATE,   TOPIC_QUEUE_GROUP,
                                           TOPIC_QUEUE_RETENTION,     TOPIC_QUEUE_SUBSCRIPTIONS,
                                           (SQS_SETTING_REDRIVE_ARN), (SQS_SETTING_CREATED),
                                           (SQS_SETTING_MODIFIED) };
    const struct topic_option *option = topic_option_find(s->name);
    if (slice_equal_text(s->name, "max.message.bytes"))
        return slice_equal_text(s->value,
                                arena_printf(r->arena, "%d", SQS_QUEUE_MAX_MESSAGE_BYTES));
    for (size_t i = 0; i < sizeof implied / sizeof *implied; i++)
        if (slice_equal_text(s->name, implied[i])) return true;
    for (const struct queue_option *o = queue_options; o < queue_options + QUEUE_OPTIONS; o++)
        if (slice_equal_text(s->name, o->setting)) return true;
    return option != NULL && slice_equal_text(s->value, option->preset);
}

void live_remark_queue(struct live_reading *r, const struct topic_settings *topic)
{
    struct declaration *d =
        declarations_find(&r->live->set, DECLARED_QUEUE, arena_text(r->arena, topic->topic));
    uint32_t partitions = remote_topic(&r->remote, topic->topic)->partitions.n;
    if (partitions > 1)
        live_cluster_remark(r->live, DECLARED_QUEUE, "%s: it has %u partitions", d->name,
                            partitions);
    for (const struct source_setting *s = topic->at; s < topic->at + topic->n; s++)
        if (!s->is_inherited && !is_expressed(r, s))
            live_put_setting(r, d, s->name, s->value, "no option of a queue sets that");
}
