#include "controller/cli/commands/topic/loss_preview.h"

#include <inttypes.h>

#include "common/base/assert.h"
#include "common/config/topic_role.h"
#include "controller/cli/client/configs.h"
#include "controller/cli/client/remote_client.h"
#include "controller/cli/client/scratch.h"
#include "controller/cli/client/stakes.h"
#include "controller/cli/client/topic_status.h"
#include "controller/cli/commands/topic/trim_jobs.h"
#include "proto/gen/api.h"
#include "proto/gen/describe_log_dirs.h"

enum { REQUEST_MS = 3000, TOPICS_SHOWN_MAX = 20 };

static const struct exchange describe_log_dirs = EXCHANGE(API_DESCRIBE_LOG_DIRS, 4);

/* ---- the records beyond a limit ---- */

/* What a partition keeps. A negative value is no limit. */
struct retention {
    int64_t ms, bytes;
    bool is_tiered;
};

/* Returns 0 if it is unknown. The controllers' sizes are too old for this. */
static int64_t size_of(const struct offsets *o, int32_t partition)
{
    struct describe_log_dirs_topic topic = { slice_of_text(o->topic),
                                             { .at = &partition, .n = 1 } };
    struct describe_log_dirs_request q = { .topics = { .at = &topic, .n = 1 } };
    struct describe_log_dirs_response r;
    if ((uint32_t)partition >= o->place.partitions_n ||
        brokers_ask(o->brokers, o->place.partitions[partition].leader, &describe_log_dirs, &q,
                    REQUEST_MS, &o->cli->arena, &r, NULL) != STATUS_OK ||
        r.results.n != 1 || r.results.at[0].topics.n != 1 ||
        r.results.at[0].topics.at[0].partitions.n != 1)
        return 0;
    return r.results.at[0].topics.at[0].partitions.at[0].size_bytes;
}

/* The same for a tiered partition. Records that are both on the disk and in the bucket count once. */
static int64_t tiered_size_of(const struct remote_usage_array *all, const struct trim *t)
{
    for (uint32_t i = 0; i < all->n; i++) {
        const struct remote_usage *u = &all->at[i];
        if (u->partition != t->partition || u->leader_broker_id < 0) continue;
        int64_t local = t->end - (int64_t)u->local_start_offset;
        int64_t only_local = t->end - (int64_t)u->uploaded_end_offset;
        double share = only_local >= local ? 1
                       : only_local > 0    ? (double)only_local / (double)local
                                           : 0;
        return (int64_t)u->remote_bytes + (int64_t)((double)u->local_bytes * share);
    }
    return 0;
}

/* Assumes records of equal size. If the size is unknown, all records count. */
static int64_t start_within_bytes(const struct trim *t, int64_t size_bytes, int64_t limit_bytes)
{
    if (size_bytes == 0) return t->end;
    if (size_bytes <= limit_bytes) return t->previous_start;
    return t->end - (int64_t)((double)(t->end - t->previous_start) * (double)limit_bytes /
                              (double)size_bytes);
}

/* Returns false if the leader does not respond. */
static bool plan_partition(struct offsets *o, struct retention kept,
                           const struct remote_usage_array *remote, int64_t now_ms, struct trim *t)
{
    int64_t oldest_ms = now_ms - kept.ms;
    t->previous_start = t->start = t->end = -1;
    offsets_ask(o, t->partition, TIMESTAMP_EARLIEST, &t->previous_start);
    offsets_ask(o, t->partition, TIMESTAMP_LATEST, &t->end);
    if (t->previous_start < 0 || t->end < 0) return false;
    if (kept.ms >= 0 && oldest_ms > 0)
        offsets_ask(o, t->partition, oldest_ms, &t->start);
    else
        t->start = t->previous_start;
    if (t->start < 0) t->start = t->end;
    int64_t size_bytes = kept.bytes <= 0  ? 0
                         : kept.is_tiered ? tiered_size_of(remote, t)
                                          : size_of(o, t->partition);
    int64_t by_size = kept.bytes >= 0 ? start_within_bytes(t, size_bytes, kept.bytes) : 0;
    if (by_size > t->start) t->start = by_size;
    return true;
}

static bool warn_of_unknown(struct cli *cli, const char *topic)
{
    stakes_note(cli, topic, "the records of topic %s could not be counted", topic);
    cli_warn(cli, "cannot tell which records of topic %s this deletes", cli_name(cli, topic));
    return true;
}

