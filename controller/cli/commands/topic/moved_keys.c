#include "controller/cli/commands/topic/moved_keys.h"

#include "common/config/topic.h"
#include "controller/cli/client/configs.h"
#include "controller/cli/client/groups.h"
#include "controller/cli/client/offsets.h"
#include "controller/cli/client/quiet.h"
#include "controller/cli/client/scratch.h"
#include "controller/cli/client/share_groups.h"
#include "controller/cli/client/stakes.h"
#include "controller/cli/commands/topic/topic_config.h"

enum { REQUEST_MS = 3000, GROUPS_PER_REQUEST = 200 };

struct key_search {
    struct cli *cli;
    struct brokers *brokers; /* NULL if none responds */
    const char *topic;
    bool has_found;
};

static void report_dependency(struct key_search *s, const char *sentence)
{
    s->has_found = true;
    cli_warn(s->cli, "%s", sentence);
    stakes_note(s->cli, sentence, "%s", sentence);
}

/* `since` is a time in milliseconds, or TIMESTAMP_EARLIEST. */
static bool may_have_records(const struct key_search *s, int64_t since)
{
    struct offsets o;
    if (s->brokers == NULL) return true;
    offsets_see(&o, s->cli, s->brokers, s->topic, loop_now_ms(&s->cli->loop) + REQUEST_MS);
    bool may_have = o.place.partitions_n == 0;
    for (int32_t i = 0; !may_have && i < (int32_t)o.place.partitions_n; i++) {
        int64_t first = 0, end = INT64_MAX;
        offsets_ask(&o, i, since, &first);
        offsets_ask(&o, i, TIMESTAMP_LATEST, &end);
        may_have = first >= 0 && first < end;
    }
    offsets_close(&o);
    return may_have;
}

static void check_topic_settings(struct key_search *s)
{
    struct cli *cli = s->cli;
    struct topic_config config = topic_config_default();
    struct describe_configs_config_array settings = topic_config_in_force(cli, s->topic);
    for (uint32_t i = 0; i < settings.n; i++)
        topic_config_apply(&config, settings.at[i].name, settings.at[i].value);
    if (config.is_compacted && may_have_records(s, TIMESTAMP_EARLIEST))
        report_dependency(
            s,
            arena_printf(
                &cli->arena,
                "topic %s is compacted, so a key that moves keeps its old value in its old partition, even after a tombstone; copy the records to a new topic instead",
                s->topic));
    if (config.has_deduplication &&
        may_have_records(s, env_wall_ms(cli->opts->env) - DEDUP_WINDOW_MS))
        report_dependency(
            s,
            arena_printf(
                &cli->arena,
                "topic %s deduplicates in each partition, so a repeat of a recent record may be stored again; stop its producers for five minutes first",
                s->topic));
}

/* An unknown lag is -1, and counts as a backlog. */
static bool has_backlog(const struct describe_share_group_offsets_group_result *g,
                        const char *topic)
{
    for (uint32_t t = 0; t < g->topics.n; t++)
        for (uint32_t i = 0; i < g->topics.at[t].partitions.n; i++)
            if (slice_equal_text(g->topics.at[t].name, topic) &&
                g->topics.at[t].partitions.at[i].lag != 0)
                return true;
    return false;
}

static void check_ordered_groups(struct key_search *s, int32_t coordinator, struct string_array ids)
{
    struct cli *cli = s->cli;
    struct configs_query query = { CONFIG_RESOURCE_GROUP, .names = ids, .key = "share.ordering" };
    struct describe_configs_result_array settings;
    (void)configs_ask(s->brokers, coordinator, query, REQUEST_MS, &cli->arena, &settings, NULL);
    ids.n = 0;
    for (uint32_t i = 0; i < settings.n; i++)
        if (slice_equal_text(configs_value(&settings.at[i], query.key), "key"))
            ids.at[ids.n++] = settings.at[i].name;
    if (ids.n == 0) return;
    struct describe_share_group_offsets_group_result_array groups =
        share_groups_offsets_at(cli, s->brokers, coordinator, ids);
    for (uint32_t i = 0; i < groups.n; i++)
        if (has_backlog(&groups.at[i], s->topic))
            report_dependency(
                s,
                arena_printf(
                    &cli->arena,
                    "share group %s delivers in the order of keys, but new records may overtake its backlog in topic %s; stop the producers until it has caught up",
                    cli_name(cli, arena_text(&cli->arena, groups.at[i].group_id)), s->topic));
}

static void check_listed_groups(void *arg, int32_t coordinator,
                                const struct list_groups_group_array *groups)
{
    struct key_search *s = arg;
    for (uint32_t next = 0; next < groups->n;) {
        struct slice names[GROUPS_PER_REQUEST];
        struct string_array ids = { .at = names };
        for (; next < groups->n && ids.n < GROUPS_PER_REQUEST; next++)
            if (!groups->at[next].is_denied) names[ids.n++] = groups->at[next].group_id;
        struct arena outer = scratch_begin(s->cli);
        if (ids.n > 0) check_ordered_groups(s, coordinator, ids);
        scratch_end(s->cli, outer);
    }
}

bool moved_keys_warn(struct cli *cli, const char *topic)
{
    struct key_search s = { .cli = cli, .topic = topic };
    struct group_listing listing = { .type = "share",
                                     .request_ms = REQUEST_MS,
                                     .wants_lag = true,
                                     .visit = check_listed_groups,
                                     .arg = &s };
    s.brokers = quiet_find_brokers(cli, &listing.brokers);
    check_topic_settings(&s);
    /* streams_readers_warn reports an incomplete list. */
    if (s.brokers != NULL) (void)groups_each(cli, s.brokers, &listing, NULL);
    return s.has_found;
}
