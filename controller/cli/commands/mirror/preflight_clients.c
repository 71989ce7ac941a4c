/* The preflight checks of what clients would notice: groups, transactions and broker settings. */
#include <strings.h>

#include "common/config/group.h"
#include "controller/cli/client/configs.h"
#include "controller/cli/commands/mirror/broker_settings.h"
#include "controller/cli/commands/mirror/group_offsets.h"
#include "controller/cli/commands/mirror/left_behind.h"
#include "controller/cli/commands/mirror/preflight_impl.h"
#include "proto/gen/api.h"
#include "proto/gen/list_transactions.h"
#include "proto/kafka_error.h"
#include "proto/mirror_selection.h"

enum { GROUPS_PER_REQUEST = 200 };

/* ---- groups ---- */

/* A group's own settings are copied, but its defaults are not. `local` may be NULL. */
static void report_group_settings(struct inspection *x, const struct listed_group *g,
                                  const struct describe_configs_result *source,
                                  const struct describe_configs_result *local)
{
    const char *id = text_of(x, g->id),
               *prefix = arena_printf(&x->arena, "%s.", text_of(x, g->type));
    if (source->error_code == KAFKA_GROUP_AUTHORIZATION_FAILED)
        findings_add(x->findings, FINDING_NOTE, "groups", id,
                     "copying its settings needs DescribeConfigs on the group");
    for (uint32_t i = 0; i < source->configs.n; i++) {
        const struct describe_configs_config *c = &source->configs.at[i];
        const struct group_option *o = group_option_find(c->name);
        if (c->source == SOURCE_GROUP && o == NULL)
            findings_add(x->findings, FINDING_WARNING, "groups", id,
                         "the group setting %s is not copied, because Flotilla does not have it",
                         text_of(x, c->name));
        if (c->source == SOURCE_GROUP || o == NULL || c->value.n == 0 ||
            strncasecmp(o->name, prefix, strlen(prefix)) != 0)
            continue;
        struct slice here = configs_value(local, o->name);
        const char *value = here.n > 0 ? text_of(x, here) : o->preset;
        if (!slice_equal_text(c->value, value))
            findings_add(
                x->findings, FINDING_WARNING, "groups", id,
                "the source's default %s=%s is not copied, and it is %s here; set it on the group at the source",
                o->name, text_of(x, c->value), value);
    }
}

/* A source without group types has no group settings. */
static void check_group_settings(struct inspection *x, const struct listed_groups *groups)
{
    for (size_t next = 0; next < groups->n;) {
        struct slice ids[GROUPS_PER_REQUEST];
        struct configs_query query = { CONFIG_RESOURCE_GROUP, .names.at = ids };
        struct describe_configs_result_array results, local;
        struct arena scratch;
        for (; next < groups->n && query.names.n < GROUPS_PER_REQUEST; next++)
            if (groups->at[next].type.n > 0) ids[query.names.n++] = groups->at[next].id;
        if (query.names.n == 0) continue;
        arena_init(&scratch, SIZE_MAX / 2);
        /* A Kafka that does not know the type of the resources does not respond. */
        (void)configs_ask(x->source->brokers, groups->at[0].coordinator, query, x->cli->timeout_ms,
                          &scratch, &results, NULL);
        (void)configs_ask(x->local->brokers, BROKERS_ANY, query, x->cli->timeout_ms, &scratch,
                          &local, NULL);
        for (uint32_t i = 0; i < results.n; i++) {
            const struct listed_group *g = inventory_group(groups, results.at[i].name);
            bool is_same = i < local.n && slice_equal(local.at[i].name, results.at[i].name);
            if (g != NULL)
                report_group_settings(x, g, &results.at[i], is_same ? &local.at[i] : NULL);
        }
        arena_close(&scratch);
    }
}

