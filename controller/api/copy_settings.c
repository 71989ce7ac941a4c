#include "controller/api/copy_settings.h"

#include "common/base/queue_names.h"
#include "common/config/sqs_queue.h"
#include "common/config/topic.h"
#include "common/rpc/gate.h"
#include "common/rpc/service.h"
#include "common/security/copy_path.h"
#include "controller/state/group_configs.h"
#include "controller/state/query.h"

struct review {
    struct admin_call *call;
    const struct copy_settings *of;
    struct config_entry_array stored;
    struct config_entry_array changes; /* with room for two more entries per kind of path */
};

static struct store *store_of(const struct review *x)
{
    return metadata_group_store(x->call->controller->metadata);
}

/* ---- entries ---- */

/* The last one counts. NULL if there is none. */
static const struct config_entry *find(const struct config_entry_array *entries, const char *name)
{
    for (uint32_t i = entries->n; name != NULL && i > 0; i--)
        if (slice_equal_text(entries->at[i - 1].name, name)) return &entries->at[i - 1];
    return NULL;
}

static struct slice value_of(const struct config_entry_array *entries, const char *name)
{
    const struct config_entry *entry = find(entries, name);
    return entry != NULL ? entry->value : SLICE_NULL;
}

static void drop(struct config_entry_array *entries, const char *name)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < entries->n; i++)
        if (!slice_equal_text(entries->at[i].name, name)) entries->at[kept++] = entries->at[i];
    entries->n = kept;
}

static bool load_stored(struct review *x)
{
    struct arena *arena = x->call->arena;
    struct config_rows rows;
    if (x->of->resource.type == ACL_RESOURCE_GROUP)
        return group_configs_of(store_of(x), arena, x->of->resource.name, &x->stored) == STATUS_OK;
    if (uuid_is_zero(x->of->topic_id)) return true;
    if (query_topic_configs(store_of(x), arena, x->of->topic_id, &rows) != STATUS_OK ||
        !config_entry_array_init(&x->stored, arena, (uint32_t)rows.n))
        return false;
    for (size_t i = 0; i < rows.n; i++)
        x->stored.at[i] = (struct config_entry){ slice_of_text(rows.at[i].name),
                                                 slice_of_text(rows.at[i].value) };
    return true;
}

/* ---- permissions ---- */

static struct admin_outcome require(struct review *x, const char *setting,
                                    enum acl_operation operation, struct slice topic)
{
    if (request_may_topic(x->call->request, operation, topic)) return admin_fine();
    return admin_fail(x->call, KAFKA_TOPIC_AUTHORIZATION_FAILED,
                      "Setting %s needs the %s permission on topic '%.*s'.", setting,
                      acl_operation_name(operation), (int)topic.n, (const char *)topic.at);
}

/* A group can read any topic, so only the broker can check Read on its sources. For a staging topic,
 * topic_staging.c has checked Write, before it revealed anything about the destination. */
static struct admin_outcome authorize(struct review *x, const char *setting,
                                      struct slice destination)
{
    if (x->of->resource.type == ACL_RESOURCE_GROUP)
        return require(x, setting, ACL_OP_WRITE, destination);
    return require(x, setting, ACL_OP_READ, x->of->resource.name);
}

static bool may_take_over(const struct review *x, struct slice destination)
{
    const struct request *r = x->call->request;
    struct acl_resource source = x->of->resource;
    return !x->of->is_whole &&
           request_may_quietly(r, ACL_OP_WRITE, ACL_RESOURCE_TOPIC, destination) &&
           (source.type == ACL_RESOURCE_GROUP ||
            request_may_quietly(r, ACL_OP_READ, ACL_RESOURCE_TOPIC, source.name));
}

/* ---- the owner ---- */

/* Where nothing is enforced, an anonymous caller is the operator and has no ACLs. Its paths must go
 * on when brokers enforce them. */
static bool can_own(const struct request *r)
{
    return r->principal.kind != PRINCIPAL_ANONYMOUS ||
           authorizer_mode(service_authorizer(r->service)) == AUTHORIZER_ENFORCE ||
           (r->forwarded != NULL && r->forwarded->origin.mode == AUTHORIZER_ENFORCE);
}

static bool choose_owner(const struct review *x, struct slice destination,
                         char out[COPY_OWNER_TEXT_SIZE], struct copy_refusal *why)
{
    const struct authorizer *authorizer = service_authorizer(x->call->request->service);
    struct authorizer_client caller = request_client(x->call->request);
    struct acl_resource source = x->of->resource;
    struct copy_needs needs = {
        .at = { { ACL_OP_WRITE, ACL_RESOURCE_TOPIC, .resource_name = destination },
                { ACL_OP_READ, ACL_RESOURCE_TOPIC, .resource_name = source.name } },
        .required_n = 2,
        .n = 2,
    };
    if (source.type == ACL_RESOURCE_GROUP) {
        struct topic_row row;
        struct copy_dead_letters path = { source.name, destination,
                                          query_topic_by_name(store_of(x), x->call->arena,
                                                              destination, &row) != STATUS_OK };
        needs = copy_needs_of_dead_letters(authorizer, &caller, &path);
    }
    return copy_owner_choose(authorizer, &caller, &needs, store_feature_level(store_of(x)), out,
                             why);
}

