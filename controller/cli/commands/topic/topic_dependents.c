#include "controller/cli/commands/topic/topic_dependents.h"

#include "common/base/assert.h"
#include "common/config/staging_topic.h"
#include "common/config/topic.h"
#include "controller/cli/client/admin.h"
#include "controller/cli/client/configs.h"
#include "controller/cli/client/confirm.h"
#include "controller/cli/client/queue_rows.h"
#include "controller/cli/client/stakes.h"
#include "controller/cli/client/subscription_client.h"
#include "controller/cli/client/topic_status.h"
#include "controller/cli/commands/topic/topic_config.h"
#include "proto/status_code.h"

#define DEAD_LETTER_TOPIC_ENABLE "errors.deadletterqueue.group.enable"

static void warn_of_setting(struct cli *cli, const struct topic_set *deleted, const char *topic,
                            const struct describe_configs_config *setting)
{
    bool is_target = slice_equal_text(setting->name, STAGING_DELIVER_TO);
    if (topic_set_has(deleted, slice_of_text(topic))) {
        if (slice_equal_text(setting->name, DEAD_LETTER_TOPIC_ENABLE) &&
            slice_equal_text(setting->value, "true"))
            cli_warn(cli,
                     "%s is a dead-letter topic; the failed records of share groups that name it "
                     "will wait until it is created again",
                     topic);
    } else if ((is_target || slice_equal_text(setting->name, STAGING_CHECK_TOPIC)) &&
               topic_set_has(deleted, setting->value)) {
        cli_warn(cli,
                 "%.*s is the %s of staging topic %s, whose %s will wait until it is created again",
                 (int)setting->value.n, (const char *)setting->value.at,
                 is_target ? "target" : "check topic", topic,
                 is_target ? "messages" : "check requests");
        stakes_note(cli, arena_printf(&cli->arena, "staging %s", topic),
                    "staging topic %s depended on it", topic);
    }
}

/* Only a preview asks the brokers, because the deletion itself needs none. */
static json_t *queues_for_preview(struct cli *cli)
{
    enum cli_exit exit;
    json_t *rows;
    if (!args_is_dry_run(cli->args) && !confirm_will_ask(cli)) return json_array();
    struct brokers *b = cli_brokers(cli, &exit);
    return b != NULL && queue_rows_get(cli, b, NULL, &rows) == CLI_DONE ? rows : json_array();
}

static void warn_of_subscribers(struct cli *cli, const struct topic_set *deleted)
{
    enum { BROKER_MS = 2000 };
    enum cli_exit exit;
    if (!args_is_dry_run(cli->args) && !confirm_will_ask(cli)) return;
    struct brokers *b = cli_brokers(cli, &exit);
    json_t *rows = b != NULL ? subscription_rows(cli, b, NULL, NULL, BROKER_MS) : NULL;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const char *queue = tree_text(json_array_get(rows, i), "queue");
        const char *topic = tree_text(json_array_get(rows, i), "topic");
        if (!topic_set_has(deleted, slice_of_text(topic)) ||
            topic_set_has(deleted, slice_of_text(queue)))
            continue;
        cli_warn(cli, "%s feeds queue %s; the subscription ends, also for a new topic of that name",
                 topic, queue);
        stakes_note(cli, arena_printf(&cli->arena, "subscriber %s %s", topic, queue),
                    "queue %s subscribed to it", queue);
    }
    json_decref(rows);
}

/* The partitions of all topics that the user may describe. */
static enum status list_partitions(struct cli *cli, struct arena *a,
                                   struct cluster_status_response *out, struct err *err)
{
    if (!topic_status_is_restricted(cli)) {
        enum status s =
            admin_cluster_status(cli_controllers(cli), NULL, cli->timeout_ms, a, out, err);
        if (s != STATUS_OK || status_of_code(out->error_code) != STATUS_DENIED) return s;
    }
    /* The deletion itself needs no broker. */
    if (topic_status_of_broker(cli, NULL, cli->timeout_ms, a, out, err) != STATUS_OK)
        out->partitions.n = 0;
    return STATUS_OK;
}

/* The staging topics that stay, and then the deleted topics. */
static int list_concerned(struct cli *cli, const struct topic_set *deleted, struct topic_set *out)
{
    struct cluster_status_response s;
    struct arena arena;
    struct err err;
    arena_init(&arena, cli->arena.limit_bytes);
    enum status status = list_partitions(cli, &arena, &s, &err);
    uint32_t n = status == STATUS_OK ? s.partitions.n : 0;
    *out =
        (struct topic_set){ arena_array(&cli->arena, n + deleted->n + 1, sizeof *out->names), 0 };
    ASSERT(out->names != NULL);
    for (uint32_t i = 0; i < n; i++) {
        const struct cluster_status_partition *p = &s.partitions.at[i];
        if (p->partition == 0 && !p->is_deleting && is_staging_topic(p->topic_id) &&
            !topic_set_has(deleted, p->topic))
            out->names[out->n++] = arena_text(&cli->arena, p->topic);
    }
    for (size_t i = 0; i < deleted->n; i++) out->names[out->n++] = deleted->names[i];
    arena_close(&arena);
    return status == STATUS_OK ? CLI_DONE : cli_fail_unanswered(cli, status, &err);
}

int topic_dependents_warn(struct cli *cli, const struct topic_set *deleted)
{
    struct topic_set topics;
    struct own_settings *settings = NULL;
    json_t *queues = NULL;
    bool may_feed_queues = false;
    int failed = list_concerned(cli, deleted, &topics);
    if (failed == CLI_DONE) failed = topic_config_own_of_each(cli, &topics, &settings);
    for (size_t i = 0; failed == CLI_DONE && i < topics.n; i++) {
        const struct describe_configs_result *own = &settings[i].own;
        for (uint32_t j = 0; j < own->configs.n; j++)
            warn_of_setting(cli, deleted, topics.names[i], &own->configs.at[j]);
        bool may_hold_dead_letters = configs_find(own, DEAD_LETTER_TOPIC_ENABLE) != NULL ||
                                     configs_find(own, TOPIC_QUEUE_GROUP) != NULL;
        may_feed_queues |= configs_find(own, TOPIC_QUEUE_GROUP) == NULL &&
                           configs_find(own, STAGING_DELIVER_TO) == NULL;
        if (!may_hold_dead_letters || i < topics.n - deleted->n) continue;
        if (queues == NULL) queues = queues_for_preview(cli);
        json_decref(queue_rows_dependents(cli, queues, topics.names[i]));
    }
    json_decref(queues);
    if (failed == CLI_DONE && may_feed_queues) warn_of_subscribers(cli, deleted);
    return failed;
}