static void check_group_offsets(struct inspection *x, json_t *offsets, const char *id)
{
    const char *key;
    const json_t *offset;
    if (json_is_string(offsets))
        findings_add(
            x->findings, FINDING_WARNING, "groups", id,
            "cannot read the offsets, which needs Describe on the group, so the promotion needs --skip groups: %s",
            json_string_value(offsets));
    json_object_foreach(offsets, key, offset)
    {
        struct slice topic = group_offsets_topic(key);
        if (mirror_selects_topic(x->creation->selection, topic)) continue;
        findings_add(x->findings, FINDING_WARNING, "groups", id,
                     "its offsets on topics that are not selected, such as %s, are not copied",
                     text_of(x, topic));
        break;
    }
}

static void check_group(struct inspection *x, const struct listed_group *g, json_t *offsets,
                        const struct listed_groups *local)
{
    const char *id = text_of(x, g->id);
    check_group_offsets(x, offsets, id);
    if (x->resumed == NULL && inventory_group(local, g->id) != NULL)
        findings_add(x->findings, FINDING_WARNING, "groups", id,
                     "exists here already, so its offsets are not copied; delete it here, or leave "
                     "it out with --exclude-group");
    if (slice_equal_text(g->type, "share"))
        findings_add(x->findings, FINDING_WARNING, "groups", id,
                     "a share group gets only its start offsets, so records that it has finished "
                     "beyond those are delivered again");
}

/* Either of `topics` and `groups` may be NULL. */
static void check_patterns(struct inspection *x, const struct string_array *patterns,
                           const char *option, const struct remote *topics,
                           const struct listed_groups *groups)
{
    for (uint32_t i = 0; i < patterns->n; i++)
        if ((topics == NULL || !pattern_matches_a_topic(patterns->at[i], topics)) &&
            (groups == NULL || !pattern_matches_a_group(patterns->at[i], groups)))
            findings_add(x->findings, FINDING_WARNING, topics != NULL ? "topics" : "groups",
                         text_of(x, patterns->at[i]),
                         "this pattern of %s matches no %s that the source's user may describe",
                         option, topics != NULL ? "topic" : "group");
}

void preflight_check_groups(struct inspection *x)
{
    struct listed_groups groups, local;
    struct err err;
    if (!inventory_may_describe_cluster(x->source))
        findings_add(x->findings, FINDING_WARNING, "permissions", NULL,
                     "the source's user lacks Describe on the cluster, so groups that it may not "
                     "describe are neither seen nor copied, and the promotion needs --skip groups");
    if (!inventory_groups(x->local, &x->arena, &local, &err)) {
        findings_add(x->findings, FINDING_WARNING, "groups", NULL,
                     "cannot check which exist here already: %s", err.text);
        local.n = 0;
    }
    if (!inventory_groups(x->source, &x->arena, &groups, &err)) {
        findings_add(x->findings, FINDING_WARNING, "groups", NULL, "cannot list them: %s",
                     err.text);
        return;
    }
    const struct mirror_selection *selection = x->creation->selection;
    check_patterns(x, &selection->groups, "--group", NULL, &groups);
    check_patterns(x, &selection->excludes, "--exclude", x->source, &groups);
    check_patterns(x, &selection->topic_excludes, "--exclude-topic", x->source, NULL);
    check_patterns(x, &selection->group_excludes, "--exclude-group", NULL, &groups);
    left_behind_groups(x->source, selection, &groups,
                       x->resumed == NULL ? FINDING_BLOCKER : FINDING_WARNING, x->findings);
    for (size_t i = 0; i < groups.n; i++)
        if (mirror_selects_group(selection, groups.at[i].id))
            groups.at[x->out->groups++] = groups.at[i];
    groups.n = (size_t)x->out->groups;
    json_t *offsets = group_offsets_read(x->source, groups.at, groups.n);
    for (size_t i = 0; i < groups.n; i++)
        check_group(x, &groups.at[i], json_array_get(offsets, i), &local);
    json_decref(offsets);
    check_group_settings(x, &groups);
}

/* ---- transactions ---- */