struct admin_outcome copy_settings_choose_owner(struct admin_call *c, struct slice source,
                                                struct slice queue, struct slice *out)
{
    struct copy_settings of = { .resource = { ACL_RESOURCE_TOPIC, source } };
    char owner[COPY_OWNER_TEXT_SIZE];
    struct copy_refusal why;
    *out = SLICE_NULL;
    if (!choose_owner(&(struct review){ .call = c, .of = &of }, queue, owner, &why))
        return admin_fail(c, KAFKA_TOPIC_AUTHORIZATION_FAILED, "%s", why.text);
    if (!can_own(c->request)) return admin_fine();
    *out = slice_of_text(arena_text(c->arena, slice_of_text(owner)));
    return slice_is_null(*out) ? admin_out_of_memory() : admin_fine();
}

bool copy_settings_owner_may(struct admin_call *c, struct slice owner, struct slice source,
                             struct slice queue)
{
    struct service *service = c->request->service;
    struct copy_owner parsed;
    if (slice_is_null(owner)) return true;
    if (!copy_owner_parse(owner, &parsed) ||
        authenticator_denies(gate_authenticator(service_gate(service)), &parsed.principal))
        return false;
    struct authorizer_client client = { &parsed.principal, &parsed.ip,
                                        .origin.mode = request_client(c->request).origin.mode,
                                        .restrictions = parsed.restrictions };
    struct authorizer_action read = { ACL_OP_READ, ACL_RESOURCE_TOPIC, .resource_name = source };
    struct authorizer_action write = { ACL_OP_WRITE, ACL_RESOURCE_TOPIC, .resource_name = queue };
    const struct authorizer *a = service_authorizer(service);
    return authorizer_decide(a, &client, &read).verdict == AUTHORIZER_GRANTED &&
           authorizer_decide(a, &client, &write).verdict == AUTHORIZER_GRANTED;
}

/* A queue's staging topic delivers on the permissions of its senders. Its owner, which is the user if no
 * candidate is fit, matters only to producers that may not write to the queue. */
static bool is_staging_of_queue(const struct review *x, struct slice destination)
{
    struct topic_row row;
    struct config_rows settings;
    if (x->of->resource.type != ACL_RESOURCE_TOPIC ||
        !slice_equal(queue_name_before(x->of->resource.name, SQS_STAGING_SUFFIX), destination) ||
        query_topic_by_name(store_of(x), x->call->arena, destination, &row) != STATUS_OK ||
        query_topic_configs(store_of(x), x->call->arena, row.topic_id, &settings) != STATUS_OK)
        return false;
    for (size_t i = 0; i < settings.n; i++)
        if (strcmp(settings.at[i].name, TOPIC_QUEUE_GROUP) == 0 ||
            strcmp(settings.at[i].name, SQS_SETTING_CREATING) == 0)
            return true;
    return false;
}

/* `owner` is NULL if the path has no destination. */
static struct admin_outcome set_owner(struct review *x, const struct copy_path_type *type,
                                      const char *owner)
{
    const struct request *r = x->call->request;
    struct config_entry entry = { slice_of_text(type->owner_entry), SLICE_NULL };
    if (owner != NULL && can_own(r)) {
        entry.value = slice_of_text(arena_text(x->call->arena, slice_of_text(owner)));
        if (slice_is_null(entry.value)) return admin_out_of_memory();
    } else if (x->of->resource.type == ACL_RESOURCE_TOPIC && uuid_is_zero(x->of->topic_id)) {
        return admin_fine(); /* a new topic has no entry to delete */
    }
    x->changes.at[x->changes.n++] = entry;
    return admin_fine();
}

/* Returns whether the setting gets another value. An entry that repeats the stored value is dropped:
 * behind a concurrent change, it would restore that value under the wrong owner. */
static bool keep_if_changed(struct review *x, const char *name)
{
    const struct config_entry *entry = find(&x->changes, name);
    if (entry == NULL) return false;
    if (entry->value.n == 0) return true;
    if (!slice_equal(entry->value, value_of(&x->stored, name))) return true;
    drop(&x->changes, name);
    return false;
}

static struct admin_outcome review_path(struct review *x, const struct copy_path_type *type)
{
    drop(&x->changes, type->owner_entry); /* AlterConfigs deletes whatever it does not name */
    bool is_named = find(&x->changes, type->setting) != NULL;
    struct slice destination = value_of(is_named ? &x->changes : &x->stored, type->setting);
    bool is_redirected = keep_if_changed(x, type->setting);
    bool copies_more = keep_if_changed(x, type->contents_setting) &&
                       slice_equal_text(value_of(&x->changes, type->contents_setting), "true");
    if (destination.n == 0) return is_named ? set_owner(x, type, NULL) : admin_fine();
    char owner[COPY_OWNER_TEXT_SIZE];
    struct copy_refusal why;
    bool has_owner = choose_owner(x, destination, owner, &why);
    if (is_redirected || copies_more) {
        struct admin_outcome o =
            authorize(x, is_redirected ? type->setting : type->contents_setting, destination);
        if (o.code != 0) return o;
        if (!has_owner && !is_staging_of_queue(x, destination))
            return admin_fail(x->call, KAFKA_TOPIC_AUTHORIZATION_FAILED, "%s", why.text);
    } else if (!is_named || !has_owner || !may_take_over(x, destination)) {
        return admin_fine();
    }
    /* The owner always travels with the destination that it was checked for. */
    if (!is_redirected)
        x->changes.at[x->changes.n++] =
            (struct config_entry){ slice_of_text(type->setting), destination };
    return set_owner(x, type, owner);
}