static bool warn_of_records(struct cli *cli, struct brokers *b, const char *topic,
                            struct retention kept)
{
    struct offsets o;
    offsets_see(&o, cli, b, topic, loop_now_ms(&cli->loop) + REQUEST_MS);
    o.counts_arrivals = true;
    uint32_t n = o.place.partitions_n;
    struct trim *trims = arena_array(&cli->arena, n + 1, sizeof *trims);
    ASSERT(trims != NULL);
    int64_t now_ms = env_wall_ms(cli->opts->env);
    int64_t deleted = 0, total = 0;
    struct remote_usage_array remote = { 0 };
    if (kept.is_tiered && kept.bytes > 0) remote = remote_partitions_of(cli, topic);
    bool is_known = n > 0;
    for (uint32_t i = 0; is_known && i < n; i++) {
        trims[i].partition = (int32_t)i;
        is_known =
            plan_partition(&o, kept, &remote, now_ms, &trims[i]) && o.place.partitions_n == n;
        deleted += trims[i].start - trims[i].previous_start;
        total += trims[i].end - trims[i].previous_start;
    }
    if (is_known && deleted > 0) {
        cli_warn(cli, "this deletes %s %" PRId64 " of the %" PRId64 " records in topic %s",
                 kept.bytes > 0 && deleted < total ? "about" : "up to", deleted, total, topic);
        stakes_note(cli, topic, "topic %s had up to %" PRId64 " records to delete", topic, deleted);
        trim_jobs_warn(&o, trims, n);
    }
    offsets_close(&o);
    return is_known ? deleted > 0 : warn_of_unknown(cli, topic);
}

static bool has_shown_enough(struct cli *cli, size_t shown)
{
    if (shown == TOPICS_SHOWN_MAX) cli_warn(cli, "further topics are not previewed");
    return shown == TOPICS_SHOWN_MAX;
}

void loss_preview_deletion(struct cli *cli, const struct topic_set *topics)
{
    enum cli_exit exit;
    struct brokers *b = cli_brokers(cli, &exit);
    for (size_t i = 0, shown = 0; b != NULL && i < topics->n && !has_shown_enough(cli, shown);
         i++) {
        struct arena outer = scratch_begin(cli);
        shown +=
            warn_of_records(cli, b, topics->names[i], (struct retention){ .ms = -1, .bytes = 0 });
        scratch_end(cli, outer);
    }
}

/* ---- settings ---- */

static const struct topic_option *option_of(const struct incremental_alter_configs_resource *change,
                                            uint32_t i)
{
    struct slice name = change->configs.at[i].name;
    return change->type == CONFIG_RESOURCE_TOPIC ? topic_option_find(name)
                                                 : topic_option_of_broker(name);
}

bool loss_preview_concerns(const struct topic_option *option)
{
    static const char *const names[] = { "retention.ms",     "retention.bytes",
                                         "cleanup.policy",   TOPIC_QUEUE_RETENTION,
                                         TOPIC_QUEUE_PERIOD, "remote.storage.enable" };
    for (size_t i = 0; option != NULL && i < sizeof names / sizeof *names; i++)
        if (strcmp(option->name, names[i]) == 0) return true;
    return false;
}

static bool concerns_retention(const struct incremental_alter_configs_resource *change)
{
    for (uint32_t i = 0; i < change->configs.n; i++)
        if (loss_preview_concerns(option_of(change, i))) return true;
    return false;
}

/* The value in force after one change. The synonyms list the value of each level, the strongest first. */
static struct slice value_after(const struct describe_configs_result *topic,
                                const struct incremental_alter_configs_resource *change, uint32_t i)
{
    const struct topic_option *option = option_of(change, i);
    int level = change->type == CONFIG_RESOURCE_TOPIC ? SOURCE_TOPIC : SOURCE_CLUSTER;
    bool is_set = change->configs.at[i].operation == OPERATION_SET;
    struct describe_configs_synonym_array levels = { 0 };
    for (uint32_t j = 0; j < topic->configs.n; j++)
        if (slice_equal_text(topic->configs.at[j].name, option->name))
            levels = topic->configs.at[j].synonyms;
    for (uint32_t j = 0; j < levels.n; j++)
        if (levels.at[j].source < level || (levels.at[j].source > level && !is_set))
            return levels.at[j].value;
    return is_set ? change->configs.at[i].value : slice_of_text(option->preset);
}

