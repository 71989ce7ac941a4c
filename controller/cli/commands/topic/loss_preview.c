#include "controller/cli/commands/topic/loss_preview.h"

#include <inttypes.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/order.h"
#include "common/config/quantity.h"
#include "common/config/staging_topic.h"
#include "common/config/topic_role.h"
#include "controller/cli/client/configs.h"
#include "controller/cli/client/remote_client.h"
#include "controller/cli/client/scratch.h"
#include "controller/cli/client/stakes.h"
#include "controller/cli/client/topic_status.h"
#include "controller/cli/commands/topic/setting_loss.h"
#include "controller/cli/commands/topic/trim_jobs.h"
#include "controller/cli/format/show.h"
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

static bool may_lose_records(const struct incremental_alter_configs_resource *change)
{
    for (uint32_t i = 0; i < change->configs.n; i++)
        if (option_of(change, i) != NULL &&
            setting_can_lose(SETTING_OF_TOPIC, option_of(change, i)->name))
            return true;
    return false;
}

/* Changed settings map the name of a topic, or DEFAULTS, to an object. That maps the name of a topic's
 * option to its new value, or to null if it is removed. */
#define DEFAULTS ""

struct preview {
    struct cli *cli;
    struct brokers *brokers;
    const char *subject;   /* the topic that changes, or DEFAULTS */
    const json_t *earlier; /* the changed settings of a plan's earlier steps; may be NULL */
    json_t *changed;       /* the subject's entry there, with this change */
};

enum moment { BEFORE_CHANGE, AFTER_CHANGE };

static const json_t *changed_value(const struct preview *p, enum moment moment, const char *owner,
                                   const struct topic_option *option)
{
    bool has_changed = moment == AFTER_CHANGE && strcmp(owner, p->subject) == 0;
    return json_object_get(has_changed ? p->changed : json_object_get(p->earlier, owner),
                           option->name);
}

/* The value in force. The synonyms list the value of each level, the strongest first. */
static struct slice value_at(const struct preview *p, enum moment moment, const char *owner,
                             const struct topic_option *option,
                             const struct describe_configs_config *now)
{
    const json_t *own = changed_value(p, moment, owner, option);
    const json_t *shared = changed_value(p, moment, DEFAULTS, option);
    if (own == NULL && shared == NULL) return now->value;
    if (json_is_string(own)) return slice_of_text(json_string_value(own));
    for (uint32_t i = 0; i < now->synonyms.n; i++) {
        int8_t source = now->synonyms.at[i].source;
        if (source >= SOURCE_CLUSTER && json_is_string(shared)) break;
        if ((source != SOURCE_TOPIC || own == NULL) && (source != SOURCE_CLUSTER || shared == NULL))
            return now->synonyms.at[i].value;
    }
    return slice_of_text(json_is_string(shared) ? json_string_value(shared) : option->preset);
}

/* The same for a setting that the topic need not list. */
static const char *text_at(const struct preview *p, enum moment moment, const char *topic,
                           const char *name, const struct describe_configs_result *now)
{
    const struct topic_option *option = topic_option_find(slice_of_text(name));
    const struct describe_configs_config unlisted = { .value = slice_of_text(option->preset) };
    const struct describe_configs_config *listed = configs_find(now, name);
    struct slice value = value_at(p, moment, topic, option, listed != NULL ? listed : &unlisted);
    struct topic_value parsed;
    if (topic_value_parse(option, value, &parsed, NULL) == STATUS_OK)
        value = slice_of_text(parsed.text);
    return value.n > 0 ? arena_text(&p->cli->arena, value) : "";
}

