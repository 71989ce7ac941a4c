/* Every change of subscriptions takes these steps, whichever operation the client has used:
 *
 * 1. Work out the list that the request asks for.
 * 2. Authorize and check each subscription that is new or different, and make the caller its owner.
 * 3. Propose only the attributes that the request has changed, so that concurrent changes of others stay.
 *    subscription_bounds.c adds the offsets from which they apply.
 *
 * Applications repeat Subscribe at every start, so a repeat proposes nothing. The exception is an owner
 * that has lost its permissions, whom the caller then replaces. */
#include "controller/api/topic_subscriptions.h"

#include "common/base/feature_level.h"
#include "common/config/sqs_queue.h"
#include "common/config/topic_role.h"
#include "common/filter/message_filter.h"
#include "controller/api/copy_settings.h"
#include "controller/api/mirror_requests.h"
#include "controller/api/topic_checks.h"
#include "controller/state/schemas.h"
#include "controller/state/stored_subscriptions.h"

#define SHOWN(slice) (int)(slice).n, (const char *)(slice).at

struct subscribing {
    struct topic_settings *settings;
    struct admin_call *call;
    const struct topic_row *queue;
    struct slice stored;
    struct subscriptions before, after;
    struct slice items, removals; /* of an APPEND and of a SUBTRACT; otherwise null */
    struct stored_subscriptions_change change;
};

static struct store *store_of(const struct admin_call *c)
{
    return metadata_group_store(c->controller->metadata);
}

static const struct topic_option *subscriptions_option(void)
{
    return topic_option_find(slice_of_text(TOPIC_QUEUE_SUBSCRIPTIONS));
}

static struct slice list_in(const struct topic_settings *s)
{
    enum setting_source source;
    return slice_of_text(topic_settings_value(s, subscriptions_option(), &source));
}

static struct topic_role role_of(struct topic_config config, const struct topic_row *topic)
{
    topic_role_resolve(&config, topic->topic_id, slice_of_text(topic->name), topic->is_internal);
    return config.role;
}

static struct topic_role stored_role(const struct admin_call *c, const struct topic_row *topic)
{
    return role_of(topic_settings_stored_config(c, topic->topic_id), topic);
}

/* ---- 2 ---- */

static struct admin_outcome authorize(const struct subscribing *x, enum acl_operation operation,
                                      struct slice topic)
{
    if (request_may_topic(x->call->request, operation, topic)) return admin_fine();
    return admin_fail(x->call, KAFKA_TOPIC_AUTHORIZATION_FAILED,
                      "A subscription needs the %s permission on topic '%.*s'.",
                      acl_operation_name(operation), SHOWN(topic));
}

static struct admin_outcome check_filter(struct admin_call *c, const struct subscription *s)
{
    struct arena arena;
    struct err why;
    arena_init(&arena, SIZE_MAX); /* in proportion to the filter */
    bool is_valid =
        message_filter_compile(s->filter, s->filters_body ? FILTER_ON_BODY : FILTER_ON_ATTRIBUTES,
                               &arena, &why) != NULL;
    arena_close(&arena);
    return is_valid ? admin_fine() : admin_fail(c, KAFKA_INVALID_CONFIG, "%s", why.text);
}