static bool read_configs(struct cli *cli, struct brokers *b, const char *topic,
                         const struct incremental_alter_configs_resource *change,
                         struct topic_config *before, struct topic_config *after)
{
    struct configs_query query = { CONFIG_RESOURCE_TOPIC, slice_of_text(topic),
                                   .wants_synonyms = true };
    struct describe_configs_result_array results;
    (void)configs_ask(b, BROKERS_IN_TURN, query, REQUEST_MS, &cli->arena, &results, NULL);
    const struct describe_configs_result *now = results.at;
    if (now == NULL || now->error_code != 0) return false;
    *before = topic_config_default();
    for (uint32_t i = 0; i < now->configs.n; i++)
        topic_config_apply(before, now->configs.at[i].name, now->configs.at[i].value);
    *after = *before;
    for (uint32_t i = 0; i < change->configs.n; i++)
        if (option_of(change, i) != NULL)
            topic_config_apply(after, slice_of_text(option_of(change, i)->name),
                               value_after(now, change, i));
    topic_role_resolve(before, (struct uuid){ 0 }, SLICE_NULL, false);
    topic_role_resolve(after, (struct uuid){ 0 }, SLICE_NULL, false);
    return true;
}

static struct retention retention_of(const struct topic_config *c)
{
    bool applies = c->is_deleted && !c->has_queue_retention;
    return (struct retention){ topic_config_expiry_ms(c), applies ? c->retention_bytes : -1,
                               c->is_tiered };
}

static int64_t if_tighter(int64_t after, int64_t before)
{
    return before < 0 || after < before ? after : -1;
}

/* Losses that cannot be counted without reading the log or the bucket. */
static const char *uncounted_loss(const struct topic_config *before,
                                  const struct topic_config *after)
{
    if (after->is_compacted && !before->is_compacted) return "all but the last record of each key";
    if (before->is_tiered && !after->is_tiered) return "the records that only the bucket has";
    if (after->has_queue_retention && after->is_deleted &&
        !(before->has_queue_retention && before->is_deleted))
        return "the records that all groups have finished";
    return NULL;
}

static bool warn_of_topic(struct cli *cli, struct brokers *b, const char *topic,
                          const struct incremental_alter_configs_resource *change)
{
    struct topic_config before, after;
    if (!read_configs(cli, b, topic, change, &before, &after)) return warn_of_unknown(cli, topic);
    const char *uncounted = uncounted_loss(&before, &after);
    if (uncounted != NULL) {
        cli_warn(cli, "in topic %s, this deletes %s", topic, uncounted);
        stakes_note(cli, arena_printf(&cli->arena, "%s %s", topic, uncounted),
                    "topic %s was to lose %s", topic, uncounted);
    }
    struct retention old = retention_of(&before), kept = retention_of(&after);
    kept.ms = if_tighter(kept.ms, old.ms);
    kept.bytes = if_tighter(kept.bytes, old.bytes);
    return ((kept.ms >= 0 || kept.bytes >= 0) && warn_of_records(cli, b, topic, kept)) ||
           uncounted != NULL;
}

static bool warn_of_all_topics(struct cli *cli, struct brokers *b,
                               const struct incremental_alter_configs_resource *change)
{
    struct cluster_status_response s;
    struct err err;
    size_t shown = 0;
    if (topic_status_of_broker(cli, NULL, REQUEST_MS, &cli->arena, &s, &err) != STATUS_OK) {
        cli_warn(cli, "cannot tell which records this deletes: %s", err.text);
        return true;
    }
    for (uint32_t i = 0; i < s.partitions.n; i++) {
        if (s.partitions.at[i].partition != 0) continue;
        if (has_shown_enough(cli, shown)) break;
        struct arena outer = scratch_begin(cli);
        const char *topic = arena_text(&cli->arena, s.partitions.at[i].topic);
        bool is_shielded =
            cli->step != NULL && json_object_get(cli->step->shielded_topics, topic) != NULL;
        shown +=
            !topic_set_is_internal(topic) && !is_shielded && warn_of_topic(cli, b, topic, change);
        scratch_end(cli, outer);
    }
    return shown > 0;
}

bool loss_preview_settings(struct cli *cli, const struct incremental_alter_configs_resource *change)
{
    enum cli_exit exit;
    if (!concerns_retention(change)) return false;
    struct brokers *b = cli_brokers(cli, &exit);
    if (b == NULL) return true;
    if (change->type != CONFIG_RESOURCE_TOPIC) return warn_of_all_topics(cli, b, change);
    return warn_of_topic(cli, b, arena_text(&cli->arena, change->name), change);
}
