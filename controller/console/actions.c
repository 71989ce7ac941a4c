#include "controller/console/actions.h"

#include "common/base/assert.h"
#include "controller/cli/cli_main.h"
#include "controller/console/pins.h"
#include "controller/console/view_registry.h"
#include "controller/console/view_schemas.h"
#include "controller/console/views.h"

enum { WORDS_MAX = 128 };

#define ACL_OPTIONS                                                                                \
    "topic group transactional-id cluster operation producer consumer host prefixed deny"
#define QUOTA_OPTIONS "for-user default-user client-id default-client-id ip default-ip"

/* Never list an option that names a file, or an address to connect to. An action that a user may be
 * denied also gets a row in view_permissions.c. */
static const struct console_action actions[] = {
    { "cluster", .view = view_cluster, .has_findings = true },
    { "cluster/visible", .view = view_cluster_visible },
    { "cluster/rebalance", .group = "cluster", .command = "rebalance", .options = "dry-run",
      .is_change = true },
    { "cluster/cancel", .group = "cluster", .command = "cancel", .is_change = true },
    { "broker/settings", .group = "cluster", .command = "config", .options = "broker",
      .rejects_arguments = true },
    { "broker/decommission", .group = "broker", .command = "decommission", .options = "dry-run",
      .is_change = true },
    { "history", .view = view_history },
    { "permissions", .view = view_permissions },
    { "pins", .view = view_pins },
    { "stats", .view = view_stats },
    { "clients", .view = view_clients },
    { "topic/list", .group = "topic", .command = "list" },
    { "topic/visible", .view = view_visible_topics },
    { "topic/partitions", .view = view_partitions },
    { "topic/restrictions", .view = view_topic_restrictions },
    { "topic/groups", .view = view_topic_groups },
    { "topic/settings", .group = "topic", .command = "config" },
    { "topic/create", .group = "topic", .command = "create",
      .options = "partitions replication config", .is_change = true },
    { "topic/configure", .group = "topic", .command = "config", .options = "set unset dry-run",
      .is_change = true },
    { "topic/grow", .group = "topic", .command = "grow", .options = "dry-run", .is_change = true },
    { "topic/trim", .group = "topic", .command = "trim", .options = "to partition offsets dry-run",
      .is_change = true },
    { "topic/delete", .group = "topic", .command = "delete", .options = "dry-run",
      .is_change = true },
    { "record/read", .view = view_records },
    { "record/produce", .view = view_produce, .is_change = true, .is_never_repeated = true },
    { "group/list", .group = "group", .command = "list", .options = "no-lag no-queues" },
    { "group/describe", .group = "group", .command = "describe", .has_findings = true },
    { "group/reset", .group = "group", .command = "reset",
      .options = "to partition offsets dry-run", .is_change = true },
    { "group/delete", .group = "group", .command = "delete", .options = "dry-run",
      .is_change = true },
    { "group/delete-offsets", .group = "group", .command = "delete-offsets", .options = "dry-run",
      .is_change = true },
    { "group/settings", .group = "group", .command = "config" },
    { "group/configure", .group = "group", .command = "config", .options = "lag-limit",
      .is_change = true },
    { "group/pending", .group = "group", .command = "pending", .options = "count start" },
    { "queue/list", .group = "queue", .command = "list" },
    { "queue/describe", .group = "queue", .command = "describe", .options = "sqs share-group" },
    { "queue/create", .group = "queue", .command = "create",
      .options = "dead-letters max-attempts visibility-timeout deduplicate-by", .is_change = true },
    { "queue/settings", .group = "queue", .command = "config", .options = "sqs share-group" },
    { "queue/configure", .group = "queue", .command = "config",
      .options =
          "sqs share-group dead-letters no-dead-letters max-attempts visibility-timeout delay retention lag-limit deduplicate-by deduplication-scope dry-run",
      .is_change = true },
    { "queue/subscriptions", .group = "queue", .command = "subscriptions", .options = "topic" },
    { "queue/subscribe", .group = "queue", .command = "subscribe",
      .options = "filter filter-on dry-run", .is_change = true },
    { "queue/unsubscribe", .group = "queue", .command = "unsubscribe",
      .options = "drop-backlog dry-run", .is_change = true },
    { "queue/peek", .group = "queue", .command = "peek",
      .options = "sqs share-group state count start" },
    { "queue/delete-message", .group = "queue", .command = "delete-message",
      .options = "sqs share-group state topic timestamp", .is_change = true },
    { "queue/purge", .group = "queue", .command = "purge",
      .options = "sqs share-group ends dry-run", .is_change = true, .is_never_repeated = true },
    { "queue/delete", .group = "queue", .command = "delete", .options = "sqs share-group dry-run",
      .is_change = true },
    { "dlq/list", .group = "dlq", .command = "list", .options = "count start" },
    { "dlq/replay", .group = "dlq", .command = "replay",
      .options = "topic partition offset reason from until id dry-run", .is_change = true },
    { "queue-redrive", .group = "queue", .command = "redrive",
      .options = "dry-run no-wait cancel start-time from id ends", .is_change = true },
    { "staged/list", .group = "staged", .command = "list", .options = "count after" },
    { "staged/show", .group = "staged", .command = "show" },
    { "staged/cancel", .group = "staged", .command = "cancel", .is_change = true },
    { "staged/commit", .group = "staged", .command = "commit", .is_change = true },
    { "transaction/list", .group = "transaction", .command = "list", .options = "open" },
    { "transaction/describe", .group = "transaction", .command = "describe" },
    { "transaction/abort", .group = "transaction", .command = "abort", .options = "start-time",
      .is_change = true },
    { "mirror/list", .group = "mirror", .command = "list" },
    { "mirror/status", .group = "mirror", .command = "status", .options = "partitions" },
    { "mirror/pause", .group = "mirror", .command = "pause", .is_change = true },
    { "mirror/resume", .group = "mirror", .command = "resume", .options = "keep recopy dry-run",
      .is_change = true },
    { "mirror/promote", .group = "mirror", .command = "promote",
      .options = "cancel leave-source-writable dry-run", .is_change = true },
    { "mirror/failover", .group = "mirror", .command = "failover", .options = "dry-run",
      .is_change = true },
    { "mirror/delete", .group = "mirror", .command = "delete", .is_change = true },
    { "remote/status", .group = "remote", .command = "status" },
    { "schema/subjects", .view = view_schema_subjects },
    { "schema/version", .view = view_schema_version },
    { "schema/settings", .view = view_schema_settings },
    { "schema/check", .view = view_schema_check },
    { "schema/register", .view = view_schema_register, .is_change = true },
    { "schema/configure", .view = view_schema_configure, .is_change = true },
    { "schema/delete", .view = view_schema_delete, .is_change = true },
    { "user/list", .group = "user", .command = "list" },
    { "user/create", .view = view_user_create, .is_change = true },
    { "user/password", .view = view_user_password, .is_change = true },
    { "user/delete", .group = "user", .command = "delete", .is_change = true,
      .spares_own_user = true },
    { "acl/list", .group = "acl", .command = "list" },
    { "acl/add", .group = "acl", .command = "add", .options = ACL_OPTIONS, .is_change = true },
    { "acl/delete", .group = "acl", .command = "delete", .options = ACL_OPTIONS " dry-run",
      .is_change = true },
    { "quota/list", .group = "quota", .command = "list" },
    { "quota/set", .group = "quota", .command = "set", .options = QUOTA_OPTIONS,
      .is_change = true },
    { "quota/delete", .group = "quota", .command = "delete", .options = QUOTA_OPTIONS,
      .is_change = true },
};