void preflight_check_transactions(struct inspection *x)
{
    struct list_transactions_request request = { .duration_filter_ms = -1 };
    const struct broker_request *calls =
        remote_ask_each(x->source, API_LIST_TRANSACTIONS, 1, &request, &x->arena);
    bool is_complete = true;
    for (uint32_t b = 0; b < x->source->metadata.brokers.n; b++) {
        const struct list_transactions_response *r = calls[b].response;
        is_complete &= r != NULL && r->error_code == 0;
        for (uint32_t i = 0; r != NULL && i < r->transactions.n; i++)
            findings_add(
                x->findings, FINDING_WARNING, "transactions",
                text_of(x, r->transactions.at[i].transactional_id),
                "transactional ids are not copied; end their transactions at the source, "
                "and restore Flink jobs from a savepoint with a new uid for each Kafka sink");
    }
    if (!is_complete)
        findings_add(
            x->findings, FINDING_NOTE, "transactions", NULL,
            "the source does not list its transactional ids, which needs Kafka 3.0; any that exist are not copied");
}

/* ---- broker settings ---- */

/* A mirror copies only a group's own settings. */
static void check_group_defaults(struct inspection *x, const struct topic_settings *source,
                                 const struct topic_settings *local)
{
    for (size_t i = 0; i < group_options_count(); i++) {
        const struct group_option *o = group_option(i);
        if (o->broker_option == NULL) continue;
        struct slice here = inventory_setting(local, o->broker_option);
        if (here.n == 0) here = slice_of_text(o->preset);
        for (const struct source_setting *s = source->at; s < source->at + source->n; s++)
            if (slice_equal_text(s->name, o->broker_option) && !s->is_default && s->value.n > 0 &&
                !slice_equal(s->value, here))
                findings_add(
                    x->findings, FINDING_WARNING, "brokers", o->broker_option,
                    "groups get this default at the source, but not here; for each group that needs it, run "
                    "flotilla group config GROUP --set %s=%s",
                    o->name, text_of(x, s->value));
    }
}

void preflight_check_broker_settings(struct inspection *x)
{
    static const struct {
        const char *name;
        bool has_other_default; /* which would be reported for every Kafka */
    } noticed[] = {
        { .name = "auto.create.topics.enable" },
        { .name = "num.partitions" },
        { .name = "offsets.retention.minutes", .has_other_default = true },
        { .name = "group.min.session.timeout.ms" },
        { .name = "group.max.session.timeout.ms" },
        { .name = "transactional.id.expiration.ms" },
        { .name = "group.max.size", .has_other_default = true },
        { .name = "transaction.max.timeout.ms", .has_other_default = true },
    };
    const struct topic_settings source = broker_settings_read(x->source, &x->arena);
    const struct topic_settings local = broker_settings_read(x->local, &x->arena);
    if (source.n == 0 || local.n == 0) {
        findings_add(
            x->findings, FINDING_NOTE, "brokers", NULL,
            "broker settings, such as the default retention, are not copied, and comparing them needs DescribeConfigs on "
            "both clusters");
        return;
    }
    /* The copied topics inherit the source's defaults, but those that are created later do not. */
    broker_settings_compare_defaults(&(struct defaults_comparison){ &source, &local,
                                                                    "at the source", "here",
                                                                    FINDING_WARNING,
                                                                    "see flotilla cluster config" },
                                     x->findings);
    check_group_defaults(x, &source, &local);
    for (size_t i = 0; i < sizeof noticed / sizeof *noticed; i++) {
        struct slice here = inventory_setting(&local, noticed[i].name);
        for (const struct source_setting *s = source.at; s < source.at + source.n; s++)
            if (slice_equal_text(s->name, noticed[i].name) && s->value.n > 0 && here.n > 0 &&
                !slice_equal(s->value, here) && !(s->is_default && noticed[i].has_other_default))
                findings_add(x->findings, FINDING_WARNING, "brokers", noticed[i].name,
                             "%s at the source, but %s here; broker settings are not copied",
                             text_of(x, s->value), text_of(x, here));
    }
}