/* Sharing the group of another queue blocks changes of that queue's RedrivePolicy. */
static bool is_of_other_queue(const struct review *x, struct slice group)
{
    struct slice queue = queue_name_before(group, SQS_GROUP_SUFFIX);
    return queue.n > 0 ? !slice_equal(queue, x->of->resource.name)
                       : group_configs_has_queue(store_of(x), group);
}

/* A queue gets the messages of its staging topic without an owner, also those of an earlier queue. */
static struct admin_outcome review_new_queue(const struct review *x)
{
    struct topic_row row;
    struct slice queue = x->of->resource.name;
    if (value_of(&x->changes, TOPIC_QUEUE_GROUP).n == 0 ||
        value_of(&x->stored, TOPIC_QUEUE_GROUP).n > 0)
        return admin_fine();
    const char *staging = arena_printf(x->call->arena, "%.*s" SQS_STAGING_SUFFIX, (int)queue.n,
                                       (const char *)queue.at);
    if (staging == NULL) return admin_out_of_memory();
    if (query_topic_by_name(store_of(x), x->call->arena, slice_of_text(staging), &row) ==
            STATUS_NOT_FOUND ||
        request_may_topic(x->call->request, ACL_OP_READ, slice_of_text(staging)))
        return admin_fine();
    return admin_fail(x->call, KAFKA_TOPIC_AUTHORIZATION_FAILED,
                      "Setting " TOPIC_QUEUE_GROUP " needs the Read permission on topic '%s'.",
                      staging);
}

static struct admin_outcome review_queue_group(const struct review *x)
{
    struct slice group = value_of(&x->changes, TOPIC_QUEUE_GROUP);
    if (group.n == 0 || slice_equal(group, value_of(&x->stored, TOPIC_QUEUE_GROUP)) ||
        !is_of_other_queue(x, group) || request_may_group(x->call->request, ACL_OP_READ, group))
        return admin_fine();
    return admin_fail(x->call, KAFKA_GROUP_AUTHORIZATION_FAILED,
                      "Setting " TOPIC_QUEUE_GROUP " needs the Read permission on group '%.*s'.",
                      (int)group.n, (const char *)group.at);
}

/* The owner of one topic must not be able to forbid the topics of others. */
static struct admin_outcome review_fence(const struct review *x)
{
    struct slice value = value_of(&x->changes, TOPIC_FENCED_BY);
    if (value.n == 0 || memchr(value.at, ' ', value.n) == NULL ||
        slice_equal(value, value_of(&x->stored, TOPIC_FENCED_BY)) ||
        request_may_cluster(x->call->request, ACL_OP_ALTER_CONFIGS))
        return admin_fine();
    return admin_fail(
        x->call, KAFKA_CLUSTER_AUTHORIZATION_FAILED,
        "A fence that forbids new topics needs the AlterConfigs permission on the cluster.");
}

struct admin_outcome copy_settings_authorize(struct admin_call *c, const struct copy_settings *of,
                                             struct config_entry_array *changes)
{
    struct review x = { .call = c, .of = of };
    if (changes->n == 0) return admin_fine();
    if (!load_stored(&x) ||
        !config_entry_array_init(&x.changes, c->arena, changes->n + 2 * COPY_PATH_KINDS))
        return admin_out_of_memory();
    x.changes.n = changes->n;
    memcpy(x.changes.at, changes->at, changes->n * sizeof *changes->at);
    for (enum copy_path_kind kind = 0; kind < COPY_PATH_KINDS; kind++) {
        const struct copy_path_type *type = copy_path_type(kind);
        if (type->resource_type != of->resource.type) continue;
        struct admin_outcome o = review_path(&x, type);
        if (o.code != 0) return o;
    }
    *changes = x.changes;
    struct admin_outcome o = review_new_queue(&x);
    if (o.code == 0) o = review_fence(&x);
    return o.code != 0 ? o : review_queue_group(&x);
}

const char *copy_settings_text(struct arena *arena, const struct config_entry_array *entries)
{
    const char *text = NULL;
    for (enum copy_path_kind kind = 0; kind < COPY_PATH_KINDS; kind++) {
        const char *setting = copy_path_type(kind)->setting;
        struct slice destination = value_of(entries, setting);
        if (destination.n == 0) continue;
        text = arena_printf(arena, "%s%s%s=%.*s", text != NULL ? text : "", text != NULL ? "," : "",
                            setting, (int)destination.n, (const char *)destination.at);
    }
    return text;
}