static struct topic_config config_at(const struct preview *p, enum moment moment, const char *topic,
                                     const struct describe_configs_result *now)
{
    struct topic_config config = topic_config_default();
    for (uint32_t i = 0; i < now->configs.n; i++) {
        const struct describe_configs_config *c = &now->configs.at[i];
        const struct topic_option *option = topic_option_find(c->name);
        topic_config_apply(&config, c->name,
                           option != NULL ? value_at(p, moment, topic, option, c) : c->value);
    }
    /* A topic need not list the settings of queues that it lacks. */
    for (size_t i = 0; i < topic_options_count_with_staging(); i++) {
        const struct topic_option *option = topic_option(i);
        const json_t *value = changed_value(p, moment, topic, option);
        if (json_is_string(value))
            topic_config_apply(&config, slice_of_text(option->name),
                               slice_of_text(json_string_value(value)));
    }
    topic_role_resolve(&config, (struct uuid){ 0 }, SLICE_NULL, false);
    return config;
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

static const char *limit_text(struct cli *cli, enum quantity_kind kind, int64_t limit)
{
    char text[32] = "unlimited";
    if (limit >= 0) quantity_format(kind, limit, text, sizeof text);
    return arena_printf(&cli->arena, "%s", text);
}

static void warn_of_limit(struct cli *cli, const char *topic, enum quantity_kind kind,
                          int64_t before, int64_t after)
{
    if (after >= 0)
        cli_warn(cli, "the retention of topic %s falls from %s to %s, so records expire sooner",
                 topic, limit_text(cli, kind, before), limit_text(cli, kind, after));
}

bool loss_preview_is_unused(struct cli *cli, struct brokers *b, const char *topic)
{
    struct offsets o;
    offsets_see(&o, cli, b, topic, loop_now_ms(&cli->loop) + REQUEST_MS);
    o.counts_arrivals = true;
    int64_t end = o.place.partitions_n > 0 ? 0 : -1;
    for (uint32_t i = 0; end == 0 && i < o.place.partitions_n; i++) {
        end = -1;
        offsets_ask(&o, (int32_t)i, TIMESTAMP_LATEST, &end);
    }
    offsets_close(&o);
    return end == 0;
}

/* What the first of the changed settings beside the retention can lose, or NULL. */
static const char *loss_by_setting(const struct preview *p, const char *topic,
                                   const struct describe_configs_result *now, bool is_compacted)
{
    const char *name, *loss = NULL;
    json_t *unused;
    unsigned conditions = is_compacted ? WHILE_COMPACTED : 0;
    if (text_at(p, AFTER_CHANGE, topic, STAGING_CHECK_MAX, now)[0] != '-')
        conditions |= WHILE_CHECKS_EXPIRE;
    json_object_foreach(p->changed, name, unused)
    {
        if (loss != NULL) break;
        loss = setting_loss((struct setting_change){
            SETTING_OF_TOPIC, name, text_at(p, BEFORE_CHANGE, topic, name, now),
            text_at(p, AFTER_CHANGE, topic, name, now), conditions });
    }
    return loss;
}

static bool sets_own_retention(const struct preview *p, enum moment moment, const char *topic,
                               const struct describe_configs_result *now)
{
    static const char *const names[] = { "retention.ms", TOPIC_QUEUE_RETENTION };
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        const json_t *changed =
            changed_value(p, moment, topic, topic_option_find(slice_of_text(names[i])));
        const struct describe_configs_config *c = configs_find(now, names[i]);
        if (changed != NULL ? json_is_string(changed) : c != NULL && c->source == SOURCE_TOPIC)
            return true;
    }
    return false;
}

/* A default retention.ms spares unfinished jobs, and a topic's own one does not, however long it is. */
static bool exposes_jobs(const struct preview *p, const char *topic,
                         const struct describe_configs_result *now)
{
    struct offsets o;
    if (sets_own_retention(p, BEFORE_CHANGE, topic, now) ||
        !sets_own_retention(p, AFTER_CHANGE, topic, now))
        return false;
    offsets_see(&o, p->cli, p->brokers, topic, loop_now_ms(&p->cli->loop) + REQUEST_MS);
    bool has_jobs = trim_jobs_may_exist(&o);
    offsets_close(&o);
    return has_jobs;
}