static struct admin_outcome check_source(const struct subscribing *x, const struct subscription *s)
{
    struct admin_call *c = x->call;
    struct topic_row topic;
    struct admin_outcome o = topic_find(c, s->topic, (struct uuid){ { 0 } }, &topic);
    if (o.code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        return admin_fail(c, KAFKA_RESOURCE_NOT_FOUND, "Topic '%.*s' does not exist.",
                          SHOWN(s->topic));
    if (o.code != 0) return o;
    struct topic_role role = stored_role(c, &topic);
    if (role.kind != TOPIC_ORDINARY && role.kind != TOPIC_SNS)
        return admin_fail(c, KAFKA_INVALID_CONFIG, "'%.*s' is %s, which cannot feed a queue.",
                          SHOWN(s->topic),
                          role.kind == TOPIC_QUEUE     ? "a queue"
                          : role.kind == TOPIC_STAGING ? "a staging topic"
                                                       : "an internal topic");
    if (s->has_envelope && role.kind != TOPIC_SNS)
        return admin_fail(c, KAFKA_INVALID_CONFIG,
                          "Only an SNS topic delivers its messages in an envelope.");
    if (role.kind == TOPIC_SNS && !role.deduplicates &&
        role_of(topic_settings_config(x->settings), x->queue).is_fifo)
        return admin_fail(c, KAFKA_INVALID_CONFIG,
                          "A standard SNS topic cannot feed a FIFO queue.");
    return mirror_check_topic(c, topic.topic_id, "no queue can subscribe to it");
}

static bool validates_schemas(const struct topic_config *c)
{
    return c->validates_keys || c->validates_values;
}

/* A forwarded record has no producer that could be told of its rejection. */
static struct admin_outcome refuse_validation(struct admin_call *c)
{
    return admin_fail(c, KAFKA_INVALID_CONFIG,
                      "A queue cannot both validate schemas and subscribe to a topic, because "
                      "forwarded records are not checked. Validate them in the topic instead.");
}

/* The filter would pass over every record. */
static struct admin_outcome check_body_format(struct admin_call *c, const struct subscription *s)
{
    struct stored_version latest;
    struct stored_schema schema;
    struct slice subject = slice_of_text(arena_printf(c->arena, "%.*s-value", SHOWN(s->topic)));
    if (!s->filters_body || s->filter.n == 0 ||
        !schemas_version_at_most(store_of(c), subject, INT32_MAX, VERSIONS_LIVE, &latest) ||
        !schemas_get(store_of(c), c->arena, latest.id, &schema) || schema.type == SCHEMA_TYPE_JSON)
        return admin_fine();
    return admin_fail(c, KAFKA_INVALID_CONFIG,
                      "A filter on the body reads only JSON, but subject '%.*s' says that the "
                      "topic's values are %s. Filter on headers instead.",
                      SHOWN(subject), schema.type == SCHEMA_TYPE_AVRO ? "Avro" : "Protobuf");
}

static struct admin_outcome check_subscription(const struct subscribing *x,
                                               const struct subscription *s, bool is_new)
{
    struct err why;
    struct admin_outcome o = check_filter(x->call, s);
    if (o.code == 0) o = check_source(x, s);
    if (o.code != 0 || !is_new) return o;
    struct topic_config queue = topic_settings_config(x->settings);
    if (validates_schemas(&queue)) return refuse_validation(x->call);
    enum kafka_error error =
        stored_subscriptions_admit(store_of(x->call), x->queue->topic_id, s->topic, &why);
    return error == KAFKA_NONE ? o : admin_fail(x->call, error, "%s", why.text);
}

/* ---- 3 ---- */

/* Finds what an APPEND says about the topic. Returns false if it does not name it. */
static bool find_request(const struct subscribing *x, struct subscription_change *change)
{
    bool is_found = false;
    struct subscription_change item;
    for (struct slice rest = x->items; rest.n > 0;) {
        if (!subscription_change_next(&rest, x->call->arena, &item, NULL) ||
            !slice_equal(item.to.topic, change->to.topic))
            continue;
        is_found = true;
        change->named |= item.named;
        change->must_exist |= item.must_exist;
    }
    return is_found;
}

static struct admin_outcome review(struct subscribing *x, struct subscription wanted)
{
    static const struct subscription none;
    const struct subscription *stored = subscriptions_find(&x->before, wanted.topic);
    struct slice queue = slice_of_text(x->queue->name);
    struct subscription_change change = { .to = wanted };
    unsigned different = subscription_differences(&wanted, stored != NULL ? stored : &none) &
                         ~(unsigned)(SUBSCRIPTION_OWNER | SUBSCRIPTION_BOUNDS);
    bool is_changed = stored == NULL || different != 0, is_named = find_request(x, &change);
    if (!is_changed && !is_named) return admin_fine();
    struct admin_outcome o = authorize(x, ACL_OP_READ, wanted.topic);
    if (o.code == 0) o = authorize(x, ACL_OP_WRITE, queue);
    if (o.code != 0 ||
        (!is_changed && copy_settings_owner_may(x->call, stored->owner, wanted.topic, queue)))
        return o;
    o = check_subscription(x, &wanted, stored == NULL);
    if (o.code == 0 && (different & (SUBSCRIPTION_FILTER | SUBSCRIPTION_SCOPE)) != 0)
        o = check_body_format(x->call, &wanted);
    if (o.code == 0) o = copy_settings_choose_owner(x->call, wanted.topic, queue, &change.to.owner);
    if (o.code != 0) return o;
    change.named = (change.named | different | SUBSCRIPTION_OWNER) & ~(unsigned)SUBSCRIPTION_BOUNDS;
    change.must_exist |= stored != NULL; /* or a concurrent unsubscribe would be undone in part */
    return subscription_change_add(&x->change.appended, &change, x->call->arena)
               ? o
               : admin_out_of_memory();
}

static struct admin_outcome invalid(struct admin_call *c, enum status status, const struct err *why)
{
    return admin_fail(c,
                      status == STATUS_NOT_FOUND ? KAFKA_RESOURCE_NOT_FOUND : KAFKA_INVALID_CONFIG,
                      "Invalid subscriptions: %s.", why->text);
}

/* The owners make the list longer than the one that was asked for. */
static struct admin_outcome propose(struct subscribing *x, struct slice *proposed)
{
    struct admin_call *c = x->call;
    const char *list = "";
    struct err why;
    if (x->change.appended.n == 0 && x->change.subtracted.n == 0) return admin_fine();
    enum status status = stored_subscriptions_result(x->stored, x->change, c->arena, &list, &why);
    if (status != STATUS_OK) return invalid(c, status, &why);
    struct admin_outcome o =
        topic_settings_set(x->settings, SETTING_SOURCE_TOPIC, subscriptions_option(),
                           slice_of_text(list), proposed);
    if (o.code != 0) return o;
    *proposed = stored_subscriptions_encode(x->change, c->arena);
    return slice_is_null(*proposed) ? admin_out_of_memory() : o;
}

/* ---- 1 ---- */

static bool add_removal(struct subscribing *x, struct slice topic)
{
    struct subscription_change item, removal = { .to.topic = topic };
    for (struct slice rest = x->removals; rest.n > 0;)
        if (subscription_change_next(&rest, x->call->arena, &item, NULL) &&
            slice_equal(item.to.topic, topic))
            removal.removal = item.removal;
    bool is_ended = subscriptions_find(&x->before, topic) != NULL &&
                    subscriptions_find(&x->after, topic) == NULL;
    if (is_ended && removal.removal == SUBSCRIPTION_REMOVE_HISTORY)
        removal.removal = SUBSCRIPTION_REMOVE_CURRENT;
    return (!is_ended && removal.removal == SUBSCRIPTION_REMOVE_CURRENT) ||
           subscription_change_add(&x->change.subtracted, &removal, x->call->arena);
}

static struct admin_outcome change_to(struct subscribing *x, struct slice list,
                                      struct slice *proposed)
{
    struct admin_call *c = x->call;
    struct err why;
    *proposed = SLICE_NULL;
    if (list.n > 0 && feature_level_require(store_feature_level(store_of(c)), FEATURE_LEVEL_8,
                                            "A subscription", &why) != STATUS_OK)
        return admin_fail(c, KAFKA_INVALID_CONFIG, "%s", why.text);
    if (subscriptions_parse(x->stored, c->arena, &x->before, &why) != STATUS_OK ||
        subscriptions_parse(list, c->arena, &x->after, &why) != STATUS_OK)
        return invalid(c, STATUS_INVALID, &why);
    for (struct slice rest = x->stored, topic; subscriptions_next_topic(&rest, &topic);)
        if (!add_removal(x, topic)) return admin_out_of_memory();
    for (size_t i = 0; i < x->after.n; i++) {
        struct admin_outcome o = review(x, x->after.at[i]);
        if (o.code != 0) return o;
    }
    return propose(x, proposed);
}

struct admin_outcome topic_subscriptions_set(struct topic_settings *s,
                                             const struct topic_row *queue, struct slice list,
                                             struct slice *proposed)
{
    struct subscribing x = { s, s->call, queue, .stored = list_in(s) };
    return change_to(&x, list, proposed);
}

struct admin_outcome topic_subscriptions_change(struct topic_settings *s,
                                                const struct topic_row *queue,
                                                enum topic_list_change change, struct slice items,
                                                struct slice *proposed)
{
    struct subscribing x = { s,
                             s->call,
                             queue,
                             .stored = list_in(s),
                             .items = change == TOPIC_LIST_APPEND ? items : SLICE_NULL,
                             .removals = change == TOPIC_LIST_SUBTRACT ? items : SLICE_NULL };
    const char *list;
    struct err why;
    enum status status = subscriptions_change(x.stored, change, items, s->call->arena, &list, &why);
    if (status != STATUS_OK) return invalid(s->call, status, &why);
    return change_to(&x, slice_of_text(list), proposed);
}

/* ---- the two ends ---- */

static struct admin_outcome refuse_partitions(struct admin_call *c)
{
    return admin_fail(c, KAFKA_INVALID_PARTITIONS, "An SNS topic has exactly one partition.");
}

static struct admin_outcome check_sns_topic(const struct topic_settings *s)
{
    struct topic_config config = topic_settings_config(s);
    if (config.sns_created_ms == 0 || (!config.has_queue_retention &&
                                       config.queue_group[0] == '\0' && config.sqs_created_ms == 0))
        return admin_fine();
    return admin_fail(s->call, KAFKA_INVALID_CONFIG, "An SNS topic cannot be a queue.");
}

struct admin_outcome topic_subscriptions_check_new(const struct topic_settings *s,
                                                   struct slice name, int32_t partitions)
{
    if (list_in(s).n > 0)
        return admin_fail(s->call, KAFKA_INVALID_CONFIG,
                          "A new topic cannot have " TOPIC_QUEUE_SUBSCRIPTIONS
                          ". Create the queue, then run `flotilla queue subscribe`.");
    if (topic_settings_config(s).sns_created_ms == 0) return admin_fine();
    if (queue_name_before(name, SNS_TOPIC_SUFFIX).n == 0)
        return admin_fail(s->call, KAFKA_INVALID_CONFIG,
                          SNS_SETTING_CREATED " needs a name that ends in " SNS_TOPIC_SUFFIX ".");
    return partitions == 1 ? check_sns_topic(s) : refuse_partitions(s->call);
}

struct admin_outcome topic_subscriptions_check_altered(const struct topic_settings *s,
                                                       const struct topic_row *topic,
                                                       const struct topic_config *before)
{
    struct admin_call *c = s->call;
    struct topic_config after = topic_settings_config(s);
    bool was_queue = role_of(*before, topic).kind == TOPIC_QUEUE;
    bool is_queue = role_of(after, topic).kind == TOPIC_QUEUE;
    if (after.sns_created_ms != before->sns_created_ms)
        return admin_fail(c, KAFKA_INVALID_CONFIG,
                          SNS_SETTING_CREATED
                          " can be set only when a topic is created, and cannot "
                          "be changed or removed.");
    if (!is_queue && list_in(s).n > 0)
        return admin_fail(c, KAFKA_INVALID_CONFIG,
                          was_queue ? "The queue has subscriptions, so it must stay a queue. Run "
                                      "`flotilla queue unsubscribe` first."
                                    : "Only a queue can subscribe to a topic. Create one with "
                                      "`flotilla queue create`, or set " TOPIC_QUEUE_RETENTION
                                      "=true.");
    if (list_in(s).n > 0 && validates_schemas(&after) && !validates_schemas(before))
        return refuse_validation(c);
    if (is_queue && !was_queue &&
        stored_subscribers_count(store_of(c), slice_of_text(topic->name)) > 0)
        return admin_fail(c, KAFKA_INVALID_CONFIG,
                          "The topic feeds queues, so it cannot become one. Run `flotilla queue "
                          "unsubscribe` for each queue that `flotilla topic describe` lists.");
    return check_sns_topic(s);
}

struct admin_outcome topic_subscriptions_check_growth(struct admin_call *c,
                                                      const struct topic_row *topic)
{
    if (queue_name_before(slice_of_text(topic->name), SNS_TOPIC_SUFFIX).n == 0) return admin_fine();
    return stored_role(c, topic).kind == TOPIC_SNS ? refuse_partitions(c) : admin_fine();
}
