#include "controller/cli/commands/topic/topic_dependents.h"

#include "common/config/staging_topic.h"
#include "common/config/topic.h"
#include "controller/cli/client/admin.h"
#include "controller/cli/client/confirm.h"
#include "controller/cli/client/queue_rows.h"
#include "controller/cli/client/scratch.h"
#include "controller/cli/client/stakes.h"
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
static void warn_of_queues(struct cli *cli, const char *topic)
{
    enum cli_exit exit;
    json_t *names = NULL;
    if (!args_is_dry_run(cli->args) && !confirm_will_ask(cli)) return;
    struct brokers *b = cli_brokers(cli, &exit);
    if (b != NULL) (void)queue_rows_dependents(cli, b, topic, &names);
    json_decref(names);
}

static int warn_of_topic(struct cli *cli, const struct topic_set *deleted, struct slice name)
{
    struct describe_configs_config_array settings;
    struct arena outer = scratch_begin(cli);
    const char *topic = arena_text(&cli->arena, name);
    int failed = topic_config_own(cli, topic, &settings);
    for (uint32_t i = 0; i < settings.n; i++) warn_of_setting(cli, deleted, topic, &settings.at[i]);
    bool may_hold_dead_letters = false;
    for (uint32_t i = 0; i < settings.n; i++)
        may_hold_dead_letters |= slice_equal_text(settings.at[i].name, DEAD_LETTER_TOPIC_ENABLE) ||
                                 slice_equal_text(settings.at[i].name, TOPIC_QUEUE_GROUP);
    scratch_end(cli, outer);
    if (may_hold_dead_letters && topic_set_has(deleted, name))
        warn_of_queues(cli, arena_text(&cli->arena, name));
    return failed;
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

static int warn_of_staging_topics(struct cli *cli, const struct topic_set *deleted)
{
    struct cluster_status_response s;
    struct arena arena;
    struct err err;
    arena_init(&arena, cli->arena.limit_bytes);
    enum status status = list_partitions(cli, &arena, &s, &err);
    int failed = status == STATUS_OK ? CLI_DONE : cli_fail_unanswered(cli, status, &err);
    for (uint32_t i = 0; failed == CLI_DONE && i < s.partitions.n; i++) {
        const struct cluster_status_partition *p = &s.partitions.at[i];
        if (p->partition == 0 && !p->is_deleting && is_staging_topic(p->topic_id) &&
            !topic_set_has(deleted, p->topic))
            failed = warn_of_topic(cli, deleted, p->topic);
    }
    arena_close(&arena);
    return failed;
}

int topic_dependents_warn(struct cli *cli, const struct topic_set *deleted)
{
    int failed = warn_of_staging_topics(cli, deleted);
    for (size_t i = 0; failed == CLI_DONE && i < deleted->n; i++)
        failed = warn_of_topic(cli, deleted, slice_of_text(deleted->names[i]));
    return failed;
}