/* Compares the values in force before and after the change. */
static bool warn_of_topic(const struct preview *p, const char *topic,
                          const struct describe_configs_result *now)
{
    struct cli *cli = p->cli;
    if (now == NULL || now->error_code != 0) return warn_of_unknown(cli, topic);
    struct topic_config before = config_at(p, BEFORE_CHANGE, topic, now);
    struct topic_config after = config_at(p, AFTER_CHANGE, topic, now);
    const char *uncounted = uncounted_loss(&before, &after);
    if (uncounted == NULL) uncounted = loss_by_setting(p, topic, now, after.is_compacted);
    struct retention old = retention_of(&before), kept = retention_of(&after);
    bool ends_sparing = !after.has_queue_retention && kept.ms >= 0 && exposes_jobs(p, topic, now);
    /* Outside a plan, only the jobs that are too old now count. */
    if (ends_sparing && cli->step == NULL) old.ms = -1;
    if (ends_sparing && cli->step != NULL && uncounted == NULL)
        uncounted =
            "the expired jobs of share groups and subscriptions, which a default retention keeps";
    kept.ms = if_tighter(kept.ms, old.ms);
    kept.bytes = if_tighter(kept.bytes, old.bytes);
    bool is_tighter = kept.ms >= 0 || kept.bytes >= 0;
    if (!is_tighter && uncounted == NULL) return false;
    /* A plan creates its topics before it changes the defaults that are meant for them. */
    if (cli->step != NULL && strcmp(p->subject, DEFAULTS) == 0 &&
        loss_preview_is_unused(cli, p->brokers, topic))
        return false;
    if (uncounted != NULL) {
        cli_warn(cli, "in topic %s, this deletes %s", topic, uncounted);
        stakes_note(cli, arena_printf(&cli->arena, "%s %s", topic, uncounted),
                    "topic %s was to lose %s", topic, uncounted);
    }
    if (is_tighter && warn_of_records(cli, p->brokers, topic, kept)) return true;
    if (cli->step == NULL) return uncounted != NULL;
    warn_of_limit(cli, topic, QUANTITY_DURATION, old.ms, kept.ms);
    warn_of_limit(cli, topic, QUANTITY_BYTES, old.bytes, kept.bytes);
    return true;
}

/* Returns how many topics it has warned of, including the `shown` ones before. */
static size_t warn_of_topics(const struct preview *p, struct string_array topics, size_t shown)
{
    struct cli *cli = p->cli;
    struct arena outer = scratch_begin(cli);
    struct configs_query query = { CONFIG_RESOURCE_TOPIC, .names = topics, .wants_synonyms = true };
    struct describe_configs_result_array all;
    (void)configs_ask(p->brokers, BROKERS_IN_TURN, query, REQUEST_MS, &cli->arena, &all, NULL);
    for (uint32_t i = 0; i < topics.n && shown < TOPICS_SHOWN_MAX; i++) {
        struct arena batch = scratch_begin(cli);
        bool is_read = i < all.n && slice_equal(all.at[i].name, topics.at[i]);
        shown +=
            warn_of_topic(p, arena_text(&cli->arena, topics.at[i]), is_read ? &all.at[i] : NULL);
        scratch_end(cli, batch);
    }
    scratch_end(cli, outer);
    return shown;
}

/* ---- the cluster's defaults ---- */

/* Whether the new defaults cost no topic a record, whatever it has now. A comparison with the old
 * defaults would not tell, because a mirrored topic has inherited those of its source. */
static bool spares_every_topic(const struct preview *p)
{
    const char *name;
    json_t *value;
    json_object_foreach(p->changed, name, value)
    {
        const char *after = json_is_string(value) ? json_string_value(value) : "default";
        if (setting_loss((struct setting_change){ SETTING_OF_TOPIC, name, .after = after }) != NULL)
            return false;
    }
    return true;
}

static bool begins_user_topic(struct cli *cli, const struct cluster_status_partition *p)
{
    return p->partition == 0 && !p->is_deleting &&
           !topic_set_is_internal(arena_text(&cli->arena, p->topic));
}

