#include "tests/sim/cluster/declared_state.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/broker.h"
#include "broker/metadata/cluster.h"
#include "common/config/sqs_queue.h"
#include "common/config/state_setting.h"
#include "common/config/subscriptions.h"
#include "common/security/access.h"
#include "controller/controller.h"
#include "proto/gen/access_tables.h"

#define SLICE_ARGUMENTS(s) (int)(s).n, (s).n > 0 ? (const char *)(s).at : ""

void declared_state_add(json_t *state, const char *format, ...)
{
    char line[2048];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    json_object_set_new(state, line, json_true());
}

const char *declared_state_missing(json_t *part, const json_t *whole)
{
    const char *line;
    json_t *unused;
    json_object_foreach(part, line, unused) if (json_object_get(whole, line) == NULL) return line;
    return NULL;
}

static bool is_declarable(const struct config_entry_text *entry)
{
    const struct topic_option *option = topic_option_find(slice_of_text(entry->name));
    if (option == NULL || is_state_setting(entry->name)) return false;
    return strstr(entry->name, SQS_SETTING_PREFIX) == NULL ||
           strcmp(entry->value, option->preset) != 0;
}

/* Subscriptions also store their offsets and earlier periods, which depend on the records. */
static void add_setting_line(json_t *state, const char *topic, const struct config_entry_text *e)
{
    struct subscriptions all;
    struct arena scratch;
    if (strcmp(e->name, TOPIC_QUEUE_SUBSCRIPTIONS) != 0) {
        declared_state_add(state, "topic %s %s=%s", topic, e->name, e->value);
        return;
    }
    arena_init(&scratch, SIZE_MAX);
    ASSERT(subscriptions_parse(slice_of_text(e->value), &scratch, &all, NULL) == STATUS_OK);
    for (size_t i = 0; i < all.n; i++) {
        struct subscription_change item = { .to = all.at[i] };
        item.named = subscription_differences(&item.to, &(struct subscription){ 0 }) &
                     ~(unsigned)SUBSCRIPTION_BOUNDS;
        declared_state_add(state, "topic %s %s=%s", topic, e->name,
                           subscription_change_text(&item, &scratch));
    }
    arena_close(&scratch);
}

static void add_topic_lines(void *state, const struct cluster_topic *t)
{
    if (t->is_internal) return;
    declared_state_add(state, "topic %s partitions %zu", t->name, t->partitions_n);
    for (size_t i = 0; i < t->partitions_n; i++)
        declared_state_add(state, "topic %s replicas %u", t->name, t->partitions[i].replicas_n);
    for (const struct config_entry_text *e = t->configs; e < t->configs + t->configs_n; e++)
        if (is_declarable(e)) add_setting_line(state, t->name, e);
}

static void add_access_lines(json_t *state, const struct access_tables *rows)
{
    char text[ACL_BINDING_TEXT_SIZE];
    for (uint32_t i = 0; i < rows->credentials.n; i++)
        declared_state_add(state, "user %.*s", SLICE_ARGUMENTS(rows->credentials.at[i].user));
    for (uint32_t i = 0; i < rows->acls.n; i++) {
        const struct stored_acl *a = &rows->acls.at[i];
        acl_binding_text(&(struct acl_binding){ (enum acl_resource_type)a->resource_type,
                                                a->resource_name,
                                                (enum acl_pattern_type)a->pattern_type,
                                                a->principal, a->host,
                                                (enum acl_operation)a->operation,
                                                (enum acl_permission)a->permission },
                         text);
        declared_state_add(state, "acl %s", text);
    }
    for (uint32_t i = 0; i < rows->quotas.n; i++) {
        const struct stored_quota *q = &rows->quotas.at[i];
        declared_state_add(state, "quota %.*s/%.*s %.*s=%.17g", SLICE_ARGUMENTS(q->user),
                           SLICE_ARGUMENTS(q->client_id), SLICE_ARGUMENTS(q->key), q->value);
    }
}

json_t *declared_state_of(struct flotilla *f)
{
    const struct cluster *c = flotilla_broker(f, 1)->cluster;
    json_t *state = json_object();
    cluster_each_topic(c, add_topic_lines, state);
    for (const struct cluster_group *g = NULL; (g = cluster_next_group(c, g)) != NULL;)
        for (const struct config_entry_text *e = g->configs; e < g->configs + g->configs_n; e++)
            if (group_option_find(slice_of_text(e->name)) != NULL)
                declared_state_add(state, "group %.*s %s=%s", SLICE_ARGUMENTS(g->id), e->name,
                                   e->value);
    for (size_t i = 0; i < topic_options_count(); i++) {
        const char *value = cluster_topic_default_text(c, topic_option(i));
        if (value != NULL)
            declared_state_add(state, "cluster %s=%s", topic_option(i)->broker_option, value);
    }
    const struct controller *leader = flotilla_controller(f, flotilla_leader(f));
    add_access_lines(state, access_rows(store_access(metadata_group_store(leader->metadata))));
    return state;
}
