#include "controller/api/group_changes.h"

#include "common/base/queue_names.h"
#include "common/base/repeats.h"
#include "common/config/group.h"
#include "common/rpc/authorize.h"
#include "controller/state/group_configs.h"

#define DEAD_LETTER_TOPIC "errors.deadletterqueue.topic.name"
#define DEAD_LETTER_COPY "errors.deadletterqueue.copy.record.enable"

enum { OPERATION_SET = 0, OPERATION_DELETE = 1 };

static bool is_named(const struct incremental_alter_configs_resource *asked, struct slice name)
{
    for (uint32_t i = 0; i < asked->configs.n; i++)
        if (slice_equal(asked->configs.at[i].name, name)) return true;
    return false;
}

static struct admin_outcome add_change(struct admin_call *c,
                                       const struct incremental_alter_configs_config *s,
                                       struct config_entry_array *out)
{
    const struct group_option *option = group_option_find(s->name);
    char name[TRACE_ESCAPED_SIZE];
    struct topic_value value;
    struct err err = { { 0 } };
    if (option == NULL && s->operation == OPERATION_DELETE) return admin_fine();
    if (option == NULL)
        return admin_fail(c, KAFKA_INVALID_CONFIG,
                          "Unknown group setting %s. `flotilla group config GROUP` lists them.",
                          trace_escape(s->name, name));
    struct config_entry *entry = &out->at[out->n++];
    *entry = (struct config_entry){ .name = s->name, .value = SLICE_NULL };
    if (s->operation == OPERATION_DELETE) return admin_fine();
    if (s->operation != OPERATION_SET)
        return admin_fail(c, KAFKA_INVALID_CONFIG,
                          "%s is not a list, so only SET and DELETE apply.", option->name);
    if (slice_is_null(s->value))
        return admin_fail(c, KAFKA_INVALID_REQUEST,
                          "A config value is null. Use DELETE to restore the default.");
    if (group_value_parse(option, s->value, &value, &err) != STATUS_OK)
        return admin_fail(c, KAFKA_INVALID_CONFIG, "%s", err.text);
    const char *stored = arena_text(c->arena, slice_of_text(value.text));
    if (stored == NULL) return admin_out_of_memory();
    entry->value = slice_of_text(stored);
    return admin_fine();
}

static struct admin_outcome check_id(struct admin_call *c, struct slice id)
{
    if (id.n == 0) return admin_fail(c, KAFKA_INVALID_REQUEST, "The group name is empty.");
    if (id.n > LIMIT_CONFIGURED_GROUP_ID)
        return admin_fail(c, KAFKA_INVALID_REQUEST,
                          "A group with settings can have a name of at most %d bytes.",
                          LIMIT_CONFIGURED_GROUP_ID);
    return admin_fine();
}

static bool has_value(const struct config_entry_array *entries, const char *name)
{
    for (uint32_t i = 0; i < entries->n; i++)
        if (slice_equal_text(entries->at[i].name, name)) return entries->at[i].value.n > 0;
    return false;
}

/* The permission on the name itself does not cover a Deny on one of the groups. */
static struct admin_outcome check_prefix(struct admin_call *c, struct slice id,
                                         const struct config_entry_array *changes)
{
    struct authorizer_client client = request_client(c->request);
    struct authorizer_action action = { ACL_OP_ALTER_CONFIGS, ACL_RESOURCE_GROUP,
                                        slice_of(id.at, id.n - 1), .is_every_resource = true };
    if (authorizer_decide(service_authorizer(c->request->service), &client, &action).verdict ==
        AUTHORIZER_DENIED)
        return admin_fail(c, KAFKA_GROUP_AUTHORIZATION_FAILED,
                          "The settings of a prefix need the AlterConfigs permission on every "
                          "group that begins with it.");
    if (has_value(changes, DEAD_LETTER_TOPIC))
        return admin_fail(c, KAFKA_INVALID_CONFIG,
                          "A prefix cannot have a dead-letter topic. Set it for each group.");
    return admin_fine();
}

/* A dead letter without its record loses the job when the original expires. The setting is stored,
 * and is no default, so that older paths reveal no more than their owners chose. The dead letters of
 * an SQS queue are always copies. */
static void copy_on_new_path(const struct incremental_alter_configs_resource *asked,
                             const struct config_entry_array *before,
                             struct config_entry_array *out)
{
    struct slice copy = slice_of_text(DEAD_LETTER_COPY);
    if (has_value(out, DEAD_LETTER_TOPIC) && !has_value(before, DEAD_LETTER_TOPIC) &&
        !is_named(asked, copy) && !has_value(before, DEAD_LETTER_COPY) &&
        queue_name_before(asked->name, SQS_GROUP_SUFFIX).n == 0)
        out->at[out->n++] = (struct config_entry){ copy, slice_of_text("true") };
}

struct admin_outcome group_changes_check(struct admin_call *c,
                                         const struct incremental_alter_configs_resource *asked,
                                         bool is_whole, struct config_entry_array *out)
{
    struct store *store = metadata_group_store(c->controller->metadata);
    struct config_entry_array before;
    struct repeats names;
    struct admin_outcome o = check_id(c, asked->name);
    if (o.code != 0) return o;
    if (group_configs_of(store, c->arena, asked->name, &before) != STATUS_OK ||
        !config_entry_array_init(out, c->arena, asked->configs.n + before.n + 1) ||
        !repeats_find(&names, c->arena, NAMES_OF(asked->configs, name)))
        return admin_out_of_memory();
    out->n = 0;
    for (uint32_t i = 0; i < asked->configs.n; i++) {
        if (names.first[i] < i)
            return admin_fail(c, KAFKA_INVALID_REQUEST, "The request names a setting twice.");
        o = add_change(c, &asked->configs.at[i], out);
        if (o.code != 0) return o;
    }
    if (group_id_is_prefix(asked->name)) o = check_prefix(c, asked->name, out);
    if (o.code != 0) return o;
    copy_on_new_path(asked, &before, out);

    struct group_config config = group_config_default();
    for (uint32_t i = 0; i < out->n; i++)
        group_config_apply(&config, out->at[i].name, out->at[i].value);
    for (uint32_t i = 0; i < before.n; i++) {
        if (is_named(asked, before.at[i].name)) continue;
        bool belongs_to_path = slice_equal_text(before.at[i].name, DEAD_LETTER_COPY) &&
                               has_value(out, DEAD_LETTER_TOPIC);
        if (is_whole && !belongs_to_path)
            out->at[out->n++] = (struct config_entry){ before.at[i].name, SLICE_NULL };
        else
            group_config_apply(&config, before.at[i].name, before.at[i].value);
    }
    struct err err = { { 0 } };
    if (group_config_check(&config, &err) != STATUS_OK)
        return admin_fail(c, KAFKA_INVALID_CONFIG, "%s", err.text);
    return admin_fine();
}