/* A broker lists only the topics that the user may describe, but a default reaches the others too. */
static bool warn_of_hidden_topics(struct cli *cli, const json_t *listed)
{
    struct cluster_status_response all;
    size_t hidden_n = 0;
    bool is_known = topic_status_of_controllers(cli, NULL, &all);
    for (uint32_t i = 0; is_known && i < all.partitions.n; i++) {
        const struct cluster_status_partition *p = &all.partitions.at[i];
        hidden_n += begins_user_topic(cli, p) &&
                    json_object_getn(listed, (const char *)p->topic.at, p->topic.n) == NULL;
    }
    if (is_known && hidden_n == 0) return false;
    stakes_note(cli, "hidden topics", "some topics could not be previewed");
    if (is_known)
        cli_warn(cli, "this may delete records in %zu topic%s that you may not describe", hidden_n,
                 hidden_n == 1 ? "" : "s");
    else
        cli_warn(cli, "this may delete records in topics that are hidden from you; listing all "
                      "needs Describe on the cluster");
    return true;
}

static bool warn_of_all_topics(const struct preview *p)
{
    struct cli *cli = p->cli;
    struct cluster_status_response s;
    struct err err;
    size_t shown = 0;
    if (spares_every_topic(p)) return false;
    if (topic_status_of_broker(cli, NULL, REQUEST_MS, &cli->arena, &s, &err) != STATUS_OK) {
        cli_warn(cli, "cannot tell which records this deletes: %s", err.text);
        return true;
    }
    json_t *listed = json_object();
    ARRAY_OF(struct slice) names = { 0 };
    for (uint32_t i = 0; i < s.partitions.n; i++) {
        struct slice topic = s.partitions.at[i].topic;
        if (!begins_user_topic(cli, &s.partitions.at[i])) continue;
        ARRAY_APPEND(&names, topic);
        json_object_setn_new_nocheck(listed, (const char *)topic.at, topic.n, json_null());
    }
    for (size_t i = 0; i < names.n && shown < TOPICS_SHOWN_MAX; i += TOPIC_BATCH_MAX) {
        uint32_t n = (uint32_t)min_u64(TOPIC_BATCH_MAX, names.n - i);
        shown = warn_of_topics(p, (struct string_array){ .at = names.at + i, .n = n }, shown);
    }
    if (!has_shown_enough(cli, shown)) shown += warn_of_hidden_topics(cli, listed);
    ARRAY_FREE(&names);
    json_decref(listed);
    return shown > 0;
}

bool loss_preview_settings(struct cli *cli, const struct incremental_alter_configs_resource *change)
{
    enum cli_exit exit;
    if (!may_lose_records(change)) return false;
    bool is_of_topic = change->type == CONFIG_RESOURCE_TOPIC;
    json_t *planned = cli->step != NULL ? cli->step->planned_settings : NULL;
    struct preview p = { cli, cli_brokers(cli, &exit),
                         is_of_topic ? arena_text(&cli->arena, change->name) : DEFAULTS,
                         .earlier = planned };
    if (p.brokers == NULL) return true;
    p.changed = json_object();
    json_object_update(p.changed, json_object_get(planned, p.subject));
    for (uint32_t i = 0; i < change->configs.n; i++) {
        const struct incremental_alter_configs_config *c = &change->configs.at[i];
        if (option_of(change, i) != NULL)
            json_object_set_new(p.changed, option_of(change, i)->name,
                                c->operation == OPERATION_SET
                                    ? json_string_nocheck(
                                          c->value.n > 0 ? arena_text(&cli->arena, c->value) : "")
                                    : json_null());
    }
    struct slice name = change->name;
    bool may_delete = is_of_topic
                          ? warn_of_topics(&p, (struct string_array){ .at = &name, .n = 1 }, 0) > 0
                          : warn_of_all_topics(&p);
    if (planned != NULL) json_object_set_nocheck(planned, p.subject, p.changed);
    json_decref(p.changed);
    return may_delete;
}