const struct console_action *console_action_find(const char *name)
{
    for (size_t i = 0; i < sizeof actions / sizeof *actions; i++)
        if (strcmp(actions[i].name, name) == 0) return &actions[i];
    return NULL;
}

bool console_action_changes(const struct console_action *action, const json_t *parameters)
{
    const json_t *dry_run = json_object_get(json_object_get(parameters, "options"), "dry-run");
    return action->is_change && (action->view != NULL || !json_is_true(dry_run));
}

const struct console_action *console_action_at(size_t i)
{
    return i < sizeof actions / sizeof *actions ? &actions[i] : NULL;
}

struct words {
    struct arena *arena;
    struct err *err;
    char *at[WORDS_MAX];
    int n;
};

/* `word` is NULL if the arena was full. */
static bool add(struct words *w, const char *word)
{
    if (word == NULL || w->n == WORDS_MAX) {
        err_set(w->err, "the request has too many arguments");
        return false;
    }
    w->at[w->n++] = (char *)word;
    return true;
}

static bool is_listed(const char *list, const char *name)
{
    for (const char *at = list; at != NULL && *at != '\0';) {
        size_t n = strcspn(at, " ");
        if (slice_equal_text(slice_of(at, n), name)) return true;
        at += n + (at[n] == ' ');
    }
    return false;
}

