/* Checks this invariant of a standby:
 *
 * S4  After a passed check or a planned switch, each older topic, offset and group setting
 *     equals the source's. */
#include "tests/sim/cluster/scratch_topics.h"

#include <inttypes.h>
#include <stdio.h>

#include "proto/config_resource.h"
#include "proto/gen/describe_configs.h"
#include "proto/mirror_selection.h"
#include "tests/sim/cluster/consumed_log.h"
#include "tests/sim/cluster/mirror_offsets.h"
#include "tests/sim/cluster/share_admin.h"
#include "tests/sim/cluster/staging_client.h"

#define SETTING "share.delivery.count.limit"

enum { PATIENCE_MS = 60000, DESCRIBE_VERSION = 4, TEXT_SIZE = 16 };

void scratch_topics_change(struct scratch_topics *s, struct served_cluster *c)
{
    struct kafka *k = c->client;
    struct scratch_topic *t = &s->at[sim_random(k->sim, SCRATCH_TOPICS)];
    char value[TEXT_SIZE];
    snprintf(value, sizeof value, "%u", ++s->changes);
    if (t->name[0] == '\0') snprintf(t->name, sizeof t->name, "scratch-%s", value);
    t->filled_ms = 0;
    kafka_delete_topic(k, t->name, PATIENCE_MS, NULL);
    if (sim_random(k->sim, 3) > 0) mirror_offsets_delete_group(c, t->name);
    if (sim_random(k->sim, 3) == 0) return;

    uint64_t deadline_ms = sim_now_ms(k->sim) + PATIENCE_MS;
    while (kafka_create_configured(k, t->name, 1, (const char *[]){ "retention.ms", "-1", NULL },
                                   PATIENCE_MS, NULL) != 0) {
        if (sim_now_ms(k->sim) > deadline_ms) kafka_fail(k, "%s cannot be created again", t->name);
        flotilla_run(c->f, KAFKA_RETRY_MS);
    }
    share_admin_configure_group(k, t->name, (const char *[]){ SETTING, value, NULL });
    uint64_t records = 1 + sim_random(k->sim, 5);
    for (uint64_t i = 0; i < records; i++)
        staged_send(k, t->name, (struct staged_record){ .value = value });
    mirror_offsets_commit(c, t->name, t->name, 0, (int64_t)sim_random(k->sim, records + 1));
    t->filled_ms = (int64_t)sim_now_ms(k->sim);
}

static int64_t setting_of(struct served_cluster *c, const char *group)
{
    struct slice key = slice_of_text(SETTING);
    struct describe_configs_resource resource = { .type = CONFIG_RESOURCE_GROUP,
                                                  .name = slice_of_text(group),
                                                  .keys = { .at = &key, .n = 1 } };
    struct describe_configs_request q = { .resources = { .at = &resource, .n = 1 } };
    struct describe_configs_response a;
    struct blocking_call call;
    struct arena arena;
    int64_t value;
    arena_init(&arena, SIZE_MAX);
    do {
        describe_configs_request_encode(blocking_call_begin(&call, c->client, 1,
                                                            API_DESCRIBE_CONFIGS, DESCRIBE_VERSION),
                                        DESCRIBE_VERSION, &q);
    } while (!blocking_call_run(&call, &arena));
    describe_configs_response_decode(&call.body, DESCRIBE_VERSION, &arena, &a);
    staging_number_parse(a.results.at->configs.at->value, &value);
    arena_close(&arena);
    return value;
}

static void compare_topic(const char *name, struct served_cluster *source,
                          struct served_cluster *copy)
{
    struct consumed_log theirs = consumed_log_read(source->client, name, 0, ISOLATION_COMMITTED);
    struct consumed_log ours = consumed_log_read(copy->client, name, 0, ISOLATION_COMMITTED);
    if (consumed_log_difference(&theirs, &ours, 0, INT64_MAX) >= 0)
        kafka_fail(copy->client, "S4: topic %s has other records than at the source", name);
    consumed_log_close(&theirs);
    consumed_log_close(&ours);
    int64_t committed = mirror_offsets_read(source, name, name, 0),
            copied = mirror_offsets_read(copy, name, name, 0);
    if (copied != committed)
        kafka_fail(copy->client, "S4: group %s is at %" PRId64 ", but at %" PRId64 " at the source",
                   name, copied, committed);
    if (setting_of(copy, name) != setting_of(source, name))
        kafka_fail(copy->client, "S4: group %s has other settings than at the source", name);
}

void scratch_topics_compare(const struct scratch_topics *s, struct served_cluster *source,
                            struct served_cluster *copy, int64_t until_ms)
{
    for (const struct scratch_topic *t = s->at; t < s->at + SCRATCH_TOPICS; t++)
        if (t->filled_ms != 0 && t->filled_ms < until_ms) compare_topic(t->name, source, copy);
}

bool scratch_topics_give_up(struct scratch_topics *s, struct slice name)
{
    for (struct scratch_topic *t = s->at; t < s->at + SCRATCH_TOPICS; t++)
        if (slice_equal_text(name, t->name)) *t = (struct scratch_topic){ .filled_ms = 0 };
    return mirror_pattern_matches(slice_of_text("scratch-*"), name);
}

void scratch_topics_forget(struct scratch_topics *s)
{
    for (struct scratch_topic *t = s->at; t < s->at + SCRATCH_TOPICS; t++) t->filled_ms = 0;
}