const struct option *console_action_option(const struct console_action *action, const char *name)
{
    if (!is_listed(action->options, name)) return NULL;
    const struct command *command =
        command_find(command_group_find(command_groups, action->group), action->command);
    for (const struct option *o = command->options; o != NULL && o->name != NULL; o++)
        if (strcmp(o->name, name) == 0) return o;
    return NULL;
}

static bool add_value(struct words *w, const struct option *option, const json_t *value)
{
    const char *name = option->name;
    if (json_is_null(value) || json_is_false(value)) return true;
    /* The option would take the "--" as its value, and the arguments would become options. */
    if (json_is_true(value) && option->kind != OPTION_FLAG) {
        err_set(w->err, "the option %s needs a value", name);
        return false;
    }
    if (json_is_true(value)) return add(w, arena_printf(w->arena, "--%s", name));
    if (json_is_integer(value))
        return add(w, arena_printf(w->arena, "--%s=%" JSON_INTEGER_FORMAT, name,
                                   json_integer_value(value)));
    if (json_is_string(value)) {
        const char *text = view_unquoted(w->arena, json_string_value(value));
        return add(w, text != NULL ? arena_printf(w->arena, "--%s=%s", name, text) : NULL);
    }
    err_set(w->err, "the option %s must be a string, a whole number or a boolean", name);
    return false;
}

static bool add_options(struct words *w, const struct console_action *action, json_t *options)
{
    const char *name;
    const json_t *value;
    json_object_foreach(options, name, value)
    {
        const struct option *option = console_action_option(action, name);
        if (option == NULL) {
            err_set(w->err, "%s has no option '%s'", action->name, name);
            return false;
        }
        if (!json_is_array(value) && !add_value(w, option, value)) return false;
        for (size_t i = 0; i < json_array_size(value); i++)
            if (!add_value(w, option, json_array_get(value, i))) return false;
    }
    return true;
}

static bool add_positionals(struct words *w, const json_t *parameters)
{
    const json_t *positionals = json_object_get(parameters, "args");
    const char *name = json_string_value(json_object_get(parameters, "name"));
    if (positionals == NULL && name != NULL) return add(w, view_unquoted(w->arena, name));
    for (size_t i = 0; i < json_array_size(positionals); i++) {
        const char *text = json_string_value(json_array_get(positionals, i));
        if (text == NULL) {
            err_set(w->err, "the arguments must be strings");
            return false;
        }
        if (!add(w, view_unquoted(w->arena, text))) return false;
    }
    return true;
}

enum status console_action_args(const struct console_action *action, const json_t *parameters,
                                struct arena *a, struct args *out, struct err *err)
{
    struct words w = { .arena = a, .err = err };
    bool is_view = action->view != NULL;
    if (action->rejects_arguments && (json_array_size(json_object_get(parameters, "args")) > 0 ||
                                      json_object_get(parameters, "name") != NULL)) {
        err_set(err, "%s takes no arguments", action->name);
        return STATUS_INVALID;
    }
    /* A view takes only the common options, for which any command will do. */
    add(&w, "flotilla");
    add(&w, is_view ? "group" : action->group);
    add(&w, is_view ? "list" : action->command);
    add(&w, "--output=json");
    add(&w, action->is_change ? "--timeout=30s" : "--timeout=8s");
    if (!is_view && !(add_options(&w, action, json_object_get(parameters, "options")) &&
                      add(&w, "--") && add_positionals(&w, parameters)))
        return STATUS_INVALID;
    return args_parse(command_groups, w.n, w.at, out, err);
}
